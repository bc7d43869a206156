"""Serves Gateways at the machine's own addresses too, on the two ports of the Ingresses.

The host decides who gets a request there, and the closest name counts. Of two with the same name, an Ingress comes
before a Gateway, and an older Gateway before a newer one. An internal Gateway is not served there.
"""

from bisect import bisect_left, insort
from collections import ChainMap, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from operator import itemgetter
from typing import Any

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.listeners import ListenConfig, http_settings, on_shared_tls_port
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.resources.routes import NOT_FOUND, ROUTES
from kajitori.network.gateway.compiler import Compiled
from kajitori.network.gateway.envoy_listeners import safe_name
from kajitori.network.gateway.misdirected import EVERY_HOST, HostGuards, closest_name
from kajitori.network.gateway.model import HTTP, TLS
from kajitori.network.gateway.virtual_hosts import NO_ROUTES, has_rules

Resource = dict[str, Any]

_NAME = itemgetter("name")


@dataclass(slots=True)
class Shared:
    """The resources of the two ports, and the Gateways whose hosts are all served there."""

    resources: EnvoyResources
    whole: set[ObjectKey] = field(default_factory=set)


@dataclass(slots=True)
class _SharedPort:
    """One of the two ports. A host belongs to the first one that brings it."""

    of_ingresses: Sequence[Resource]
    """Virtual hosts, sorted by name."""
    taken: set[str]
    added: dict[str, Resource] = field(default_factory=dict)

    def share(self, offered: Iterable[tuple[str, Resource]]) -> bool:
        """Add the hosts that are free. Returns whether all are."""
        is_whole = True
        for host, resource in offered:
            place = bisect_left(self.of_ingresses, host, key=_NAME)
            if host in self.taken or host in map(_NAME, self.of_ingresses[place : place + 1]):
                is_whole = False
            else:
                self.taken.add(host)
                self.added[host] = resource
        return is_whole


def share_ports(
    resources: EnvoyResources, found: Compiled, listen: ListenConfig, guards: HostGuards | None = None
) -> Shared:
    """`guards` are those of the last call, if there was one."""
    guards = guards or HostGuards()
    guards.begin_round()
    if not found.listeners:
        return Shared(resources)
    last, *named = resources.routes["virtual_hosts"]
    http, https = (next(each for each in resources.listeners if each["name"] == name) for name in ("http", "https"))
    own = _server_names(https)
    taken = set() if _is_empty(last) else {EVERY_HOST}
    plain, secure = _SharedPort(named, taken), _SharedPort(named, taken | set(own))
    whole = _let_in(found, {(HTTP, listen.http_port): plain, (TLS, listen.https_port): secure})
    own[EVERY_HOST] = https["default_filter_chain"]
    _add_route_hosts(found, listen.https_port, secure, own)
    if named and EVERY_HOST in secure.added:
        _narrow_to_certificates(found, listen.https_port, secure, own)
    added = {host: _chain_for(chain, host) for host, chain in secure.added.items()}
    kept = list(_kept(map(_NAME, named), own, added))
    chains = own | added | {name: chain for chain in kept for name in chain["filter_chain_match"]["server_names"]}
    default = added.pop(EVERY_HOST, own[EVERY_HOST])
    shared = {
        **https,
        "filter_chains": [*https["filter_chains"], *added.values(), *kept],
        "default_filter_chain": default,
    }
    hosts = _hosts_of_ingresses(named, last, plain.added, chains, guards)
    routes = {**resources.routes, "virtual_hosts": hosts, "validate_clusters": False}
    more_routes = resources.more_routes | {
        name: _guarded_configuration(found.route_configurations[name], chains, guards)
        for name in sorted({_routes_name(chain) for chain in secure.added.values()} - {""})
    }
    others = [each for each in resources.listeners if each not in (http, https)]
    return Shared(replace(resources, routes=routes, more_routes=more_routes, listeners=[http, shared, *others]), whole)


def _let_in(found: Compiled, doors: Mapping[tuple[str, int], _SharedPort]) -> set[ObjectKey]:
    """Returns the Gateways whose hosts are all served at the doors."""
    whole = set()
    for key, entrance in found.entrances.items():
        if entrance.is_internal:
            continue
        outcomes = []
        for place in entrance.served():
            name, door = safe_name(*key, place[1]), doors.get(place)
            outcomes.append(door is not None and name in found.listeners and door.share(_offered(found, name)))
        if outcomes and all(outcomes):
            whole.add(key)
    return whole


def _offered(found: Compiled, name: str) -> Iterator[tuple[str, Resource]]:
    """The hosts of a Gateway's port, each with its routes, or with its filter chain for TLS. A chain for every host is
    offered for those that have routes."""
    if name in found.route_configurations:
        for host in found.route_configurations[name]["virtual_hosts"]:
            yield host["name"], host
        return
    listener = found.listeners[name]
    chains = _server_names(listener)
    yield from chains.items()
    if default := listener.get("default_filter_chain"):
        yield from ((host, default) for host in _hosts_with_routes(found, default, chains))


def _server_names(listener: Resource) -> dict[str, Resource]:
    """The filter chains of a TLS port by host."""
    return {name: chain for chain in listener["filter_chains"] for name in chain["filter_chain_match"]["server_names"]}


def _hosts_with_routes(found: Compiled, chain: Resource, chains: Mapping[str, Resource]) -> list[str]:
    """The hosts of a chain's routes, without those that belong to another of its Gateway's `chains`."""
    name = _routes_name(chain)
    hosts = (
        (host["name"] for host in found.route_configurations[name]["virtual_hosts"] if has_rules(host)) if name else ()
    )
    return [host for host in hosts if chains.get(closest_name(host, chains), chain) is chain]


def _routes_name(chain: Resource) -> str:
    """The route configuration of a filter chain; "" for one that passes connections on."""
    settings = http_settings(chain)
    if settings is None:
        return ""
    return str(settings["rds"]["route_config_name"]) if "rds" in settings else ROUTES


def _add_route_hosts(found: Compiled, port: int, secure: _SharedPort, of_ingresses: Mapping[str, Resource]) -> None:
    """Give a route's host the chain of its wildcard listener, where the wildcard of another owner would take it."""
    chains = _all_chains(secure, of_ingresses)
    for key, entrance in found.entrances.items():
        listener = found.listeners.get(safe_name(*key, port))
        if listener is None or entrance.is_internal or (TLS, port) not in entrance.served():
            continue
        own = _server_names(listener)
        for chain in own.values():
            for host in _hosts_with_routes(found, chain, own):
                if chains[closest_name(host, chains)] is chain:
                    secure.taken.add(host)
                else:
                    secure.share([(host, chain)])


def _narrow_to_certificates(
    found: Compiled, port: int, secure: _SharedPort, of_ingresses: Mapping[str, Resource]
) -> None:
    """Limit a Gateway's chain for every host to the names in its certificates. The Ingresses keep the default chain,
    because proxies and health checks reach their hosts without a server name, or with another."""
    chain, chains = secure.added.pop(EVERY_HOST), _all_chains(secure, of_ingresses)
    for key, entrance in found.entrances.items():
        if found.listeners.get(safe_name(*key, port), {}).get("default_filter_chain") is chain:
            certificates = (each for one in entrance.served()[TLS, port] if not one.host for each in one.certificates)
            names = sorted({name for each in certificates for name in each.names})
            secure.share([(name, chain) for name in names if closest_name(name, chains) == EVERY_HOST])


def _all_chains(secure: _SharedPort, of_ingresses: Mapping[str, Resource]) -> Mapping[str, Resource]:
    """The chains by host. A wildcard rule of an Ingress counts like one; such names sort first."""
    wildcards = takewhile(lambda host: host["name"].startswith("*"), secure.of_ingresses)
    return ChainMap(secure.added, dict(of_ingresses), {host["name"]: host for host in wildcards})


def _chain_for(chain: Resource, host: str) -> Resource:
    """A Gateway's filter chain on the shared port."""
    match = {} if host == EVERY_HOST else {"filter_chain_match": {"server_names": [host]}}
    return {**on_shared_tls_port(chain), "name": f"gateway {host}", **match}


def _kept(hosts: Iterable[str], chains: Mapping[str, Resource], added: Mapping[str, Resource]) -> Iterator[Resource]:
    """The filter chains of hosts of Ingresses that a wildcard of a Gateway would take otherwise: a server name alone
    decides there, and most Ingresses have no chain for each of their hosts."""
    if not any(name.startswith("*") for name in added):
        return
    every = {**chains, **added}
    lost: dict[str, list[str]] = defaultdict(list)
    for host in sorted(hosts):
        if closest_name(host, every) in added:
            lost[closest_name(host, chains)].append(host)
    for before, names in lost.items():
        chain = chains[before]
        yield {**chain, "name": f"{chain['name']} {names[0]}", "filter_chain_match": {"server_names": names}}


def _owner_of(host: str, chains: Mapping[str, Resource]) -> str:
    """The route configuration that serves a host over TLS."""
    return _routes_name(chains[closest_name(host, chains)])


def _hosts_of_ingresses(
    named: Sequence[Resource],
    last: Resource,
    plain: Mapping[str, Resource],
    chains: Mapping[str, Resource],
    guards: HostGuards,
) -> list[Resource]:
    """The virtual hosts of the HTTP port, which the TLS connections of Ingresses use too. `named` and `last` are those
    of Ingresses, and `plain` those of Gateways, which are never served over TLS."""
    more = {EVERY_HOST: last, **plain}
    guarded = {*plain, *([EVERY_HOST] if _owner_of(EVERY_HOST, chains) != ROUTES else ())}
    hosts = [guards.guard(host) if name in guarded else host for name, host in more.items()]
    if any(_routes_name(chain) != ROUTES for chain in chains.values()):
        every = {host["name"]: host for host in named} | more
        hosts += guards.exceptions(
            every, guarded, chains, lambda name, source: source in plain or _owner_of(name, chains) != ROUTES
        )
    found = list(named)
    for host in hosts:
        insort(found, host, key=_NAME)
    return found


def _guarded_configuration(configuration: Resource, chains: Mapping[str, Resource], guards: HostGuards) -> Resource:
    """The routes of a Gateway's HTTPS listener, without the hosts of others on the shared port."""

    def is_foreign(name: str, _source: str = "") -> bool:
        return bool(_owner_of(name, chains) != configuration["name"])

    every = {EVERY_HOST: NO_ROUTES} | {host["name"]: host for host in configuration["virtual_hosts"]}
    guarded = set(filter(is_foreign, every))
    hosts = [guards.guard(host) if name in guarded else host for name, host in every.items()]
    if any(name.startswith("*") and host is not NO_ROUTES for name, host in every.items()):
        hosts += guards.exceptions(every, guarded, chains, is_foreign)
    return {**configuration, "virtual_hosts": hosts}


def _is_empty(host: Resource) -> bool:
    """Whether Ingresses have nothing for hosts that none of them names."""
    return [r.get("direct_response", {}).get("body") for r in host["routes"]] == [{"inline_string": NOT_FOUND}]

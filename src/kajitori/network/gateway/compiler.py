"""Compiles the objects of the Gateway API into Envoy's resources and the status of each object. Equal input gives equal
output.

A change of one route costs the work on that route: the others are remembered.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.resources.certificates import Certificate, limit_local_hosts
from kajitori.network.envoy.resources.clusters import Upstream, endpoints_of
from kajitori.network.gateway.addresses import Allocation
from kajitori.network.gateway.attachments import parents_of
from kajitori.network.gateway.backends import Backends
from kajitori.network.gateway.envoy_listeners import Streams, envoy_listeners
from kajitori.network.gateway.grants import Grants
from kajitori.network.gateway.listeners import local_listeners, namespaces_of_hosts, read_entrances
from kajitori.network.gateway.model import Conditions, Entrance, GatewayObjects, Lookups, Named, age
from kajitori.network.gateway.route_compiler import Outcome, compile_route
from kajitori.network.gateway.virtual_hosts import Site

Resource = dict[str, Any]


@dataclass(slots=True)
class Compiled:
    entrances: Mapping[ObjectKey, Entrance]
    routes: dict[Named, Outcome]
    """The routes with a parent that is ours."""
    policies: list[tuple[Object, dict[ObjectKey, Conditions]]]
    listeners: dict[str, Resource] = field(default_factory=dict)
    route_configurations: dict[str, Resource] = field(default_factory=dict)
    clusters: dict[str, Resource] = field(default_factory=dict)
    upstreams: dict[str, Upstream] = field(default_factory=dict)
    endpoints: dict[str, Resource] = field(default_factory=dict)
    certificates: dict[str, Resource] = field(default_factory=dict)
    services: frozenset[ObjectKey] = frozenset()
    """Services that were looked up, whether found or not."""
    secrets: frozenset[ObjectKey] = frozenset()
    config_maps: frozenset[ObjectKey] = frozenset()
    """Only those to which the Gateways may refer."""


class Compiler:
    """`forget` must be called when anything but a route or a status has changed."""

    def __init__(self) -> None:
        self._entrances: dict[ObjectKey, Entrance] | None = None
        self._backends: Backends | None = None
        self._secrets = self._config_maps = Lookups(lambda _: None)
        self._known: dict[Named, tuple[object, Outcome]] = {}
        """The outcome of each route, with the state of the route that it belongs to."""
        self._sites: dict[int, Site] = {}
        """The site of each listener, by its `id`."""

    def forget(self) -> None:
        self._entrances = self._backends = None
        self._known, self._sites = {}, {}

    def compile(self, world: GatewayObjects, addresses: Mapping[ObjectKey, Allocation]) -> Compiled:
        if self._entrances is None or self._backends is None:
            grants = Grants(world.grants)
            self._secrets, self._config_maps = Lookups(world.secret), Lookups(world.config_map)
            noted = replace(world, secret=self._secrets, config_map=self._config_maps)
            self._entrances, self._backends = read_entrances(noted, grants), Backends(noted, grants)
        entrances, backends = self._entrances, self._backends
        for gateway in world.gateways:
            if entrance := entrances.get(key_of(gateway)):
                entrance.gateway = gateway  # its status may be newer
        routes = self._routes(world, entrances, backends)
        found = Compiled(entrances, routes, list(backends.policies.statuses()))
        listeners = (one for entrance in entrances.values() for one in entrance.all_listeners)
        self._sites = {id(one): self._sites.get(id(one), Site(one)).emptied() for one in listeners}
        if world.local_certificate:
            _certify_route_hosts(found, world.local_certificate)
        _add_listeners(found, addresses, self._sites)
        used = set[str]().union(*(outcome.clusters for outcome in routes.values()))
        found.clusters = {name: backends.clusters[name] for name in sorted(used)}
        found.upstreams = {name: backends.upstreams[name] for name in sorted(used)}
        found.endpoints = {name: endpoints_of(upstream, world.slices) for name, upstream in found.upstreams.items()}
        found.services = frozenset(backends.services)
        found.secrets, found.config_maps = frozenset(self._secrets.keys), frozenset(self._config_maps.keys)
        return found

    def _routes(
        self, world: GatewayObjects, entrances: Mapping[ObjectKey, Entrance], backends: Backends
    ) -> dict[Named, Outcome]:
        by_set = {key: entrance for entrance in entrances.values() for key in entrance.sets}
        known, self._known = self._known, {}
        for kind, routes in world.routes.items():
            for route in sorted(routes, key=age):
                name, meta = (kind, key_of(route)), route["metadata"]
                rejected = world.rejected.get(name, "")
                # An annotation can mark the route as internal, and starts no new generation.
                state = meta.get("uid"), meta.get("generation"), meta.get("annotations"), rejected
                entry = known.get(name)
                if entry is None or entry[0] != state:
                    parents = parents_of(route, kind, world.namespace, entrances, by_set)
                    entry = state, compile_route(route, kind, parents, backends, rejected)
                self._known[name] = entry
        return {name: outcome for name, (_, outcome) in self._known.items() if outcome.parents}


def _certify_route_hosts(found: Compiled, issue: Callable[[str], Certificate | str]) -> None:
    """Give each local listener certificates for the hosts of its routes. Its wildcard certificate covers only one
    label, and clients reject one such as `*.localhost`."""
    listeners = [one for one in local_listeners(found.entrances.values()) if one.is_served]
    if not listeners:
        return
    namespaces = namespaces_of_hosts(listeners)
    hosts: dict[int, set[str]] = {id(one): set() for one in listeners}
    for (_, key), outcome in found.routes.items():
        attached = [(one, host) for one, host, _ in outcome.routes]
        attached += [(one, host) for one, shared, _ in outcome.shares for host in shared]
        for one, host in attached:
            if id(one) in hosts and host != one.host:
                namespaces.setdefault(host, key.namespace)
                hosts[id(one)].add(host)
    allowed = limit_local_hosts(namespaces)
    for one in listeners:
        issued = map(issue, sorted(hosts[id(one)] & allowed))
        one.certificates[1:] = [each for each in issued if isinstance(each, Certificate)]


def _add_listeners(found: Compiled, addresses: Mapping[ObjectKey, Allocation], sites: Mapping[int, Site]) -> None:
    streams = Streams()
    for site in sites.values():
        site.listener.attached = 0
    for outcome in found.routes.values():
        for one in outcome.attached:
            one.attached += 1
        for one, host, routes in outcome.routes:
            sites[id(one)].routes[host] += routes
        for one, hosts, shares in outcome.shares:
            streams.add(one, hosts, shares)
    for key, entrance in found.entrances.items():
        if own := addresses[key].addresses:
            listeners, configurations = envoy_listeners(entrance, own, sites, streams)
            found.listeners |= listeners
            found.route_configurations |= configurations
            certificates = (c for one in entrance.all_listeners if one.is_served for c in one.certificates)
            found.certificates |= {c.resource["name"]: c.resource for c in certificates}


def compile_gateways(world: GatewayObjects, addresses: Mapping[ObjectKey, Allocation]) -> Compiled:
    """Compile everything again."""
    return Compiler().compile(world, addresses)

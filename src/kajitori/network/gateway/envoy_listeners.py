"""The listeners of a Gateway as Envoy has them: one for each port, on the Gateway's own addresses."""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from kajitori.network.envoy.resources.listeners import MORE_PREFIX as STAT_PREFIX
from kajitori.network.envoy.resources.listeners import (
    extension,
    http_manager,
    listener,
    tcp_proxy,
    tls_socket,
    udp_proxy,
)
from kajitori.network.gateway.actions import NOWHERE
from kajitori.network.gateway.hosts import specificity
from kajitori.network.gateway.model import HTTP, HTTPS, TCP, TLS, UDP, Entrance, Listener
from kajitori.network.gateway.route_compiler import Share
from kajitori.network.gateway.virtual_hosts import Site, owner_of, route_configuration

Resource = dict[str, Any]

LISTENER_PREFIX = "gateway-"
_IDLE_TIMEOUT = "3600s"


def safe_name(*parts: object) -> str:
    """A unique name that is safe as the name of a file and of a metric."""
    text = "/".join(map(str, parts))
    return f"{LISTENER_PREFIX}{'-'.join(map(str, parts))[:100]}-{hashlib.sha256(text.encode()).hexdigest()[:10]}"


class Streams:
    """Where connections of a listener go that are not HTTP: shares by host, "" for every host."""

    def __init__(self) -> None:
        self._shares: dict[int, dict[str, Sequence[Share]]] = {}

    def add(self, at: Listener, hosts: Iterable[str], shares: Sequence[Share]) -> None:
        """The first route for a host keeps it, so add the oldest first."""
        found = self._shares.setdefault(id(at), {})
        for host in hosts:
            found.setdefault(host, shares)

    def of(self, at: Listener) -> Mapping[str, Sequence[Share]]:
        return self._shares.get(id(at), {})


def envoy_listeners(
    entrance: Entrance, addresses: Sequence[str], sites: Mapping[int, Site], streams: Streams
) -> tuple[dict[str, Resource], dict[str, Resource]]:
    """Envoy listeners and route configurations by name; `sites` has those of HTTP listeners by their `id`."""
    listeners: dict[str, Resource] = {}
    routes: dict[str, Resource] = {}
    for (transport, port), served in entrance.served().items():
        name = safe_name(*entrance.key, port, *([UDP] if transport == UDP else []))
        if transport == HTTP:
            routes[name] = route_configuration(name, [sites[id(one)] for one in served])
            rest: Resource | None = {"default_filter_chain": {"filters": [_http(name)]}}
        elif transport == TLS:
            rest = _tls(entrance, served, sites, streams, routes)
        elif transport == TCP:
            shares = streams.of(served[0]).get("")
            rest = {"default_filter_chain": {"filters": [_proxy(shares)]}} if shares else None
        else:
            shares = streams.of(served[0]).get("")
            rest = udp_proxy(STAT_PREFIX, shares[0][0]) if shares else None
        if rest is not None:
            # The link may get the address a moment later.
            rest["freebind"] = True
            listeners[name] = listener(name, addresses, port, rest, UDP if transport == UDP else "TCP")
    return listeners, routes


def _http(name: str) -> Resource:
    return http_manager(STAT_PREFIX, name)


def _tls(
    entrance: Entrance,
    served: Sequence[Listener],
    sites: Mapping[int, Site],
    streams: Streams,
    routes: dict[str, Resource],
) -> Resource | None:
    """The client's server name decides which filter chain takes a connection; without a fitting one it is closed."""
    chains: dict[str, Resource] = {}
    for one in served:
        if one.protocol == HTTPS:
            name = safe_name(*entrance.key, one.port, *one.owner[1], one.name)
            others = [other for other in served if other is not one and other.protocol == HTTPS]
            routes[name] = route_configuration(name, [sites[id(one)]], others)
            chains[one.host] = _chain(one, [_http(name)], ["h2", "http/1.1"])
            continue
        for host, shares in streams.of(one).items():
            if owner_of(host, served) is one:
                chains[host] = _chain(one, [_proxy(shares)])
    found = []
    default: Resource = {}
    for host in sorted(chains, key=specificity, reverse=True):
        chain = {"name": host or "*", **chains[host]}
        if host:
            found.append({**chain, "filter_chain_match": {"server_names": [host]}})
        else:
            default = {"default_filter_chain": chain}
    inspector = extension("tls_inspector", "filters.listener.tls_inspector.v3.TlsInspector")
    return {"listener_filters": [inspector], "filter_chains": found, **default} if chains else None


def _chain(one: Listener, filters: list[Resource], protocols: Sequence[str] = ()) -> Resource:
    if not one.terminates:
        return {"filters": filters}
    names = dict.fromkeys(certificate.resource["name"] for certificate in one.certificates)
    if not one.cas:
        return {"filters": filters, "transport_socket": tls_socket(names, protocols)}
    validation: Resource = {"trusted_ca": {"inline_string": one.cas}}
    if one.takes_strangers:
        validation["trust_chain_verification"] = "ACCEPT_UNTRUSTED"
    socket = tls_socket(names, protocols, validation_context=validation)
    socket["typed_config"]["require_client_certificate"] = not one.takes_strangers
    return {"filters": filters, "transport_socket": socket}


def _proxy(shares: Sequence[Share]) -> Resource:
    """Shares of backends that cannot be used lead nowhere: such connections are closed."""
    weighted = [{"name": name, "weight": weight} for name, weight in shares if weight]
    target: Resource = {"weighted_clusters": {"clusters": weighted}} if weighted else {"cluster": NOWHERE}
    return tcp_proxy(STAT_PREFIX, _IDLE_TIMEOUT, **target)

"""Service ports as Envoy clusters, with their endpoints. Ingresses and Gateways share these rules."""

import hashlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Set
from dataclasses import dataclass, replace
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Any

from kajitori.api.meta import Object, ObjectKey, spec_of
from kajitori.api.objects.services import is_endpoint_ready
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.kit.translations import Message
from kajitori.network.addresses import is_port
from kajitori.network.envoy.resources.retries import Retry, retry_policy
from kajitori.network.envoy.resources.scripts import STATE
from kajitori.network.envoy.resources.settings import BackendTls, Settings

Resource = dict[str, Any]
ServiceAt = Callable[[ObjectKey], Object | None]
SlicesOf = Callable[[ObjectKey], Iterable[Object]]
Address = tuple[str, int]

FROM_AGENT: Resource = {"ads": {}, "resource_api_version": "V3"}
"""The source of a resource that the node agent serves to Envoy."""
BUFFER_BYTES = 1 << 15
"""The value from Envoy's guide "Configuring Envoy as an edge proxy", so that many slow clients do not fill the
memory."""
HEADERS_MAX = 1000
"""Headers of a request or response; their size is limited too, to 60 KiB."""
_CONNECT_TIMEOUT_S = 2
# Less than the keep-alive of common servers (Node.js: 5 s), so that Envoy is the one to close an idle connection.
_IDLE_TIMEOUT = "4s"
_LIMITS = {"max_connections": 65536, "max_pending_requests": 65536, "max_requests": 65536, "max_retries": 1024}
_PROTOCOLS = {
    "kubernetes.io/h2c": "GRPC",
    "h2c": "GRPC",
    "grpc": "GRPC",
    "https": "HTTPS",
    "kubernetes.io/wss": "HTTPS",
}
_ALIASES_MAX = 5
_WEIGHTS_SUM = 1 << 31
"""Envoy allows less than 2^32."""
_TYPE = "type.googleapis.com/envoy."
BORROWED_FROM = "backend"
"""The key in the metadata of an endpoint that belongs to another Service port than its cluster; the value names it."""


@dataclass(frozen=True, slots=True, order=True)
class Backend:
    """A port of a Service, by number or by name."""

    namespace: str
    service: str
    port: str


@dataclass(frozen=True, slots=True)
class Upstream:
    """A Service port that exists, and the protocol that it speaks.

    `external` is the name outside the cluster that an ExternalName Service points to; `key` is then `outside(name)`.
    `fixed_port` is set for such a name, and for a headless Service behind one: they are called at exactly that port.
    """

    name: str
    port_name: str
    number: int
    protocol: str
    external: str
    key: ObjectKey
    connect_timeout_s: int = _CONNECT_TIMEOUT_S
    fixed_port: int = 0
    sends_proxy: bool = False
    """Whether each connection begins with a header of the PROXY protocol."""
    shares: tuple[tuple[Upstream, int], ...] = ()
    """Service ports that share the datagrams, each with its weight. Envoy can weigh clusters for connections only."""
    hashes: bool = False
    """Whether the route's hash key chooses the pod."""
    tls: BackendTls | None = None
    tls_policy: str = ""
    """Identifies the TLS settings that a BackendTLSPolicy gives the cluster."""
    names_host: bool = False
    """Whether the request's host is the TLS server name."""
    may_be_local: bool = False
    """Whether loopback addresses are allowed, because the port is the Ingress's own."""
    retry: Retry | None = None
    session_peers: tuple[Upstream, ...] = ()
    """The other backends of a rule with session affinity. Their pods get only the requests of their own sessions."""
    fallback: Upstream | None = None
    """Gets the requests while this Service port has no endpoints."""

    @property
    def keys(self) -> frozenset[ObjectKey]:
        """The Services whose pods are asked."""
        others = (*(one for one, _ in self.shares), *self.session_peers, self.fallback)
        return frozenset((self.key, *(one.key for one in others if one)))

    def variant(self, **changes: Any) -> Upstream:
        """Another cluster for the same Service port. Its name follows from the changes."""
        digest = hashlib.sha256(repr(sorted(changes.items())).encode()).hexdigest()[:16]
        return replace(self, name=f"{self.name}/{digest}", **changes)


def find_upstream(
    backend: Backend, service_at: ServiceAt, settings: Settings | None = None, domain: str = CLUSTER_DOMAIN
) -> Upstream | str:
    """The Service port, or a sentence that says why there is none."""
    settings = settings or Settings()
    key = ObjectKey(backend.namespace, backend.service)
    service = service_at(key)
    if service is None:
        return Message(t"Service {key} does not exist")
    spec = spec_of(service)
    transport = "UDP" if settings.protocol == "UDP" else "TCP"
    port = _port_of(spec, backend.port, transport)
    if port is None:
        return Message(t"Service {key} has no {transport} port {backend.port}")
    name, external, fixed_port = f"{key}/{port['port']}", "", 0
    if spec.get("type") == "ExternalName":
        number = port["targetPort"] if is_port(port.get("targetPort")) else port["port"]
        target = _follow(key, spec, number, service_at, domain, transport)
        if isinstance(target, str):
            return target
        external, key, behind, fixed_port = target
        port = {"appProtocol": port.get("appProtocol"), **behind}
    protocol = settings.protocol or _PROTOCOLS.get((port.get("appProtocol") or "").lower(), "")
    tls = settings.backend_tls if protocol in ("HTTPS", "GRPCS") else None
    if settings.protocol:
        name += f"/{settings.protocol}"
    if settings.connect_timeout_s:
        name += f"/{settings.connect_timeout_s}s"
    if settings.hash_by:
        name += "/hashed"
    if tls:
        name += f"/{hashlib.sha256(repr(tls).encode()).hexdigest()[:16]}"
    timeout_s = settings.connect_timeout_s or _CONNECT_TIMEOUT_S
    port_name, hashes = port.get("name") or "", bool(settings.hash_by)
    return Upstream(
        name, port_name, port["port"], protocol, external, key, timeout_s, fixed_port, hashes=hashes, tls=tls
    )


def outside(name: str) -> ObjectKey:
    """The key under which the addresses of a name outside the cluster are found, as those of a Service are."""
    return ObjectKey("", name)


def _port_of(spec: Object, wanted: str, transport: str) -> Object | None:
    """The port with this number or name. An ExternalName Service may have no ports; then any number is accepted."""
    for port in spec.get("ports") or ():
        if wanted in (port.get("name"), str(port["port"])) and (port.get("protocol") or "TCP") == transport:
            return dict(port)
    if spec.get("type") == "ExternalName" and wanted.isdecimal() and not spec.get("ports"):
        return {"port": int(wanted)}
    return None


def _follow(
    key: ObjectKey, spec: Object, number: int, service_at: ServiceAt, domain: str, transport: str
) -> tuple[str, ObjectKey, Object, int] | str:
    """The target of an ExternalName: a name outside, or a Service of this cluster with its port; or why there is
    none."""
    for _ in range(_ALIASES_MAX):
        name = (spec.get("externalName") or "").rstrip(".").lower()
        inside = service_named(name, domain)
        if inside is None:
            if is_own_machine(name):
                return Message(t"Service {key} points to {name}, the node itself")
            return name, outside(name), {"port": number}, number
        service = service_at(inside)
        if service is None:
            return Message(t"Service {key} points to Service {inside}, which does not exist")
        spec = spec_of(service)
        if spec.get("type") == "ExternalName":
            continue
        if spec.get("clusterIP") == "None":
            return "", inside, {"port": number}, number
        if port := _port_of(spec, str(number), transport):
            return "", inside, port, 0
        return Message(t"Service {inside}, to which {key} points, has no {transport} port {number}")
    return Message(t"Service {key} points to a cycle of ExternalName Services")


def service_named(name: str, domain: str = CLUSTER_DOMAIN) -> ObjectKey | None:
    service, dot, rest = name.partition(".")
    namespace, _, suffix = rest.partition(".")
    return ObjectKey(namespace, service) if dot and suffix in ("svc", f"svc.{domain}") else None


def is_own_machine(name: str) -> bool:
    """Whether a name or address leads to the node itself. Envoy shares the node's network, and users who may write a
    Service must not reach what listens on its loopback or on link-local addresses."""
    if name == "localhost" or name.endswith(".localhost"):
        return True
    address = address_in(name)
    return address is not None and (address.is_loopback or address.is_link_local or address.is_unspecified)


def address_in(name: str) -> IPv4Address | IPv6Address | None:
    try:
        address = ip_address(name)
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address


def why_unreachable(upstream: Upstream, slices: Iterable[Object]) -> str | None:
    """The reason why a name outside the cluster has no address; None when it has one or is still being resolved."""
    resolved = list(slices) if upstream.external else []
    if not resolved or any(ready_addresses(upstream, resolved)):
        return None
    return f"{upstream.external} {resolved[0].get('error') or 'resolves only to addresses of the node itself'}"


def cluster(upstream: Upstream) -> Resource:
    """An Envoy cluster (envoy.config.cluster.v3.Cluster)."""
    return _common(upstream) | {"type": "EDS", "eds_cluster_config": {"eds_config": FROM_AGENT}}


def tls_context(server_name: str, *, http2: bool, **common: Any) -> Resource:
    """An UpstreamTlsContext. As a client, Envoy stops at TLS 1.2 by default."""
    common["tls_params"] = {"tls_maximum_protocol_version": "TLSv1_3"}
    if http2:
        common["alpn_protocols"] = ["h2"]
    kind = f"{_TYPE}extensions.transport_sockets.tls.v3.UpstreamTlsContext"
    return {"@type": kind, "common_tls_context": common} | ({"sni": server_name} if server_name else {})


def _tls(upstream: Upstream, *, http2: bool) -> Resource:
    tls, common = upstream.tls or BackendTls(), dict[str, Any]()
    if tls.certificate:
        pair = {"certificate_chain": {"inline_string": tls.certificate}, "private_key": {"inline_string": tls.key}}
        common["tls_certificates"] = [pair]
    if tls.verifies:
        common["validation_context"] = {
            "trusted_ca": {"inline_string": tls.ca},
            "max_verify_depth": tls.depth + 1,
            "match_typed_subject_alt_names": [{"san_type": "DNS", "matcher": {"exact": tls.name}}],
        }
    return tls_context(tls.name if tls.sends_name else upstream.external, http2=http2, **common)


def with_endpoints(resource: Resource, endpoints: Resource) -> Resource:
    """A cluster that has its endpoints in itself."""
    kept = {name: value for name, value in resource.items() if name != "eds_cluster_config"}
    inside = {name: value for name, value in endpoints.items() if name != "@type"}
    return {**kept, "type": "STATIC", "load_assignment": inside}


def _common(upstream: Upstream) -> Resource:
    http2 = upstream.protocol.startswith("GRPC")
    protocol: Resource = {"http2_protocol_options": {}} if http2 else {"http_protocol_options": {}}
    options = {
        "@type": f"{_TYPE}extensions.upstreams.http.v3.HttpProtocolOptions",
        "common_http_protocol_options": {"idle_timeout": _IDLE_TIMEOUT, "max_headers_count": HEADERS_MAX},
        "explicit_http_config": protocol,
        "retry_policy": retry_policy(upstream.retry),
    }
    if upstream.names_host:
        options["upstream_http_protocol_options"] = {"auto_sni": True}
    resource: Resource = {
        "@type": f"{_TYPE}config.cluster.v3.Cluster",
        "name": upstream.name,
        "connect_timeout": f"{upstream.connect_timeout_s}s",
        "per_connection_buffer_limit_bytes": BUFFER_BYTES,
        "lb_policy": "RING_HASH" if upstream.hashes else "ROUND_ROBIN",
        "common_lb_config": {"healthy_panic_threshold": {"value": 0}},
        "circuit_breakers": {"thresholds": [_LIMITS]},
        "typed_extension_protocol_options": {
            f"{_TYPE.partition('/')[2]}extensions.upstreams.http.v3.HttpProtocolOptions": options
        },
    }
    if upstream.session_peers:
        resource["common_lb_config"]["override_host_status"] = {"statuses": ["UNKNOWN", "DRAINING"]}
    if upstream.protocol in ("HTTPS", "GRPCS"):
        resource["transport_socket"] = {"name": "tls", "typed_config": _tls(upstream, http2=http2)}
    if upstream.sends_proxy:
        resource["transport_socket"] = _proxy_socket()
    return resource


def _proxy_socket() -> Resource:
    sockets = f"{_TYPE}extensions.transport_sockets"
    plain = {"name": "raw", "typed_config": {"@type": f"{sockets}.raw_buffer.v3.RawBuffer"}}
    kind = f"{sockets}.proxy_protocol.v3.ProxyProtocolUpstreamTransport"
    return {"name": "proxy", "typed_config": {"@type": kind, "config": {"version": "V1"}, "transport_socket": plain}}


def assignment(upstream: Upstream, slices: Iterable[Object]) -> Resource:
    """The endpoints of one Service port (envoy.config.endpoint.v3.ClusterLoadAssignment)."""
    return _assignment(upstream, [_endpoint(*address) for address in served_addresses(upstream, slices)])


def endpoints_of(upstream: Upstream, slices_of: SlicesOf) -> Resource:
    """The same for any cluster, including those with the endpoints of several Service ports."""
    if upstream.shares:
        return _assignment(upstream, _weighted_endpoints(upstream, slices_of))
    endpoints = {address: _endpoint(*address) for address in served_addresses(upstream, slices_of(upstream.key))}
    if upstream.fallback and not endpoints:
        endpoints = _borrowed_endpoints(upstream.fallback, slices_of)
    for peer in upstream.session_peers:
        for address, endpoint in _borrowed_endpoints(peer, slices_of).items():
            # The load balancer never chooses a draining endpoint, but a session can name it.
            endpoints.setdefault(address, endpoint | {"health_status": "DRAINING"})
    return _assignment(upstream, list(endpoints.values()))


def _assignment(upstream: Upstream, endpoints: list[Resource]) -> Resource:
    return {
        "@type": f"{_TYPE}config.endpoint.v3.ClusterLoadAssignment",
        "cluster_name": upstream.name,
        "endpoints": [{"lb_endpoints": endpoints}] if endpoints else [],
    }


def _weighted_endpoints(upstream: Upstream, slices_of: SlicesOf) -> list[Resource]:
    """Each pod gets its part of its Service's weight."""
    unit = _WEIGHTS_SUM // sum(weight for _, weight in upstream.shares)
    weights: dict[Address, int] = defaultdict(int)
    for one, weight in upstream.shares:
        addresses = served_addresses(one, slices_of(one.key))
        for address in addresses:
            weights[address] += max(weight * unit // len(addresses), 1)
    return [_endpoint(*address) | {"load_balancing_weight": weight} for address, weight in sorted(weights.items())]


def _borrowed_endpoints(owner: Upstream, slices_of: SlicesOf) -> dict[Address, Resource]:
    origin = {"metadata": {"filter_metadata": {STATE: {BORROWED_FROM: owner.name}}}}
    return {address: _endpoint(*address) | origin for address in served_addresses(owner, slices_of(owner.key))}


def moved_endpoints(
    upstreams: Mapping[str, Upstream], moved: Set[ObjectKey], slices_of: SlicesOf
) -> dict[str, Resource]:
    """The endpoints of the clusters that lead to the `moved` Services, by name."""
    return {
        name: endpoints_of(upstream, slices_of)
        for name, upstream in (upstreams.items() if moved else ())
        if not upstream.keys.isdisjoint(moved)
    }


def served_addresses(upstream: Upstream, slices: Iterable[Object]) -> list[Address]:
    """The ready endpoints, sorted. Without any, those that are terminating but still serve, as in kube-proxy."""
    slices = list(slices)
    return sorted(
        set(ready_addresses(upstream, slices)) or set(_addresses(upstream, slices, _serves_while_terminating))
    )


def ready_addresses(upstream: Upstream, slices: Iterable[Object]) -> Iterable[Address]:
    return _addresses(upstream, slices, is_endpoint_ready)


def _serves_while_terminating(endpoint: Object) -> bool:
    conditions = endpoint.get("conditions") or {}
    return bool(conditions.get("terminating")) and conditions.get("serving") is not False


def _addresses(upstream: Upstream, slices: Iterable[Object], is_usable: Callable[[Object], bool]) -> Iterable[Address]:
    if upstream.external:
        found = [ip for piece in slices for entry in piece["endpoints"] for ip in entry["addresses"]]
        if literal := address_in(upstream.external):
            found = [str(literal)]
        yield from ((ip, upstream.fixed_port) for ip in found if _is_permitted(ip, upstream))
        return
    for piece in slices:
        if piece.get("addressType", "IPv4") == "FQDN":
            continue
        ports = [upstream.fixed_port] if upstream.fixed_port else _ports(piece, upstream.port_name)
        usable = [each for each in piece.get("endpoints") or () if is_usable(each)]
        yield from [(ip, port) for entry in usable for ip in entry.get("addresses") or () for port in ports]


def _is_permitted(ip: str, upstream: Upstream) -> bool:
    return not is_own_machine(ip) or (upstream.may_be_local and ip_address(ip).is_loopback)


def _ports(piece: Object, name: str) -> list[int]:
    found = (port.get("port") for port in piece.get("ports") or () if (port.get("name") or "") == name)
    return [number for number in found if is_port(number)]


def _endpoint(address: str, port: int) -> Resource:
    return {"endpoint": {"address": {"socket_address": {"address": address, "port_value": port}}}}

"""Compiles Services and EndpointSlices into nftables rules. Pure: equal input gives equal text.

A port that only has addresses inside the cluster shares its chain with others (`spread`). Another one, or one with
session affinity, gets up to four chains:
    svc-  to any endpoint        loc-  to one on this node
    ext-  for traffic from outside (external addresses, node ports), by the external traffic policy
    ep-   one endpoint; only with session affinity, which must remember each client's endpoint
"""

import contextlib
import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Network, ip_address, ip_network
from typing import Any

from kajitori.api.meta import Object, annotations_of, key_of, labels_of
from kajitori.kit.addresses import Network, with_port
from kajitori.network.family import IPV4, IPFamily, collapsed, within
from kajitori.network.kernel.tables.ruleset import Ruleset, difference, merge
from kajitori.network.layout import POD_BRIDGE
from kajitori.network.proxy.endpoints import Backends, Endpoint, NodeView, backends
from kajitori.network.proxy.spread import spread
from kajitori.network.proxy.table import (
    CLUSTER_IPS,
    DEAD_IPS,
    DEAD_PORTS,
    HAIRPIN,
    MARK_FOR_MASQUERADE,
    NODE_PORTS,
    REJECT,
    SERVICE_IPS,
    SERVICE_RANGES,
    TABLE,
    TableConfig,
    clients,
    skeleton,
)
from kajitori.network.sync.service_slices import slices_by_service

SOURCE_RANGES = "service.beta.kubernetes.io/load-balancer-source-ranges"
PROXY_NAME_LABEL = "service.kubernetes.io/service-proxy-name"
DEFAULT_AFFINITY_S = 10800

Destination = tuple[str, int]
Sender = tuple[str, int]

_NAME_LENGTH_MAX = 100
_NOT_IN_A_NAME = re.compile(r"[^a-zA-Z0-9/._-]")


@dataclass(frozen=True, slots=True)
class RuleConfig:
    node: NodeView
    table: TableConfig = field(default_factory=TableConfig)
    ranges: tuple[Network, ...] = (IPv4Network("10.96.0.0/16"),)
    """The ranges of Service addresses, which do not overlap."""
    node_ip: str = ""

    @property
    def family(self) -> IPFamily:
        """The only family whose addresses count."""
        return self.table.family


@dataclass(frozen=True, slots=True)
class _Port:
    """A port of a Service, with all that its rules need."""

    name: str
    protocol: str
    number: int
    node_port: int
    backends: Backends
    affinity_s: int
    family: IPFamily

    def chain(self, prefix: str) -> str:
        return f"{prefix}-{self.name}"


def compile_rules(services: Iterable[Object], slices: Iterable[Object], config: RuleConfig) -> str:
    """The whole table as one nftables transaction."""
    by_service = slices_by_service(slices)
    ordered = sorted(services, key=key_of)
    rules = [compile_service(service, by_service.get(key_of(service), ()), config) for service in ordered]
    return skeleton(config.table) + difference(TABLE, Ruleset(), merge([compile_ranges(config), *rules]), config.family)


def service_ranges(service_cidrs: Iterable[Object], family: IPFamily = IPV4) -> tuple[Network, ...]:
    """All ranges from which Services may get addresses, or still have some, ready or not."""
    cidrs = family.of(cidr for each in service_cidrs for cidr in each["spec"].get("cidrs") or ())
    return collapsed(map(ip_network, cidrs))


def compile_ranges(config: RuleConfig) -> Ruleset:
    return Ruleset(elements={SERVICE_RANGES: frozenset(map(str, config.ranges))})


def udp_endpoints(
    service: Object, slices: Iterable[Object], config: RuleConfig
) -> dict[Destination, frozenset[Sender]]:
    """The endpoints that may serve each UDP destination: every address with the port, and "" with a node port.

    A flow stays with an endpoint that still serves while it terminates, whatever policies and hints say about new
    flows.
    """
    addresses = cluster_ips(service, config.family)
    if not addresses:
        return {}
    spec, slices = service["spec"], list(slices)
    found: dict[Destination, frozenset[Sender]] = {}
    for port in spec.get("ports") or ():
        if port.get("protocol") != "UDP":
            continue
        compiled = _port_of(service, port, slices, config)
        endpoints = frozenset((e.ip, e.port) for e in compiled.backends.serving)
        for ip in (*addresses, *_external_ips(service, config.family), *load_balancer_ips(service, config.family)):
            found[ip, compiled.number] = endpoints
        if compiled.node_port:
            found["", compiled.node_port] = endpoints
    return found


def health_check_port(service: Object) -> int:
    """The port where load balancers ask whether this node has endpoints; 0 when they need not ask."""
    spec = service.get("spec") or {}
    if spec.get("type") != "LoadBalancer" or spec.get("externalTrafficPolicy") != "Local":
        return 0
    return int(spec.get("healthCheckNodePort") or 0)


def cluster_ips(service: Object, family: IPFamily = IPV4) -> list[str]:
    """The Service's addresses inside the cluster; none for headless and ExternalName Services."""
    spec = service.get("spec") or {}
    if spec.get("type") == "ExternalName" or spec.get("clusterIP") in (None, "", "None"):
        return []
    return [family.written(ip) for ip in family.of(spec.get("clusterIPs") or [spec["clusterIP"]])]


def _external_ips(service: Object, family: IPFamily) -> list[str]:
    return [family.written(ip) for ip in family.of(service["spec"].get("externalIPs") or ())]


def compile_service(service: Object, slices: Iterable[Object], config: RuleConfig) -> Ruleset:
    """The rules of one Service; empty when another proxy is responsible for it, or it has no address."""
    addresses = cluster_ips(service, config.family)
    if not addresses or PROXY_NAME_LABEL in labels_of(service):
        return Ruleset()
    spec = service["spec"]
    slices = list(slices)
    ports = [_port_of(service, port, slices, config) for port in spec.get("ports") or ()]
    known = Ruleset(elements={CLUSTER_IPS: frozenset(addresses)})
    return merge([known, *(_compile_port(service, addresses, port, config) for port in ports)])


def _port_of(service: Object, port: Mapping[str, Any], slices: list[Object], config: RuleConfig) -> _Port:
    protocol = port.get("protocol") or "TCP"
    label = port.get("name") or ""
    found = backends(slices, label, protocol, config.node, config.family)
    spec = service["spec"]
    affinity_s = 0
    if spec.get("sessionAffinity") == "ClientIP":
        client_ip = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
        affinity_s = client_ip.get("timeoutSeconds") or DEFAULT_AFFINITY_S
    name = chain_name(f"{key_of(service)}/{protocol.lower()}/{port['port']}")
    return _Port(name, protocol.lower(), port["port"], port.get("nodePort") or 0, found, affinity_s, config.family)


def chain_name(text: str) -> str:
    """A name that nftables accepts: short enough, and unique because it begins with a digest."""
    digest = hashlib.sha256(text.encode()).hexdigest()[:8]
    return f"{digest}-{_NOT_IN_A_NAME.sub('-', text)}"[:_NAME_LENGTH_MAX]


def _compile_port(service: Object, addresses: list[str], port: _Port, config: RuleConfig) -> Ruleset:
    spec = service["spec"]
    internal_local = spec.get("internalTrafficPolicy") == "Local"
    external_local = spec.get("externalTrafficPolicy") == "Local"
    outside = [ip for ip in _external_ips(service, config.family) if _is_free(ip, config.ranges)]
    balancers = load_balancer_ips(service, config.family)
    reachable = port.backends.everywhere or port.backends.local
    if not reachable:
        return _rejecting(port, [*addresses, *outside, *balancers])

    hairpin = {HAIRPIN: _hairpin(port.backends, config.node)}
    if not (port.affinity_s or port.node_port or outside or balancers):
        endpoints = port.backends.local if internal_local else port.backends.everywhere
        spreading = spread(addresses, port.protocol, port.number, endpoints, config.family)
        return merge([spreading, Ruleset(elements=hairpin)])

    chains = dict(_balance(port, "svc", port.backends.everywhere))
    if (internal_local or external_local) and port.backends.local:
        chains.update(_balance(port, "loc", port.backends.local))
    inside = port.chain("svc")
    if internal_local:
        inside = port.chain("loc") if port.backends.local else ""
    live = {f"{ip} . {port.protocol} . {port.number}": f"goto {inside}" if inside else "drop" for ip in addresses}
    nodes = {}
    if outside or balancers or port.node_port:
        local = f"goto {port.chain('loc')}" if port.backends.local else "drop"
        chains[port.chain("ext")] = _external(port, local if external_local else "")
        for ip in outside:
            live.setdefault(f"{ip} . {port.protocol} . {port.number}", f"goto {port.chain('ext')}")
        door = port.chain("ext")
        if balancers and external_local and port.backends.machine != port.backends.local:
            chains.update(_balance(port, "own", port.backends.machine))
            door = port.chain("bal")
            chains[door] = _external(port, f"goto {port.chain('own')}")
        for ip in balancers:
            entry, extra = _balancer_entry(port, _source_ranges(service), balancers, config.node_ip, door)
            chains.update(extra)
            live.setdefault(f"{ip} . {port.protocol} . {port.number}", f"goto {entry}")
        if port.node_port:
            nodes[f"{port.protocol} . {port.node_port}"] = f"goto {port.chain('ext')}"
    seen = clients(config.family)
    remembered = {name.replace("ep-", "aff-", 1): seen for name in chains if name.startswith("ep-")}
    return Ruleset(chains, {SERVICE_IPS: live, NODE_PORTS: nodes}, hairpin, remembered)


def _hairpin(found: Backends, node: NodeView) -> frozenset[str]:
    """Endpoints that may meet themselves here: not those of other nodes."""
    endpoints = {*found.everywhere, *found.local}
    return frozenset(f"{e.ip} . {e.ip}" for e in endpoints if e.node in ("", node.name))


def _is_free(ip: str, ranges: Iterable[Network]) -> bool:
    """Whether a Service may claim this external address. Addresses in the cluster's own ranges belong to other
    Services."""
    address = ip_address(ip)
    return not any(address in network for network in ranges)


def load_balancer_ips(service: Object, family: IPFamily = IPV4) -> list[str]:
    """The addresses in the status whose traffic reaches the nodes unchanged (ipMode VIP, the default)."""
    if service["spec"].get("type") != "LoadBalancer":
        return []
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    found = family.of(i["ip"] for i in ingress if i.get("ip") and i.get("ipMode", "VIP") == "VIP")
    return [family.written(ip) for ip in found]


def _rejecting(port: _Port, addresses: Iterable[str]) -> Ruleset:
    dead = {f"{ip} . {port.protocol} . {port.number}": f"goto {REJECT}" for ip in addresses}
    ports = {f"{port.protocol} . {port.node_port}": f"goto {REJECT}"} if port.node_port else {}
    return Ruleset(maps={DEAD_IPS: dead, DEAD_PORTS: ports})


def _balance(port: _Port, prefix: str, endpoints: tuple[Endpoint, ...]) -> dict[str, tuple[str, ...]]:
    """Chains that send a connection to one of the endpoints, with equal probability."""
    chain, family = port.chain(prefix), port.family
    if port.affinity_s:
        return _balance_with_affinity(port, chain, endpoints)
    if len(endpoints) == 1:
        target = with_port(endpoints[0].ip, endpoints[0].port)
        return {chain: (f"meta l4proto {port.protocol} dnat {family.nft} to {target}",)}
    choices = ", ".join(f"{index} : {e.ip} . {e.port}" for index, e in enumerate(endpoints))
    choose = f"numgen random mod {len(endpoints)} map {{ {choices} }}"
    return {chain: (f"meta l4proto {port.protocol} dnat {family.nft} to {choose}",)}


def _balance_with_affinity(port: _Port, chain: str, endpoints: tuple[Endpoint, ...]) -> dict[str, tuple[str, ...]]:
    ip = port.family.nft
    names = [f"{port.name}_{e.ip.replace(':', '-')}/{e.port}" for e in endpoints]
    returning = [f"{ip} saddr @aff-{name} goto ep-{name}" for name in names]
    choices = ", ".join(f"{index} : goto ep-{name}" for index, name in enumerate(names))
    chains = {chain: (*returning, f"numgen random mod {len(names)} vmap {{ {choices} }}")}
    for name, endpoint in zip(names, endpoints, strict=True):
        remember = f"update @aff-{name} {{ {ip} saddr timeout {port.affinity_s}s }}"
        target = with_port(endpoint.ip, endpoint.port)
        send = f"meta l4proto {port.protocol} dnat {ip} to {target}"
        chains[f"ep-{name}"] = (remember, send)
    return chains


def _external(port: _Port, local: str) -> tuple[str, ...]:
    """The rules for traffic from outside. Under the policy Local, `local` is the verdict for it, and the client keeps
    its address; this node's pods, and the node itself, may still reach every endpoint. Pods of other nodes may not:
    their packets come with their own address, which another node's endpoint would respond to directly."""
    everywhere = f"goto {port.chain('svc')}" if port.backends.everywhere else "drop"
    if not local:
        return MARK_FOR_MASQUERADE, everywhere
    return (
        f'iifname "{POD_BRIDGE}" {everywhere}',
        f"fib saddr type local {MARK_FOR_MASQUERADE}",
        f"fib saddr type local {everywhere}",
        local,
    )


def _source_ranges(service: Object) -> list[str] | None:
    """The clients of a load balancer; None for all. The annotation counts only without the field."""
    annotated = annotations_of(service).get(SOURCE_RANGES, "").strip()
    texts = service["spec"].get("loadBalancerSourceRanges") or (annotated.split(",") if annotated else None)
    if texts is None:
        return None
    ranges = []
    for text in texts:
        with contextlib.suppress(ValueError):  # an invalid range allows nobody
            ranges.append(str(ip_network(text.strip(), strict=False)))
    return ranges


def _balancer_entry(
    port: _Port, allowed: list[str] | None, balancers: Iterable[str], node_ip: str, door: str
) -> tuple[str, dict[str, tuple[str, ...]]]:
    """The chain for load balancer addresses: `door`, with a filter in front if the Service restricts its clients.

    A node that has such an address itself uses it as its source address, so it is allowed whenever the node itself is.
    """
    family = port.family
    ranges = set(family.of(allowed or ()))
    # Charts write 0.0.0.0/0 for "everybody", also in dual-stack Services.
    if allowed is None or any(cidr.endswith("/0") for cidr in ranges or allowed):
        return door, {}
    chain = port.chain("lb")
    if not ranges:
        return chain, {chain: ("drop",)}
    if node_ip and any(within(node_ip, cidr) for cidr in ranges):
        ranges |= {f"{ip}/{family.bits}" for ip in balancers}
    return chain, {chain: (f"{family.nft} saddr != {{ {', '.join(sorted(ranges))} }} drop", f"goto {door}")}

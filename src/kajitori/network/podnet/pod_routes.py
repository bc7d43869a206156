"""Routes to the pods of every other node, and to every further range of Service addresses.

Pods of the same machine are reached by their node's address. Those of other machines are reached by the machine's
address if it is on one link with this one, else through the tunnel.
"""

import json
import logging
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from ipaddress import ip_network
from typing import Any, Literal

from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.meta import Object, ObjectKey, name_of
from kajitori.client.cache import Cache
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.family import FAMILIES, IPV4, family_of
from kajitori.network.kernel.command import ip_batch, run
from kajitori.network.kernel.links import observe_links
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.layout import VXLAN_DEVICE, ClusterNetwork
from kajitori.network.machines import internal_ip_of, is_here, machine_of, other_machines, place_of, pod_cidr_of
from kajitori.network.podnet.host import ways_to_services
from kajitori.network.podnet.next_hop import USUAL_MTU, NextHop, observe_ways
from kajitori.network.podnet.vxlan import OVERHEAD_BYTES, hop_of, keep_entries, plan_device, plan_rival_removal
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=0.5, max_s=30.0)

PROTOCOL = 171
"""The routing protocol number by which our routes are found again; /etc/iproute2/rt_protos gives it to nobody."""

_LAST_METRIC = 4096
"""The metric of routes to Services: every route that the host itself has for the same range comes first."""


Tunnel = Literal["auto", "always", "never"]
"""Whether packets to other machines' pods go through the tunnel; "auto" uses it where a router is between them."""


@dataclass(frozen=True, slots=True)
class RouteReconcilerConfig:
    node_name: str
    network: ClusterNetwork = field(default_factory=ClusterNetwork)
    is_host: bool = False
    """Whether this node is the machine itself. Only the machine leads to other machines, and only it may lack a default
    route, so that it needs routes to Services."""
    tunnel: Tunnel = "auto"
    interval_s: float = 0.2
    """The least time between two updates; a change after a quiet spell acts at once."""


def local_routes(nodes: Iterable[Object], own_name: str, network: ClusterNetwork) -> dict[str, str]:
    """The routes to the pods of this machine's other nodes: the way there by pod range."""
    found = {}
    for node in nodes:
        if name_of(node) == own_name or not is_here(node, own_name, network):
            continue
        for family in (FAMILIES[number] for number in network.families):
            cidr, gateway = pod_cidr_of(node, family), internal_ip_of(node, family)
            if cidr and gateway:
                found[str(ip_network(cidr, strict=False))] = f"via {gateway}"
    return found


def chosen_ways(ways: Mapping[str, NextHop], tunnel: Tunnel) -> dict[str, NextHop]:
    """The next hops to the other machines for which this controller adds routes. Without a tunnel, machines behind a
    router get none: the routers themselves must know where pods are."""
    if tunnel == "always":
        return {machine: replace(way, is_direct=False) for machine, way in ways.items()}
    return {machine: way for machine, way in ways.items() if tunnel == "auto" or way.is_direct}


def machine_routes(machines: Mapping[str, Iterable[str]], ways: Mapping[str, NextHop]) -> dict[str, str]:
    """The routes to what is behind other machines. One to which no way leads gets none."""
    return {
        cidr: f"via {machine}" if ways[machine].is_direct else f"via {machine} dev {VXLAN_DEVICE} onlink"
        for machine, ranges in machines.items()
        if machine in ways
        for cidr in ranges
    }


def tunnel_routes(machines: Mapping[str, Iterable[str]], ways: Mapping[str, NextHop]) -> dict[str, str]:
    """The routes to ranges of another family than the machines' addresses. They lead through the tunnel, as nothing is
    known of how the machines reach each other in that family."""
    return {
        cidr: f"via {'inet6 ' if family_of(cidr) is IPV4 else ''}{hop_of(machine)} dev {VXLAN_DEVICE} onlink"
        for machine, ranges in machines.items()
        if machine in ways
        for cidr in ranges
    }


def service_routes(service_cidrs: Iterable[Object], network: ClusterNetwork) -> dict[str, str]:
    """The routes to Services: the way there by range. The cluster's first ranges are left out, as their routes are made
    with the bridge."""
    ways = {family_of(cidr): f"{way} metric {_LAST_METRIC}" for cidr, way in ways_to_services(network).items()}
    cidrs = (str(ip_network(cidr)) for each in service_cidrs for cidr in each["spec"].get("cidrs") or ())
    return {
        cidr: ways[family_of(cidr)] for cidr in cidrs if family_of(cidr) in ways and cidr not in network.service_cidrs
    }


def plan_routes(wanted: Mapping[str, str], observed: Mapping[str, str]) -> list[str]:
    """`ip` commands that turn the observed routes into the wanted ones."""
    stale = [f"route delete {cidr} proto {PROTOCOL}" for cidr in sorted(observed) if cidr not in wanted]
    fresh = [
        f"route replace {cidr} {way} proto {PROTOCOL}"
        for cidr, way in sorted(wanted.items())
        if observed.get(cidr) != way
    ]
    return stale + fresh


def parse_routes(routes: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    return {str(ip_network(route["dst"])): _way(route) for route in routes if route["dst"] != "default"}


def _way(route: Mapping[str, Any]) -> str:
    through = f" dev {VXLAN_DEVICE} onlink" if route.get("dev") == VXLAN_DEVICE else ""
    if "via" in route:
        return f"via {route['via']['family']} {route['via']['host']}{through}"
    if "gateway" in route:
        return f"via {route['gateway']}{through}"
    source = f" src {route['prefsrc']}" if "prefsrc" in route else ""
    return f"dev {route['dev']}{source} metric {route.get('metric', 0)}"


async def read_routes(families: Iterable[int] = (4,)) -> dict[str, str]:
    found: dict[str, str] = {}
    for family in families:
        shown = await run("ip", "-json", f"-{family}", "route", "show", "proto", str(PROTOCOL))
        found |= parse_routes(json.loads(shown or "[]"))
    return found


class RouteReconciler:
    """Keeps this namespace's routes and the tunnel current until cancelled; they stay when it ends."""

    def __init__(
        self,
        config: RouteReconcilerConfig,
        cache: Cache,
        clock: Clock,
        kernel: KernelChanges | None = None,
        problems: Problems | None = None,
    ) -> None:
        self._config = config
        self._kernel = kernel
        self._nodes = cache.informer(NODE)
        self._cidrs = cache.informer(SERVICE_CIDR)
        self._changes = Changes(clock, config.interval_s)
        self._duty = Duty("routes", logger, clock, problems)

    async def run(self) -> None:
        await self._nodes.synced()
        await self._cidrs.synced()
        with ExitStack() as subscriptions:
            subscriptions.callback(self._nodes.subscribe(self._note))
            subscriptions.callback(self._cidrs.subscribe(self._note_range))
            if self._kernel is not None:
                subscriptions.callback(self._kernel.subscribe(self._changes.mark))
            await self._changes.follow(self._sync, _RETRY, self._duty)

    def _note(self, kind: str, node: Object, old: Object | None) -> None:
        """React only when a node's addresses or pod range have changed, not to every heartbeat."""
        network = self._config.network
        if old is None or kind == "DELETED" or place_of(node, network) != place_of(old, network):
            self._changes.mark()

    def _note_range(self, kind: str, service_cidr: Object, old: Object | None) -> None:
        if self._config.is_host:
            self._changes.mark()

    async def _sync(self) -> None:
        nodes, name, network = self._nodes.list(), self._config.node_name, self._config.network
        wanted = local_routes(nodes, name, network)
        if self._config.is_host:
            wanted |= service_routes(self._cidrs.list(), network)
            wanted |= await self._reach(nodes, other_machines(nodes, name, network))
        await ip_batch(plan_routes(wanted, await read_routes(network.families)), keep_going=True)

    async def _reach(self, nodes: list[Object], machines: Mapping[str, Iterable[str]]) -> dict[str, str]:
        """Prepare the tunnel, and return the routes to what is behind other machines.

        The device also exists where no route uses it, since another machine may see a router where this one sees none.
        """
        network, name = self._config.network, self._config.node_name
        links, own = await observe_links(), self._nodes.get(ObjectKey("", name))
        machine_ip = machine_of(own, network) if own else ""
        pod_cidrs = [pod_cidr_of(own, FAMILIES[number]) for number in network.families] if own else []
        if not machine_ip or not all(pod_cidrs) or not machines:
            if VXLAN_DEVICE in links:
                await ip_batch([f"link delete {VXLAN_DEVICE}"])
            return {}
        ways = await observe_ways(machines.keys(), links)
        for machine in machines.keys() - ways.keys():
            logger.warning("no route to the machine %s, so its pods are unreachable", machine)
        ways = chosen_ways(ways, self._config.tunnel)
        routes = machine_routes(machines, ways)
        far = {machine for machine, way in ways.items() if not way.is_direct}
        for second in network.by_family[1:]:
            routes |= tunnel_routes(other_machines(nodes, name, network, second), ways)
            far = set(ways)
        mtu = min(ways[machine].mtu for machine in far or ways) if ways else USUAL_MTU
        mtu -= OVERHEAD_BYTES[family_of(machine_ip).number]
        if removal := plan_rival_removal(links, pod_cidrs):
            logger.warning("deleting the tunnel of another pod network: ip %s", ", ".join(removal))
            await ip_batch(removal)
        await ip_batch(plan_device(links.get(VXLAN_DEVICE), machine_ip, pod_cidrs, mtu))
        await keep_entries(far, network.families)
        return routes

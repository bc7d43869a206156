"""Keeps the rules of `boundary_rules` current on a machine's first node."""

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field, replace

from kajitori.api.kinds.core import NODE, SERVICE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.meta import Object, ObjectKey, spec_of
from kajitori.api.services import load_balancer_addresses
from kajitori.client.cache import Cache
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.errors import CommandFailed
from kajitori.network.kernel.command import ip_batch
from kajitori.network.kernel.dropping_chains import Filtering, input_firewall
from kajitori.network.kernel.links import Link, observe_links
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.kernel.tables.fixed_table import FixedTable
from kajitori.network.layout import ADMITTED_LINK, RESEND_LINK, ClusterNetwork
from kajitori.network.machines import joined_addresses, machine_of, place_of
from kajitori.network.podnet.boundary_rules import TABLE, BoundaryState, PublishedPort, boundary_rules
from kajitori.network.podnet.cni_results import read_host_ports
from kajitori.network.podnet.host import plan_discovery
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=0.5, max_s=30.0)
_INTERVAL_S = 0.2
_NEW_POD_S = 2.0
"""The runtime notes a pod's host ports this long at most after it has created the pod's link."""
_MAC = "0a:58:7f:59:00:01"
"""Both ends of the veth pair have it, so they need no neighbour discovery."""
_ADDRESS = "127.89.0.1/32"
"""Even a loose reverse path filter drops what arrives on a link without an address."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BoundaryConfig:
    node_name: str
    network: ClusterNetwork = field(default_factory=ClusterNetwork)
    trusted_networks: tuple[str, ...] = ()
    has_pod_network: bool = True
    interface: str = ""
    """The link with the machine's address."""


def ports_of(service: Object) -> Iterator[PublishedPort]:
    """Yield the node ports, and the ports at external and load balancer addresses."""
    spec = spec_of(service)
    addresses = [*(spec.get("externalIPs") or ()), *filter(None, load_balancer_addresses(service))]
    for port in spec.get("ports") or ():
        protocol = (port.get("protocol") or "TCP").lower()
        if port.get("nodePort"):
            yield PublishedPort("", protocol, port["nodePort"])
        for address in addresses:
            yield PublishedPort(address, protocol, port["port"])


def plan_resend_links(links: Mapping[str, Link], families: Iterable[int]) -> list[str]:
    """Return the `ip` commands for the veth pair through which admitted packets enter again."""
    if all(name in links and links[name].is_up for name in (RESEND_LINK, ADMITTED_LINK)):
        return []
    end = f"address {_MAC} mtu 65535"
    return [
        *([f"link delete {RESEND_LINK}"] if RESEND_LINK in links else []),
        f"link add {RESEND_LINK} {end} type veth peer name {ADMITTED_LINK} {end}",
        f"address add {_ADDRESS} dev {ADMITTED_LINK} scope host",
        *plan_discovery(RESEND_LINK, list(families)),
        f"link set {RESEND_LINK} arp off up",
        f"link set {ADMITTED_LINK} arp off up",
    ]


class Boundary:
    """Runs until cancelled. The rules stay when it ends, and until the next one has read the Nodes."""

    def __init__(
        self,
        config: BoundaryConfig,
        cache: Cache,
        clock: Clock,
        kernel: KernelChanges,
        report_firewall: Callable[[str], None],
        problems: Problems | None = None,
    ) -> None:
        """`report_firewall` gets the program of a firewall that drops by default, or ""."""
        self._config = config
        self._report_firewall = report_firewall
        self._kernel = kernel
        self._nodes = cache.informer(NODE)
        self._services = cache.informer(SERVICE)
        self._cidrs = cache.informer(SERVICE_CIDR)
        self._changes = Changes(clock, _INTERVAL_S)
        self._duty = Duty("rules against other machines", logger, clock, problems)
        self._table = FixedTable(TABLE, config.network.families)
        self._links: frozenset[str] = frozenset()
        self._resends = True

    async def run(self) -> None:
        for informer in (self._nodes, self._services, self._cidrs):
            await informer.synced()
        with ExitStack() as subscriptions:
            subscriptions.callback(self._nodes.subscribe(self._note_node))
            subscriptions.callback(self._services.subscribe(self._note_service))
            subscriptions.callback(self._cidrs.subscribe(self._changes.mark))
            subscriptions.callback(self._kernel.subscribe(self._changes.mark))
            await self._changes.follow(self._sync, _RETRY, self._duty)

    def _note_node(self, kind: str, node: Object, old: Object | None) -> None:
        network = self._config.network
        if old is None or kind == "DELETED" or place_of(node, network) != place_of(old, network):
            self._changes.mark()

    def _note_service(self, kind: str, service: Object, old: Object | None) -> None:
        before = set(ports_of(old)) if old and kind != "DELETED" else set()
        if set(ports_of(service)) != before:
            self._changes.mark()

    async def _sync(self) -> None:
        links = await observe_links()
        firewall = await input_firewall()
        self._report_firewall(firewall.program)
        state = self._read_state(links, firewall.filtering)
        if state.filtering is not Filtering.NONE:
            await ip_batch(plan_resend_links(links, state.network.families))
            if links.keys() - self._links:
                self._changes.mark_in(_NEW_POD_S)
        self._links = frozenset(links)
        try:
            await self._table.keep(boundary_rules(state))
        except CommandFailed as error:
            if not state.resends or state.filtering is Filtering.NONE:
                raise
            # A kernel without `dup` must not leave the cluster open.
            await self._table.keep(boundary_rules(replace(state, resends=False)))
            self._resends = False
            logger.warning("each connection from another machine to a published port is delayed: %s", error)

    def _read_state(self, links: Mapping[str, Link], filtering: Filtering) -> BoundaryState:
        config, network = self._config, self._config.network
        own = self._nodes.get(ObjectKey("", config.node_name))
        present = {address.partition("/")[0] for link in links.values() for address in link.addresses}
        return BoundaryState(
            network=network,
            service_ranges=[cidr for each in self._cidrs.list() for cidr in spec_of(each).get("cidrs") or ()],
            machines=joined_addresses(self._nodes.list(), config.node_name, network),
            own_addresses=present.intersection([machine_of(own, network)] if own else ()),
            trusted_networks=config.trusted_networks,
            uplinks=None if config.has_pod_network else self._find_uplinks(links),
            filtering=filtering,
            ports=() if filtering is Filtering.NONE else set(self._list_ports()),
            resends=self._resends,
        )

    def _find_uplinks(self, links: Mapping[str, Link]) -> set[str]:
        """The links of another plugin's pods are not known, so only those that surely lead outside are guarded."""
        physical = {name for name, link in links.items() if not link.kind and name != "lo"}
        return physical | {self._config.interface or "eth0"}

    def _list_ports(self) -> Iterator[PublishedPort]:
        for service in self._services.list():
            yield from ports_of(service)
        for protocol, number in read_host_ports():
            yield PublishedPort("", protocol, number)

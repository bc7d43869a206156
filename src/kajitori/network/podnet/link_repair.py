"""Restores the cluster's links if another program removes them or takes them down."""

import logging
import os
from collections.abc import Callable, Collection, Mapping

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.kernel.command import ip_batch, run
from kajitori.network.kernel.links import DEFAULT, Link, observe_destinations, observe_links
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.kernel.netns import NETNS_DIRECTORY, is_own
from kajitori.network.kernel.netns_mounts import tidy_netns_mounts
from kajitori.network.layout import ClusterNetwork, netns_of, uplink_of
from kajitori.network.podnet.host import bridge_addresses, plan_namespace, prepare_host
from kajitori.network.podnet.mtu import fit, machine_mtu, pairs_of_nodes
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=1.0, max_s=60.0)


def missing_on_host(
    links: Mapping[str, Link], destinations: Collection[str], network: ClusterNetwork, nodes: Collection[int]
) -> list[str]:
    """The missing parts of the host's network: the bridge, the route to Services, the links to further nodes."""
    bridge = links.get(network.bridge)
    missing = [] if bridge and bridge.is_up and bridge_addresses(network) <= bridge.addresses else [network.bridge]
    missing += [f"the route to {cidr}" for cidr in network.service_cidrs if cidr not in destinations]
    for uplink in (uplink_of(number) for number in nodes if number > 1):
        link = links.get(uplink)
        if link is None or not link.is_up or link.bridge != network.bridge:
            missing.append(uplink)
    return missing


def missing_in_namespace(
    links: Mapping[str, Link], destinations: Collection[str], network: ClusterNetwork, number: int
) -> list[str]:
    """The missing parts in a further node's own namespace. Without eth0 the node can only wait for the host."""
    if (uplink := links.get("eth0")) is None:
        return []
    addresses = {f"{each.node_ip(number)}/{each.node_prefix_length}" for each in network.by_family}
    missing = [] if uplink.is_up and addresses <= uplink.addresses else ["eth0"]
    has_way_out = all(f"{DEFAULT} {family}" in destinations for family in network.families)
    return missing if has_way_out else [*missing, "the default route"]


class LinkReconciler:
    """The first node keeps the host's links and those to all other nodes; each of these keeps its own namespace."""

    def __init__(
        self,
        network: ClusterNetwork,
        number: int,
        nodes: Callable[[], Collection[int]],
        kernel: KernelChanges,
        clock: Clock,
        problems: Problems | None = None,
    ) -> None:
        """`nodes` returns the current numbers of all nodes of this machine."""
        self._network = network
        self._number = number
        self._nodes = nodes
        self._kernel = kernel
        self._changes = Changes(clock, 0.0)
        self._duty = Duty("network interfaces", logger, clock, problems)

    async def run(self) -> None:
        unsubscribe = self._kernel.subscribe(self._changes.mark)
        try:
            await self._changes.follow(self._sync, _RETRY, self._duty)
        finally:
            unsubscribe()

    async def _sync(self) -> None:
        links, destinations = await observe_links(), await observe_destinations(self._network.families)
        if self._number == 1:
            if hidden := tidy_netns_mounts():
                logger.warning("another program remounted %s; restored: %s", NETNS_DIRECTORY, ", ".join(hidden))
            nodes = self._nodes()
            if missing := missing_on_host(links, destinations, self._network, nodes):
                vacant = set(range(1, max(nodes))) - set(nodes)
                await prepare_host(self._network, max(nodes), vacant)
                logger.warning("restored missing network configuration: %s", ", ".join(missing))
            if others := pairs_of_nodes(nodes):
                await fit(links, others, await machine_mtu(links, self._network))
            return
        await self._keep_name()
        if missing := missing_in_namespace(links, destinations, self._network, self._number):
            await ip_batch(plan_namespace(self._network, self._number))
            logger.warning("restored missing network configuration: %s", ", ".join(missing))

    async def _keep_name(self) -> None:
        """Restore the name of this node's namespace, without which the node could not be started again."""
        name = netns_of(self._number)
        if not is_own(name):
            (NETNS_DIRECTORY / name).unlink(missing_ok=True)
            await run("ip", "netns", "attach", name, str(os.getpid()))
            logger.warning("restored the name of this node's network namespace: %s", name)

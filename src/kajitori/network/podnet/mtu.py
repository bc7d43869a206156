"""The MTU of pods: a packet must fit through the tunnel, on machines that use it.

A bridge drops packets that are too large for a port without a word. So all pods of a node change together, also those
that run already.
"""

import contextlib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from kajitori.network.errors import CommandFailed
from kajitori.network.kernel.command import ip_batch, run
from kajitori.network.kernel.links import Link
from kajitori.network.layout import VXLAN_DEVICE, ClusterNetwork, netns_of, uplink_of
from kajitori.network.podnet.cni_results import PodResult
from kajitori.network.podnet.pod_routes import PROTOCOL


class Pair(NamedTuple):
    """Two connected links: one in this namespace, one in that of a pod or node."""

    uplink: str
    netns: str
    inner: str


def pairs_of_pods(pods: Iterable[PodResult]) -> list[Pair]:
    return [Pair(pod.uplink, Path(pod.sandbox).name, pod.interface) for pod in pods]


def pairs_of_nodes(numbers: Iterable[int]) -> list[Pair]:
    return [Pair(uplink_of(number), netns_of(number), "eth0") for number in numbers if number > 1]


async def machine_mtu(links: Mapping[str, Link], network: ClusterNetwork) -> int:
    """The MTU for the nodes and pods of the machine whose links these are."""
    if tunnel := links.get(VXLAN_DEVICE):
        for family in network.families:
            if await run("ip", f"-{family}", "route", "show", "dev", VXLAN_DEVICE, "proto", str(PROTOCOL)):
                return min(tunnel.mtu, network.mtu)
    return network.mtu


async def fit(links: Mapping[str, Link], pairs: Iterable[Pair], mtu: int) -> None:
    """Give both ends of each pair this MTU. A pair that is being removed is left out."""
    for uplink, netns, inner in pairs:
        if uplink in links and links[uplink].mtu != mtu:
            with contextlib.suppress(CommandFailed):
                await ip_batch([f"link set {inner} mtu {mtu}"], netns)
                await ip_batch([f"link set {uplink} mtu {mtu}"])

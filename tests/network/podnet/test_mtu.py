"""Pods and nodes get the largest packet that passes the tunnel, both ends of a link together."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from kajitori.network.errors import CommandFailed
from kajitori.network.kernel.links import Link
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.mtu import Pair, fit, machine_mtu, pairs_of_nodes

LINK = Link(is_up=True, addresses=frozenset(), bridge="", translates=False, mtu=1500)


@pytest.mark.parametrize(("routes", "expected"), [("10.244.2.0/24 via 198.51.100.13 onlink\n", 1450), ("", 1500)])
async def test_tunnel_overhead_applies_only_where_a_route_uses_it(
    monkeypatch: pytest.MonkeyPatch, routes: str, expected: int
) -> None:
    async def run(*_: str) -> str:
        return routes

    monkeypatch.setattr("kajitori.network.podnet.mtu.run", run)
    links = {"kajitori-vxlan": replace(LINK, mtu=1450)}
    assert await machine_mtu(links, ClusterNetwork()) == expected
    assert await machine_mtu({}, ClusterNetwork()) == 1500


async def test_both_ends_are_updated_and_a_vanished_link_blocks_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    done: list[str] = []

    async def ip_batch(lines: Sequence[str], netns: str = "") -> None:
        if netns == "gone":
            raise CommandFailed(("ip",), 1, "no such namespace")
        done.extend(f"{netns}: {line}" for line in lines)

    monkeypatch.setattr("kajitori.network.podnet.mtu.ip_batch", ip_batch)
    links = {"veth1": LINK, "veth2": LINK, "veth3": replace(LINK, mtu=1450), "kajitori-n2": LINK}
    pods = [Pair("veth1", "gone", "eth0"), Pair("veth2", "cni-2", "eth0"), Pair("veth3", "cni-3", "eth0")]
    await fit(links, [*pods, *pairs_of_nodes((1, 2, 3))], 1450)
    assert done == [
        "cni-2: link set eth0 mtu 1450",
        ": link set veth2 mtu 1450",
        "kajitori-node-2: link set eth0 mtu 1450",
        ": link set kajitori-n2 mtu 1450",
    ]

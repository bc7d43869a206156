"""Pods of a cluster without IPv6 do not use it among themselves."""

import pytest

from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV4, IPV6, IPFamily
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet import neighbours

SIX = ClusterNetwork("fd00:10:244::/56", "fd00:10:96::/112", "fd00:10:89::/64")


@pytest.mark.parametrize(
    ("network", "known", "is_closed"),
    [
        (ClusterNetwork(), (IPV4, IPV6), True),
        (ClusterNetwork(), (IPV4,), False),
        (ClusterNetwork(second=SIX), (IPV4, IPV6), False),
        (SIX, (IPV4, IPV6), False),
    ],
)
async def test_ipv6_is_blocked_if_the_kernel_has_it_and_the_cluster_does_not(
    monkeypatch: pytest.MonkeyPatch, network: ClusterNetwork, known: tuple[IPFamily, ...], is_closed: bool
) -> None:
    sent = []

    async def rejecting(text: str) -> None:
        sent.append(text)
        raise CommandFailed(("nft",), 1, "a kernel without such tables is no error")

    monkeypatch.setattr(neighbours, "kernel_families", lambda: known)
    monkeypatch.setattr(neighbours, "nft", rejecting)
    await neighbours.close_ipv6(network)
    assert sent == ([neighbours.RULES] if is_closed else [])

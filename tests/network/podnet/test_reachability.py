"""A live node that does not respond is reported with the fix, and forgotten when it responds again."""

import asyncio
from typing import Any
from unittest.mock import Mock

import pytest

from kajitori.client.cache import Cache
from kajitori.kit.duty import Problems
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.reachability import EVERY_S, TIMEOUT_S, Reachability, responds
from tests.support.doubles import stub
from tools.harness.fakes.cluster import ControlPlane

NETWORK = ClusterNetwork(machine_ip="192.0.2.12")


def node(name: str, number: int, ready: str = "True") -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name},
        "spec": {"podCIDR": f"10.244.{number}.0/24", "podCIDRs": [f"10.244.{number}.0/24"]},
        "status": {
            "addresses": [{"type": "InternalIP", "address": f"192.0.2.{10 + number}"}],
            "conditions": [{"type": "Ready", "status": ready}],
        },
    }


async def test_live_but_unreachable_node_is_reported_until_it_responds() -> None:
    async with ControlPlane() as plane:
        for each in (node("own", 2), node("good", 3), node("walled", 4), node("off", 5, "Unknown")):
            await plane.add(each)
        silent, asked, problems, changes = {"10.244.4.1"}, set[str](), Problems(), list[int]()
        failing, problems.on_change = problems.reasons, lambda: changes.append(1)

        async def ask(address: str, port: int) -> bool:
            asked.add(address)
            if address in silent:
                await plane.clock.sleep(3600)
            return True

        cache = Cache(plane.client, plane.clock)
        check = Reachability("own", NETWORK, cache, plane.clock, problems, ask)
        tasks = [asyncio.ensure_future(part.run()) for part in (cache, check)]
        await plane.virtual.advance(EVERY_S + TIMEOUT_S)
        assert failing == {}, "one silence may be a restart"
        await plane.virtual.advance(EVERY_S + TIMEOUT_S)
        assert failing.keys() == {"the node walled"}
        assert "via 192.0.2.14: allow UDP 8472" in failing["the node walled"]
        assert asked == {"10.244.3.1", "192.0.2.13", "10.244.4.1"}, "neither itself nor a dead one"
        silent = {"192.0.2.14"}
        await plane.virtual.advance(EVERY_S + TIMEOUT_S)
        assert "allow TCP 10250 to 192.0.2.14" in failing["the node walled"]
        silent = set()
        await plane.virtual.advance(EVERY_S + TIMEOUT_S)
        assert (failing, len(changes)) == ({}, 3)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


@pytest.mark.parametrize(
    ("result", "is_reachable"), [((None, Mock()), True), (ConnectionRefusedError(), True), (OSError("no route"), False)]
)
async def test_a_closed_port_also_shows_that_packets_pass(monkeypatch, result, is_reachable):
    connect = stub(monkeypatch, asyncio, "open_connection", effect=[result])
    assert await responds("192.0.2.1", 1) is is_reachable
    connect.assert_called_once_with("192.0.2.1", 1)

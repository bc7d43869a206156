"""Every node publishes the address at which its machine is reached, and follows changes."""

import asyncio
from collections.abc import Collection
from typing import Any

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import annotations_of, name_of
from kajitori.api.objects.machines import MACHINE_IP, SERVES_INGRESS
from kajitori.client.cache import Cache
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.machine_address import MachineAddress
from kajitori.network.podnet.next_hop import NextHop
from tools.harness.fakes.cluster import ControlPlane

ADDRESSES = {"node-1": "10.89.0.1", "node-2": "10.89.0.2", "joined": "192.0.2.12"}


def node(name: str) -> dict[str, Any]:
    address = {"type": "InternalIP", "address": ADDRESSES[name]}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": {"addresses": [address]}}


class Machine:
    """What `ip` would say about the machine."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.default = "10.0.2.15"
        self.ways: dict[str, NextHop] = {}
        for name in ("outside_address", "observe_ways", "observe_links"):
            monkeypatch.setattr(f"kajitori.network.podnet.machine_address.{name}", getattr(self, f"_{name}"))

    async def _outside_address(self, family: int) -> str:
        return self.default if family == 4 else "2001:db8::15"

    async def _observe_ways(self, addresses: Collection[str], _links: object) -> dict[str, NextHop]:
        return {address: self.ways[address] for address in addresses if address in self.ways}

    async def _observe_links(self) -> dict[str, Any]:
        return {}


async def test_the_first_machines_nodes_carry_one_address_that_the_joined_machines_reach(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with ControlPlane() as plane:
        machine, cache = Machine(monkeypatch), Cache(plane.client, plane.clock)
        for name in ("node-1", "node-2"):
            await plane.add(node(name))
        first, joined = ClusterNetwork(), ClusterNetwork(machine_ip=ADDRESSES["joined"])
        parts = [MachineAddress(n, first, plane.client, cache, plane.clock) for n in ("node-1", "node-2")]
        parts.append(MachineAddress("joined", joined, plane.client, cache, plane.clock, serves_ingress=True))
        tasks = [asyncio.ensure_future(part.run()) for part in (cache, *parts)]

        async def reported() -> dict[str, str]:
            await plane.virtual.advance(10)
            nodes = (await plane.client.list(NODE)).items
            return {each["metadata"]["name"]: each["metadata"]["annotations"][MACHINE_IP] for each in nodes}

        assert await reported() == {"node-1": "10.0.2.15", "node-2": "10.0.2.15"}
        # The machines share another network than the one with the default route.
        machine.ways = {"192.0.2.12": NextHop(is_direct=True, source="192.0.2.11")}
        await plane.add(node("joined"))
        assert await reported() == {"node-1": "192.0.2.11", "node-2": "192.0.2.11", "joined": "192.0.2.12"}
        serving = [n for n in (await plane.client.list(NODE)).items if SERVES_INGRESS in annotations_of(n)]
        assert [name_of(each) for each in serving] == ["joined"]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

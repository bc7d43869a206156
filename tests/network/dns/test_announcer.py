"""A node's DNS server is in the Service as long as the Node exists."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.meta import Object, key_of, uid_of
from kajitori.client.interface import Disconnected
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.garbage.collector import GarbageCollector
from kajitori.controllers.run import ControllerManager
from kajitori.network.dns import service
from kajitori.network.dns.service import Announcer, announced_server, dns_slice
from tests.support.doubles import SkippingClock, running, stub
from tools.harness.fakes.cluster import ControlPlane


async def test_the_slice_follows_its_node() -> None:
    async with ControlPlane() as plane:
        manager = ControllerManager(plane.client, plane.clock, [DiscoveryController, GarbageCollector])
        announcer = Announcer(
            plane.client, manager.cache.informer(NODE), plane.clock, "one", ("10.89.0.1", "fd00:10:89::1")
        )
        tasks = [asyncio.ensure_future(work) for work in (manager.run(), announcer.run())]

        async def found(name: str = "kube-dns-one") -> Object:
            return await plane.client.get(ENDPOINT_SLICE, name, "kube-system")

        await plane.virtual.advance(5)
        assert not announcer.announced.is_set()
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}}
        await plane.client.create(NODE, {**node, "metadata": {"name": "two"}})
        for _ in range(2):
            created = await plane.client.create(NODE, node)
            await plane.virtual.advance(5)
            assert announcer.announced.is_set()
            assert (await found())["metadata"]["ownerReferences"][0]["uid"] == uid_of(created)
            assert (await found("kube-dns6-one"))["addressType"] == "IPv6"
            await plane.client.delete(NODE, "one")
            await plane.virtual.advance(10)
            with pytest.raises(NotFound):
                await found()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


NODE_ONE = {"metadata": {"name": "one", "uid": "new"}}


async def test_the_servers_own_port_is_announced_after_an_outage(monkeypatch) -> None:
    clock, ensure = (
        SkippingClock(),
        stub(monkeypatch, service, "ensure_slice", effect=[Disconnected(), Disconnected(), None]),
    )
    announcer = Announcer("client", Mock(get=lambda _: NODE_ONE), clock, "one", ("10.89.0.1",))
    announcer._changed.set()
    async with running(announcer.run(5353)):
        await clock.settle()
    ensure.assert_called_with("client", NODE_ONE, "10.89.0.1", 5353)
    assert announcer.announced.is_set() and clock.slept_s == 1 + 2


async def test_a_slice_of_an_earlier_node_gets_the_new_owner_so_that_it_is_not_collected() -> None:
    async with ControlPlane() as plane:
        await service.ensure_slice(plane.client, {"metadata": {"name": "one", "uid": "old"}}, "10.89.0.1")
        await service.ensure_slice(plane.client, NODE_ONE, "10.89.0.1")
        found = await plane.client.get(ENDPOINT_SLICE, "kube-dns-one", "kube-system")
    assert [owner["uid"] for owner in found["metadata"]["ownerReferences"]] == ["new"]


def test_another_node_finds_the_port_that_a_server_has_announced() -> None:
    spare = dns_slice({"metadata": {"name": "one", "uid": "1"}}, "10.89.0.1", 53)
    assert announced_server({key_of(spare): spare}, "one", "10.89.0.1") == ("10.89.0.1", 53)
    assert announced_server({}, "one", "10.89.0.1") == ("10.89.0.1", 10053)

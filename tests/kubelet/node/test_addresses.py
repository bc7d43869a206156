"""The addresses in a Node's status."""

from dataclasses import replace
from pathlib import Path

from kajitori.api.kinds.core import NODE
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.fakes.node import FakeNode


async def test_a_node_keeps_one_address_of_each_family_with_every_heartbeat(tmp_path: Path) -> None:
    async with ControlPlane() as plane:
        node = FakeNode(plane, tmp_path)
        node.config = replace(node.config, node_ips=("192.0.2.1", "2001:db8::1"))
        await node.start()
        await plane.virtual.advance(600)
        (found,) = (await plane.client.list(NODE)).items
        reported = [each["address"] for each in found["status"]["addresses"] if each["type"] == "InternalIP"]
        assert reported == ["192.0.2.1", "2001:db8::1"]
        await node.stop()

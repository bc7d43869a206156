"""The static CPU manager policy, on two sockets with two cores of two threads each."""

from dataclasses import replace

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_of
from kajitori.client.interface import PatchType
from kajitori.kubelet.devices import manager
from kajitori.kubelet.devices.cpu_topology import Position, format_cpus, parse_cpus, take_cpus
from tests.support.kubelet.device_drivers import config_of, container
from tools.harness.fakes.node import FakeNode, fake_node, pod_object

TOPOLOGY = {cpu: Position(cpu % 4 // 2, cpu % 4 // 2, cpu % 4) for cpu in range(8)}


@pytest.mark.parametrize(
    ("available", "count", "taken"),
    [("0-7", 2, "0,4"), ("1-7", 1, "4"), ("1-7", 2, "1,5"), ("1-7", 3, "1,4-5"), ("1-7", 4, "2-3,6-7")],
)
def test_cpus_are_taken_by_socket_then_core_then_thread(available, count, taken):
    assert format_cpus(take_cpus(TOPOLOGY, parse_cpus(available), count)) == taken


class Static(FakeNode):
    def __init__(self, plane, directory):
        super().__init__(plane, directory)
        self.config = replace(
            self.config, static_cpus=True, reserved_cpus=frozenset({0}), capacity_overrides={"cpu": "8"}
        )


async def test_exclusive_cpus_leave_the_shared_pool_until_their_pod_ends(monkeypatch):
    monkeypatch.setattr(manager, "read_topology", lambda: TOPOLOGY)

    async with fake_node(Static) as node:
        for name, cpu in (("shared", "1500m"), ("pinned", 2)):
            await node.create(pod_object(name, containers=[container(name, cpu=cpu, memory="8Mi")]))
        pinned, shared = (config_of(node, name).resources for name in ("pinned", "shared"))
        assert (pinned.cpuset, pinned.cpu_quota) == ("1,5", 0)
        assert (shared.cpuset, shared.cpu_quota) == ("0,2-4,6-7", 150_000)
        await node.stop()
        await node.start()
        await node.create(pod_object("next", containers=[container("next", cpu=2, memory="8Mi")]))
        assert config_of(node, "next").resources.cpuset == "2,6"
        more = {"name": "pinned", "resources": {"limits": {"cpu": "3"}, "requests": {"cpu": "3"}}}
        patch = {"spec": {"containers": [more]}}
        await node.client.patch(POD, "pinned", patch, "default", patch_type=PatchType.STRATEGIC, subresource="resize")
        await node.settle()
        assert condition_of(await node.pod("pinned"), "PodResizePending")["reason"] == "Infeasible"
        await node.client.delete(POD, "pinned", "default")
        await node.advance(3)
        assert config_of(node, "shared").resources.cpuset == "0-1,3-5,7"

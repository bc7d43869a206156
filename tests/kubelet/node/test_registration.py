"""The Node that the agent registers, and its heartbeats."""

from dataclasses import replace

from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_is, condition_of
from kajitori.client.interface import PatchType


async def test_the_node_registers_and_keeps_its_lease(node):
    found = await node.client.get(NODE, "node-a")
    assert condition_is(found, "Ready")
    assert found["metadata"]["labels"]["kubernetes.io/hostname"] == "node-a"
    first = (await node.client.get(LEASE, "node-a", "kube-node-lease"))["spec"]["renewTime"]
    await node.advance(10)
    assert (await node.client.get(LEASE, "node-a", "kube-node-lease"))["spec"]["renewTime"] > first


async def test_lease_keeps_a_node_alive_between_rare_status_reports(node):
    await node.stop()
    node.config = replace(node.config, heartbeat_s=300.0, lease_s=20)
    await node.start()
    before = await node.client.get(LEASE, "node-a", "kube-node-lease")
    await node.advance(5.5)
    after = await node.client.get(LEASE, "node-a", "kube-node-lease")
    assert after["spec"]["leaseDurationSeconds"] == 20
    assert after["spec"]["renewTime"] > before["spec"]["renewTime"]


async def test_node_marked_unknown_reports_ready_again(node):
    unknown = {"status": {"conditions": [{"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}]}}
    await node.client.patch(NODE, "node-a", unknown, patch_type=PatchType.STRATEGIC, subresource="status")
    await node.settle()
    found = await node.client.get(NODE, "node-a")
    assert condition_is(found, "Ready")
    assert condition_of(found, "Ready")["reason"] == "KubeletReady"

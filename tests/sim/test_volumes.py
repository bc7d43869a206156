"""Attachments on simulated nodes, which also show the attach-detach controller with several nodes."""

import pytest

from kajitori.api.kinds.core import EVENT, NODE, POD
from kajitori.api.kinds.storage import CSI_NODE, VOLUME_ATTACHMENT
from kajitori.configuration.section import BadConfiguration
from kajitori.sim.groups import shapes_of
from kajitori.testing.simulated import simulated_cluster
from tools.harness.fakes.csi import DRIVER, bound_claim, using

pytestmark = pytest.mark.sweep

FIRST, SECOND = "simulated-1", "simulated-2"


async def start(cluster, name, claim, **spec):
    await cluster.client.create(POD, {"metadata": {"name": name}, "spec": {**using(claim), **spec}}, "default")
    await cluster.advance(2)
    return await phase(cluster, name)


async def phase(cluster, name):
    return (await cluster.client.get(POD, name, "default"))["status"]["phase"]


async def attached_to(cluster):
    return sorted(each["spec"]["nodeName"] for each in (await cluster.client.list(VOLUME_ATTACHMENT)).items)


@pytest.mark.parametrize(("mode", "nodes"), [("ReadWriteOnce", [FIRST]), ("ReadWriteMany", [FIRST, SECOND])])
async def test_only_a_shared_volume_is_attached_to_two_nodes(mode, nodes):
    async with simulated_cluster(2) as cluster:
        await bound_claim(cluster.client, "data", accessModes=[mode])
        assert await start(cluster, "a", "data", nodeName=FIRST) == "Running"
        await start(cluster, "b", "data", nodeName=SECOND)
        assert await attached_to(cluster) == nodes
        messages = [event["message"] for event in (await cluster.client.list(EVENT)).items]
        blocked = 'Multi-Attach error for volume "data" Volume is already used by pod(s) a'
        assert (blocked in messages) == (await phase(cluster, "b") == "Pending") == (nodes == [FIRST])
        await cluster.client.delete(POD, "a", "default")
        await cluster.advance(40)
        assert (await attached_to(cluster), await phase(cluster, "b")) == ([SECOND], "Running")


@pytest.mark.parametrize(("state", "node"), [(None, SECOND), ("waiting", SECOND), ("running", FIRST)])
async def test_a_deleted_pod_keeps_its_volume_on_a_failed_node_only_if_a_container_runs(state, node):
    async with simulated_cluster(2) as cluster:
        await bound_claim(cluster.client, "data")
        await cluster.fail_node(FIRST)
        await start(cluster, "a", "data", nodeName=FIRST)
        name = using("data")["containers"][0]["name"]
        statuses = [{"name": name, "state": {state: {}}}] if state else None
        patch = {"status": {"containerStatuses": statuses}}
        await cluster.client.patch(POD, "a", patch, "default", subresource="status")
        await start(cluster, "b", "data", nodeName=SECOND)
        assert await attached_to(cluster) == [FIRST]
        await cluster.client.delete(POD, "a", "default")
        await cluster.advance(2)
        assert (await phase(cluster, "a"), await attached_to(cluster)) == ("Pending", [node])


@pytest.mark.parametrize("out_of_service", [False, True])
async def test_a_failed_node_keeps_its_volume_for_six_minutes_unless_it_is_out_of_service(out_of_service):
    async with simulated_cluster(2) as cluster:
        await bound_claim(cluster.client, "data")
        await start(cluster, "a", "data", nodeName=FIRST)
        await cluster.fail_node(FIRST)
        await cluster.advance(1)
        await cluster.client.delete(POD, "a", "default", grace_period_s=0)
        await start(cluster, "b", "data", nodeName=SECOND)
        await cluster.advance(340)
        assert await attached_to(cluster) == [FIRST]
        if out_of_service:
            taint = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}
            await cluster.client.patch(NODE, FIRST, {"spec": {"taints": [taint]}})
        await cluster.advance(1 if out_of_service else 30)
        assert await attached_to(cluster) == [SECOND]


async def test_the_scheduler_respects_the_attachment_limit_of_a_node_group():
    async with simulated_cluster([{"name": "a", "csiDrivers": {DRIVER: 1}}]) as cluster:
        assert (await cluster.client.get(CSI_NODE, "simulated-a-1"))["spec"]["drivers"][0]["name"] == DRIVER
        for name in ("one", "two"):
            await bound_claim(cluster.client, name)
        await cluster.advance(1)
        assert [await start(cluster, name, name) for name in ("one", "two")] == ["Running", "Pending"]


def test_an_attachment_limit_is_a_number():
    with pytest.raises(BadConfiguration, match="must be the number of volumes"):
        shapes_of([{"csiDrivers": {DRIVER: "many"}}])

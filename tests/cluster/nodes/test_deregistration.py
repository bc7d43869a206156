"""Nodes of an earlier start that the cluster no longer has."""

from unittest.mock import AsyncMock, Mock

from kajitori.api.errors import NotFound
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import name_of
from kajitori.api.objects.machines import MACHINE_IP
from kajitori.client.interface import Disconnected, ObjectList
from kajitori.client.servers import IDENTITY, IDENTITY_LABEL, SELECTOR, SERVER
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.nodes.deregistration import RETRY, departed, forget_departed, forget_server
from tests.support.doubles import SkippingClock
from tools.harness.fakes.cluster import ControlPlane


def node(name: str, address: str, machine: str = "m1") -> dict[str, object]:
    addresses = [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}]
    status = {"addresses": addresses, "nodeInfo": {"machineID": machine}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}


def test_only_nodes_of_this_machine_count_as_departed() -> None:
    nodes = [
        node("node-1", "10.89.0.1"),
        node("node-2", "10.89.0.2"),
        node("node-3", "192.0.2.3"),
        node("simulated-2", "10.0.0.2"),
    ]
    assert departed(nodes, ClusterRecord(nodes=1), "m1") == ["node-2"]
    assert departed(nodes, ClusterRecord(nodes=2), "m1") == []


def test_dual_stack_node_is_detected_as_departed() -> None:
    record = ClusterRecord(nodes=1, node_network="10.89.0.0/24,fd00:10:89::/64")
    gone = node("node-2", "10.89.0.2")
    assert departed([gone], record, "m1") == []
    gone["status"]["addresses"].append({"type": "InternalIP", "address": "fd00:10:89::2"})  # type: ignore[index]
    assert departed([gone], record, "m1") == ["node-2"]


def test_machines_that_share_a_store_leave_each_others_nodes_alone() -> None:
    nodes = [node("node-1", "10.89.0.1", "m1"), node("node-2", "10.89.0.2", "m2")]
    record = ClusterRecord(nodes=0, store="etcd://192.0.2.1:2379")
    assert departed(nodes, record, "m2") == ["node-2"]
    assert departed(nodes, record, "m3") == []
    assert departed([node("node-1", "10.89.0.1", "")], record, "") == []


def test_a_restored_cluster_forgets_nodes_of_the_machine_that_it_came_from() -> None:
    assert departed([node("node-2", "10.89.0.2", "old")], ClusterRecord(nodes=1), "new") == ["node-2"]


async def test_departed_node_is_deleted_with_its_pods() -> None:
    async with ControlPlane() as plane:
        client = plane.client
        for name, address in (("node-1", "10.89.0.1"), ("node-2", "10.89.0.2")):
            await plane.add(node(name, address))
            pod = {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": f"on-{name}", "namespace": "default"},
                "spec": {
                    "nodeName": name,
                    "automountServiceAccountToken": False,
                    "containers": [{"name": "main", "image": "app:1"}],
                },
            }
            await client.create(POD, pod)
        await forget_departed(client, ClusterRecord(nodes=1), plane.clock, "m1")
        assert [found["metadata"]["name"] for found in (await client.list(NODE)).items] == ["node-1"]
        assert [found["metadata"]["name"] for found in (await client.list(POD)).items] == ["on-node-1"]


async def test_lease_of_a_lost_server_is_removed() -> None:
    def lease(name: str, address: str) -> dict[str, object]:
        metadata = {"name": name, "namespace": "kube-system", "annotations": {SERVER: address}}
        return {"metadata": {**metadata, "labels": {IDENTITY_LABEL: IDENTITY}}, "spec": {"holderIdentity": name}}

    async with ControlPlane() as plane:
        for name, address in (("apiserver-a", "192.0.2.1:6443"), ("apiserver-b", "192.0.2.11:6443")):
            await plane.client.create(LEASE, lease(name, address))
        lost = {"metadata": {"name": "a", "annotations": {MACHINE_IP: "192.0.2.1"}}}
        await forget_server(plane.client, lost)
        left = (await plane.client.list(LEASE, "kube-system", label_selector=SELECTOR)).items
        assert "apiserver-a" not in map(name_of, left)
        assert "apiserver-b" in map(name_of, left)


async def test_departed_nodes_are_removed_after_an_outage_also_if_another_process_is_faster() -> None:
    pod = {"metadata": {"name": "web", "namespace": "a", "uid": "1"}}
    lists = [Disconnected(), Disconnected(), ObjectList([node("node-2", "10.89.0.2")], "1"), ObjectList([pod], "1")]
    client, clock = (
        Mock(list=AsyncMock(side_effect=lists), delete=AsyncMock(side_effect=NotFound("gone"))),
        SkippingClock(),
    )
    await forget_departed(client, ClusterRecord(nodes=1), clock, "m1")
    assert [call.args[:2] for call in client.delete.mock_calls] == [(NODE, "node-2"), (POD, "web")]
    assert clock.slept_s == RETRY.delay_s(1) + RETRY.delay_s(2)

"""Nodes that others create with kwok's annotation."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import condition_is, labels_of, name_of
from kajitori.api.objects.machines import ADOPT, FAKE, MACHINE_IP, SIMULATED
from kajitori.api.objects.pods import is_ready
from kajitori.api.times import parse_timestamp
from kajitori.apiserver.authn.pki_files import ensure
from kajitori.client.cache import Cache
from kajitori.cluster.certificates.ca_followers import WANTED, Followers
from kajitori.sim.node import LEASE_NAMESPACE
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from kajitori.testing.simulated import simulated_cluster
from tools.harness.fakes.cluster import ControlPlane

POD_FOR_LARGE_NODE = """
apiVersion: v1
kind: Pod
metadata: {name: large}
spec: {containers: [{name: main, image: i, resources: {requests: {cpu: "16"}}}]}
"""


def node(name, annotations=None, **status):
    return {"metadata": {"name": name, "annotations": {ADOPT: FAKE} | (annotations or {})}, "status": status}


def address_of(found):
    return found["status"]["addresses"][0]["address"]


@asynccontextmanager
async def simulator(plane, **config):
    cache = Cache(plane.client, plane.virtual)
    nodes = SimulatedNodes(SimConfig(**config), plane.client, cache, plane.virtual)
    tasks = [asyncio.ensure_future(each.run()) for each in (cache, nodes)]
    try:
        await plane.virtual.advance(1)
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def test_a_pending_pod_runs_on_a_new_node_and_goes_with_it():
    async with simulated_cluster(nodes=1) as cluster:
        await cluster.apply(POD_FOR_LARGE_NODE)
        of_template = [{"type": "ExternalIP", "address": "192.0.2.1"}]
        capacity = {"cpu": "32", "memory": "1Gi", "pods": "10"}
        await cluster.client.create(NODE, node("new", capacity=capacity, addresses=of_template))
        await cluster.advance(minutes=2)
        found, pod = await cluster.client.get(NODE, "new"), await cluster.client.get(POD, "large", "default")
        assert condition_is(found, "Ready") and SIMULATED in labels_of(found)
        assert found["status"]["allocatable"] == capacity
        assert [each["address"] for each in found["status"]["addresses"]] == ["239.254.0.2", "new"]
        assert is_ready(pod) and pod["status"]["hostIP"] == "239.254.0.2"

        await cluster.client.delete(NODE, "new")
        await cluster.advance(60)
        assert (await cluster.client.list(POD)).items == []
        assert list(map(name_of, (await cluster.client.list(LEASE, LEASE_NAMESPACE)).items)) == ["simulated-1"]


@pytest.mark.parametrize(
    ("adopts", "annotations"), [(False, {}), (True, {ADOPT: "real"}), (True, {MACHINE_IP: "192.0.2.1"})]
)
async def test_other_nodes_are_left_alone(adopts, annotations):
    async with ControlPlane() as plane, simulator(plane, nodes=0, adopts=adopts):
        created = await plane.client.create(NODE, node("other", annotations))
        await plane.virtual.advance(30)
        assert await plane.client.get(NODE, "other") == created


async def test_nodes_keep_their_addresses_and_leases_across_a_restart_until_they_are_released():
    async with ControlPlane() as plane:
        async with simulator(plane, nodes=0):
            for number in reversed(range(40)):
                await plane.client.create(NODE, node(f"simulated-{number}"))
            await plane.virtual.advance(1)
        before = list(map(address_of, (await plane.client.list(NODE)).items))
        async with simulator(plane, nodes=0):
            await plane.client.patch(NODE, "simulated-7", {"metadata": {"annotations": {ADOPT: None}}})
            await plane.virtual.advance(30)
        assert list(map(address_of, (await plane.client.list(NODE)).items)) == before
        assert len(set(before)) == 40
        leases, since_s = (await plane.client.list(LEASE)).items, plane.virtual.now() - 11
        late = [name_of(each) for each in leases if parse_timestamp(each["spec"]["renewTime"]) < since_s]
        assert late == ["simulated-7"]


async def test_a_ca_rotation_does_not_wait_for_an_adopted_node(tmp_path):
    async with ControlPlane() as plane, simulator(plane, nodes=0):
        await plane.client.create(NODE, node("new"))
        await plane.virtual.advance(1)
        ensure(tmp_path, ["127.0.0.1"], plane.virtual.now())
        await Followers(plane.client, plane.virtual, (), pytest.fail).follow(tmp_path)
        assert WANTED not in (await plane.client.get(NODE, "new"))["metadata"]["annotations"]

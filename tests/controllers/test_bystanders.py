"""The objects of one namespace do not keep a controller from the others."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from kajitori.api.kinds.apps import REPLICA_SET
from kajitori.api.kinds.core import EVENT, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.meta import namespace_of
from kajitori.controllers.replicaset import ReplicaSetController
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.controllers.volumes.claims import ClaimBinder
from kajitori.kit import activity
from kajitori.sim.virtual_cluster import cancel_all
from tests.support.apiserver.silent_admission import SilentIn
from tools.harness.fakes.cluster import ControlPlane


@asynccontextmanager
async def replica_sets_in(*namespaces, silent=""):
    async with ControlPlane() as plane:
        for number, namespace in enumerate(namespaces):
            labels = {"app": f"a{number}"}
            template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
            spec = {"selector": {"matchLabels": labels}, "template": template}
            await plane.client.create(REPLICA_SET, {"metadata": {"name": f"a{number}"}, "spec": spec}, namespace)
        SilentIn(plane, silent)
        settings = Settings(workers={ReplicaSetController.name: 4})
        manager = ControllerManager(plane.client, plane.clock, [ReplicaSetController], settings=settings)
        running = asyncio.create_task(manager.run())
        await plane.virtual.advance(1)
        yield plane
        await cancel_all([running])


async def served(plane):
    return sorted(map(namespace_of, (await plane.client.list(POD)).items))


async def test_a_silent_webhook_does_not_take_all_workers():
    async with replica_sets_in(*"a" * 10, "b", silent="a") as plane:
        assert await served(plane) == ["b"]


async def test_an_object_that_stalled_the_process_is_set_aside(monkeypatch):
    monkeypatch.setitem(activity.SUSPECTS, "replicaset-controller a/a0", 1_800_000_600.0)
    async with replica_sets_in("a", "b") as plane:
        await plane.virtual.advance(590)
        assert await served(plane) == ["b"]
        (event,) = (await plane.client.list(EVENT, "a")).items
        assert (event["reason"], event["involvedObject"]["kind"]) == ("SetAside", "ReplicaSet")
        await plane.virtual.advance(10)
        assert await served(plane) == ["a", "b"]


@pytest.mark.parametrize("delay_s", [0, 1], ids=["volumes first", "claims first"])
async def test_a_silent_webhook_for_claims_does_not_delay_the_binding_of_others(delay_s):
    size, modes = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"]}
    async with ControlPlane() as plane:
        for number, namespace in enumerate("a" * 10 + "bb"):
            claim = {"metadata": {"name": f"c{number}"}, "spec": {**modes, "resources": {"requests": size}}}
            await plane.client.create(PERSISTENT_VOLUME_CLAIM, claim, namespace)
        SilentIn(plane, "a")
        running = asyncio.create_task(ControllerManager(plane.client, plane.clock, [ClaimBinder]).run())
        if delay_s:
            await plane.virtual.advance(delay_s)
        for number in range(20):
            spec = {**modes, "capacity": size, "hostPath": {"path": f"/v{number}"}}
            await plane.client.create(PERSISTENT_VOLUME, {"metadata": {"name": f"v{number}"}, "spec": spec})
        await plane.virtual.advance(1)
        claims = (await plane.client.list(PERSISTENT_VOLUME_CLAIM)).items
        volumes = (await plane.client.list(PERSISTENT_VOLUME)).items
        await cancel_all([running])
    assert [namespace_of(each) for each in claims if each["status"]["phase"] == "Bound"] == ["b", "b"]
    holders = [each["spec"]["claimRef"]["name"] for each in volumes if "claimRef" in each["spec"]]
    assert len(holders) == len(set(holders))

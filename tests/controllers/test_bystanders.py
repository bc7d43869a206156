"""The objects of one namespace do not keep a controller from the others."""

import asyncio
from contextlib import asynccontextmanager

from kajitori.api.kinds.apps import REPLICA_SET
from kajitori.api.kinds.core import EVENT, POD
from kajitori.api.meta import namespace_of
from kajitori.controllers.replicaset import ReplicaSetController
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.kit import activity
from kajitori.sim.virtual_cluster import cancel_all
from kajitori.testing.cluster import ControlPlane
from tests.support.apiserver.silent_admission import SilentIn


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

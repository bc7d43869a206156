"""When the response to a creation gets lost, the controller looks for the object before it plans the next one."""

from itertools import count
from typing import Any

import pytest

from kajitori.api.kinds.apps import REPLICA_SET
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import POD
from kajitori.client.interface import Disconnected
from kajitori.controllers.job.controller import JobController
from kajitori.controllers.replicaset import ReplicaSetController


def workload(**spec: Any) -> dict[str, Any]:
    pod = {"containers": [{"name": "c", "image": "i"}], "restartPolicy": "Never"}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template, **spec}
    return {"metadata": {"name": "web", "namespace": "default"}, "spec": spec}


@pytest.mark.parametrize("late_s", [3, 60])
async def test_lost_create_response_does_not_duplicate_a_pod(loops: Any, late_s: float) -> None:
    create, lost = loops.api.create, []

    async def hangs_up(resource: Any, obj: Any, namespace: Any = None, **more: Any) -> Any:
        made = await create(resource, obj, namespace, **more)
        if resource is POD and not lost:
            lost.append(made)
            raise Disconnected("hung up")
        return made

    async with loops.started([ReplicaSetController]):
        loops.api.create = hangs_up
        loops.api.hold(POD)
        loops.api.put(REPLICA_SET, workload(replicas=2))
        await loops.settle(late_s)
        assert len(loops.api.all(POD)) == 1
        loops.api.release(POD)
        await loops.settle(5)
        assert len(loops.api.all(POD)) == 2
        assert not any(call[:2] == ("delete", "pods") for call in loops.api.calls)


@pytest.mark.parametrize("outage_s", [0, 12, 45])
@pytest.mark.parametrize(
    ("controller", "kind", "spec"),
    [
        (ReplicaSetController, REPLICA_SET, {"replicas": 70}),
        (JobController, JOB, {"completionMode": "Indexed", "completions": 70, "parallelism": 70, "backoffLimit": 6}),
    ],
    ids=["equal labels", "a label per pod"],
)
async def test_creations_that_fail_together_share_their_lists(
    loops: Any, controller: Any, kind: Any, spec: Any, outage_s: float
) -> None:
    create, list_objects, numbers, listed = loops.api.create, loops.api.list, count(1), []
    back_at_s = 0.0

    async def crashes(resource: Any, obj: Any, namespace: Any = None, **more: Any) -> Any:
        nonlocal back_at_s
        is_lost = resource is POD and 32 <= next(numbers) < 64  # the sixth batch
        if is_lost:
            loops.api.hold(POD)
            back_at_s = loops.clock.monotonic() + outage_s
        made = await create(resource, obj, namespace, **more)
        if is_lost:
            raise Disconnected("hung up")
        return made

    async def lists(resource: Any, namespace: Any = None, **more: Any) -> Any:
        if loops.clock.monotonic() < back_at_s:
            raise Disconnected("cannot connect")
        found = await list_objects(resource, namespace, **more)
        listed.append(len(found.items))
        return found

    async with loops.started([controller]):
        await loops.settle()
        loops.api.create, loops.api.list = crashes, lists
        loops.api.put(kind, workload(**spec))
        await loops.settle(70)
        assert len(loops.api.all(POD)) == 63
        loops.api.release(POD)
        await loops.settle(30)
        assert len(listed) <= 2 and listed[-1] == 63
        assert [call[:2] for call in loops.api.calls].count(("create", "pods")) == 70

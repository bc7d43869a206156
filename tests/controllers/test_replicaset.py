from collections import Counter
from typing import Any

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.apps import REPLICA_SET
from kajitori.api.kinds.core import EVENT, POD, REPLICATION_CONTROLLER
from kajitori.api.times import timestamp
from kajitori.client.events import SENT_AT_ONCE
from kajitori.controllers.replicaset import (
    Replicas,
    ReplicaSetController,
    ReplicationControllerController,
    next_status,
    plan,
)
from tests.support.controllers.summaries import summarize

NOW_S = 1_800_000_000.0


def make_set(replicas: int = 3, **spec: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}},
            **spec,
        },
    }


def make_pod(name: str, **fields: Any) -> dict[str, Any]:
    status: dict[str, Any] = {"phase": fields.get("phase", "Running"), "conditions": []}
    if fields.get("ready", True):
        status["conditions"].append(
            {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(fields.get("since", NOW_S - 1000))}
        )
    if "restarts" in fields:
        status["containerStatuses"] = [{"restartCount": fields["restarts"]}]
    meta: dict[str, Any] = {
        "name": name,
        "uid": name,
        "namespace": "default",
        "labels": fields.get("labels", {"app": "web"}),
        "creationTimestamp": timestamp(fields.get("created", NOW_S - 1000)),
    }
    if "cost" in fields:
        meta["annotations"] = {"controller.kubernetes.io/pod-deletion-cost": str(fields["cost"])}
    return {"metadata": meta, "spec": {"nodeName": fields.get("node", "n1")}, "status": status}


@pytest.mark.parametrize(
    ("first", "then"),
    [
        (make_pod("a", node=""), make_pod("b")),
        (make_pod("a", phase="Pending"), make_pod("b")),
        (make_pod("a", ready=False), make_pod("b")),
        (make_pod("a", cost=-1), make_pod("b")),
        (make_pod("a", since=NOW_S - 2), make_pod("b", since=NOW_S - 5000)),
        (make_pod("a", restarts=4), make_pod("b", restarts=1)),
        (make_pod("a", created=NOW_S - 10), make_pod("b", created=NOW_S - 9000)),
        (make_pod("a", created=NOW_S - 1030), make_pod("b", created=NOW_S - 1100)),
    ],
    ids=["unassigned", "pending", "not ready", "cheap", "young", "restarted", "new", "equal in log scale: by uid"],
)
def test_deletion_order(first: dict[str, Any], then: dict[str, Any]) -> None:
    assert plan_for(1, [then, first], application=[]).delete == [first]


def plan_for(replicas, pods, application):
    owner = make_set(replicas)
    return plan(owner, summarize(Replicas(owner), pods), [summarize(Replicas(owner), application)], NOW_S)


def test_deletion_prefers_the_node_with_more_pods_of_the_application() -> None:
    alone, together, other = make_pod("a", node="n1"), make_pod("b", node="n2"), make_pod("other", node="n2")
    assert plan_for(1, [alone, together], [alone, together, other]).delete == [together]
    other["metadata"]["deletionTimestamp"] = timestamp(NOW_S)
    assert plan_for(1, [alone, together], [alone, together, other]).delete == [alone]


def test_plan_creates_missing_pods_and_deletes_excess_ones() -> None:
    pods = [make_pod("a"), make_pod("b", ready=False), make_pod("c")]
    assert plan_for(5, pods, pods).create == 2
    assert plan_for(2, pods, pods).delete == [pods[1]]
    assert plan_for(3, pods, pods) == plan_for(3, pods, [])


def test_one_round_creates_no_more_than_the_burst() -> None:
    assert plan_for(2000, [], []).create == 500


def test_status_counts_ready_available_and_fully_labelled() -> None:
    owner = make_set(minReadySeconds=60)
    owner["metadata"]["generation"] = 7
    owner["spec"]["template"]["metadata"]["labels"]["tier"] = "front"
    pods = [
        make_pod("a", labels={"app": "web", "tier": "front"}),
        make_pod("b", since=NOW_S - 10),
        make_pod("c", ready=False),
        make_pod("d"),
    ]
    pods[-1]["metadata"]["deletionTimestamp"] = timestamp(NOW_S)
    assert next_status(owner, summarize(Replicas(owner), pods, NOW_S), None, NOW_S, with_terminating=True) == {
        "replicas": 3,
        "fullyLabeledReplicas": 1,
        "readyReplicas": 2,
        "availableReplicas": 1,
        "terminatingReplicas": 1,
        "observedGeneration": 7,
    }


async def test_pods_are_created_counted_and_scaled_down(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(3))
        await loops.settle()
        assert len(loops.api.all(POD)) == 3
        assert all(p["metadata"]["ownerReferences"][0]["kind"] == "ReplicaSet" for p in loops.api.all(POD))
        await loops.run_pods()
        status = loops.api.one(REPLICA_SET, "web")["status"]
        assert (status["replicas"], status["readyReplicas"], status["observedGeneration"]) == (3, 3, 1)
        loops.api.edit(REPLICA_SET, "web", lambda rs: rs["spec"].update(replicas=1))
        await loops.settle()
        assert sum("deletionTimestamp" not in p["metadata"] for p in loops.api.all(POD)) == 1
        assert loops.api.one(REPLICA_SET, "web")["status"]["terminatingReplicas"] == 2
        await loops.run_pods()
        assert loops.api.one(REPLICA_SET, "web")["status"]["terminatingReplicas"] == 0

    assert sum(e.startswith("SuccessfulCreate: Created pod: web-") for e in loops.api.events()) == 3
    assert sum(e.startswith("SuccessfulDelete: Deleted pod: web-") for e in loops.api.events()) == 2


async def test_nothing_is_written_or_timed_when_all_is_well(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(2))
        await loops.settle()
        await loops.run_pods()
        calls = len(loops.api.calls)
        await loops.settle(3600)
        assert len(loops.api.calls) == calls


async def test_a_failed_pod_is_replaced(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(1))
        await loops.settle()
        loops.finish(loops.api.all(POD)[0]["metadata"]["name"], "Failed", 1)
        await loops.settle()
        assert len(loops.api.all(POD)) == 2


async def test_matching_orphans_are_adopted_and_relabelled_pods_released(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(POD, make_pod("orphan"))
        loops.api.put(REPLICA_SET, make_set(1))
        await loops.settle()
        (pod,) = loops.api.all(POD)
        assert pod["metadata"]["ownerReferences"][0]["name"] == "web"
        loops.api.edit(POD, "orphan", lambda p: p["metadata"].update(labels={"app": "debug"}))
        await loops.settle()
        assert "ownerReferences" not in loops.api.one(POD, "orphan")["metadata"]
        assert len(loops.api.all(POD)) == 2


async def test_a_new_orphan_beyond_the_wanted_number_is_adopted_then_deleted(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(1))
        await loops.settle()
        await loops.run_pods()
        loops.api.put(POD, make_pod("orphan", phase="Pending", ready=False, node=""))
        await loops.settle()
        assert [p["metadata"]["name"] for p in loops.api.all(POD) if p["metadata"]["name"] == "orphan"] == []


async def test_an_orphan_is_adopted_by_a_later_owner_and_after_a_change_of_its_selector(loops: Any) -> None:
    """An owner without replicas deletes what it adopts."""

    def relabel(owner: dict[str, Any]) -> None:
        owner["spec"]["selector"] = owner["spec"]["template"]["metadata"]["labels"] = {"app": "next"}

    async def is_adopted(name: str, app: str) -> bool:
        pod = make_pod(name, node="")
        pod["metadata"]["labels"] = {"app": app}
        loops.api.put(POD, pod)
        await loops.settle()
        return name not in [each["metadata"]["name"] for each in loops.api.all(POD)]

    async with loops.started([ReplicationControllerController]):
        assert not await is_adopted("bystander", "other")
        loops.api.put(REPLICATION_CONTROLLER, make_set(0, selector={"app": "web"}))
        await loops.settle()
        assert await is_adopted("first", "web")
        loops.api.edit(REPLICATION_CONTROLLER, "web", relabel)
        await loops.settle()
        assert await is_adopted("second", "next")
        assert not await is_adopted("third", "web")


async def test_quota_rejection_is_tried_once_per_sync_and_shown_as_a_condition(loops: Any) -> None:
    def reject(verb: str, resource: Any, obj: Any) -> None:
        if verb == "create" and resource.plural == "pods":
            raise Forbidden("exceeded quota: compute")

    async with loops.started([ReplicaSetController]):
        loops.api.reject = reject
        loops.api.put(REPLICA_SET, make_set(50))
        await loops.clock.settle()
        # The set's own new condition wakes it once more.
        assert sum(c[:2] == ("create", "pods") for c in loops.api.calls) <= 2
        (condition,) = loops.api.one(REPLICA_SET, "web")["status"]["conditions"]
        assert (condition["type"], condition["reason"]) == ("ReplicaFailure", "FailedCreate")
        loops.api.reject = lambda *_: None
        await loops.settle(120)
        assert "conditions" not in loops.api.one(REPLICA_SET, "web")["status"]
        assert len(loops.api.all(POD)) == 50

    assert any(e.startswith("FailedCreate: Error creating: exceeded quota") for e in loops.api.events())


async def test_a_terminating_namespace_is_not_tried_again(loops: Any) -> None:
    def reject(verb: str, resource: Any, obj: Any) -> None:
        if verb == "create" and resource.plural == "pods":
            raise Forbidden("it is being terminated", {"causes": [{"reason": "NamespaceTerminating"}]})

    async with loops.started([ReplicaSetController]):
        loops.api.reject = reject
        loops.api.put(REPLICA_SET, make_set(1))
        await loops.settle(600)
        assert sum(c[:2] == ("create", "pods") for c in loops.api.calls) <= 2


async def test_availability_is_seen_when_min_ready_seconds_have_passed(loops: Any) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(1, minReadySeconds=30))
        await loops.settle()
        await loops.run_pods()
        assert "availableReplicas" not in loops.api.one(REPLICA_SET, "web")["status"]
        await loops.settle(31)
        assert loops.api.one(REPLICA_SET, "web")["status"]["availableReplicas"] == 1


async def test_a_replication_controller_selects_by_a_plain_map(loops: Any) -> None:
    async with loops.started([ReplicationControllerController]):
        loops.api.put(REPLICATION_CONTROLLER, make_set(2, selector={"app": "web"}))
        await loops.settle()
        assert len(loops.api.all(POD)) == 2
        assert loops.api.one(REPLICATION_CONTROLLER, "web")["status"]["replicas"] == 2


async def test_events_do_not_hold_up_pods(loops: Any) -> None:
    """While pods are being created, at most one batch of events is on its way."""
    create = loops.api.create
    under_way = {POD: 0, EVENT: 0}
    events_beside_pods = 0

    async def slowly(resource: Any, obj: Any, namespace: Any = None, **more: Any) -> Any:
        nonlocal events_beside_pods
        under_way[resource] += 1
        if under_way[POD]:
            events_beside_pods = max(events_beside_pods, under_way[EVENT])
        await loops.clock.sleep(1.0 if resource is POD else 0.1)
        under_way[resource] -= 1
        return await create(resource, obj, namespace, **more)

    async with loops.started([ReplicaSetController]):
        loops.api.create = slowly
        loops.api.put(REPLICA_SET, make_set(15))
        await loops.clock.advance(30)
        assert len(loops.api.all(POD)) == 15
        assert len(loops.api.all(EVENT)) == 10  # the last six differ in their words only and are counted together
        assert 0 < events_beside_pods <= SENT_AT_ONCE


async def test_a_slow_server_gets_fewer_statuses_and_the_last_one_at_once(loops: Any) -> None:
    update, written = loops.api.update, []

    async def slowly(resource: Any, obj: Any, **more: Any) -> Any:
        await loops.clock.sleep(0.05)
        written.append(obj["status"].get("readyReplicas", 0))
        return await update(resource, obj, **more)

    async def set_ready(pod: Any, ready: bool = True) -> None:
        loops.api.edit(POD, pod["metadata"]["name"], lambda p: p.update(loops.running(p, ready)))
        await loops.clock.advance(0.07)

    async with loops.started([ReplicaSetController]):
        loops.api.update = slowly
        loops.api.put(REPLICA_SET, make_set(20))
        await loops.settle()
        *others, last = loops.api.all(POD)
        for pod in others:
            await set_ready(pod)
        await loops.settle()
        assert written == [0, 5, 10, 15, 19]
        await set_ready(others[0], ready=False)
        assert written[-1] == 18
        await set_ready(others[0])
        await set_ready(last)
        assert written[-2:] == [18, 20]


@pytest.mark.parametrize("late_s", [5, 25, 280])
async def test_a_late_watch_neither_slows_nor_repeats_creations(loops: Any, late_s: float) -> None:
    async with loops.started([ReplicaSetController]):
        loops.api.hold(POD)
        loops.api.put(REPLICA_SET, make_set(10))
        await loops.settle(late_s)
        assert len(loops.api.all(POD)) == 10
        loops.api.release(POD)
        await loops.settle()
        assert [call[:2] for call in loops.api.calls].count(("create", "pods")) == 10
        assert loops.api.one(REPLICA_SET, "web")["status"]["replicas"] == 10


async def test_large_set_is_scaled_down_in_batches(loops: Any) -> None:
    began_s = []
    delete = loops.api.delete

    async def slowly(resource: Any, name: str, namespace: str, **options: Any) -> Any:
        began_s.append(loops.clock.monotonic())
        await loops.clock.sleep(1)
        return await delete(resource, name, namespace, **options)

    async with loops.started([ReplicaSetController]):
        loops.api.put(REPLICA_SET, make_set(200))
        await loops.settle()
        loops.api.delete = slowly
        await loops.api.patch(REPLICA_SET, "web", {"spec": {"replicas": 0}}, "default")
        await loops.settle(5)
        assert list(Counter(began_s).values()) == [128, 72] and not loops.api.all(POD)

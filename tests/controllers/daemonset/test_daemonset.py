from typing import Any

import orjson
import pytest

from kajitori.api.kinds.apps import CONTROLLER_REVISION, DAEMON_SET
from kajitori.api.kinds.core import NODE, POD
from kajitori.controllers.daemonset.controller import DaemonSetController
from kajitori.controllers.daemonset.placement import fit, make_pod, node_of
from kajitori.controllers.daemonset.plan import next_status, plan
from tests.support.controllers.summaries import summarize_daemons


def make_set(**spec: Any) -> dict[str, Any]:
    pod_spec = {"containers": [{"name": "c", "image": "v1"}], **spec.pop("pod", {})}
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": "default", "uid": "d1"},
        "spec": {
            "selector": {"matchLabels": {"app": "agent"}},
            "template": {"metadata": {"labels": {"app": "agent"}}, "spec": pod_spec},
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0}},
            **spec,
        },
    }


def make_node(name: str, *taints: tuple[str, str], **labels: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": labels},
        "spec": {"taints": [{"key": k, "effect": e} for k, e in taints]},
    }


def pod(name: str, node: str, digest: str = "new", ready: bool = True, phase: str = "Running") -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": {"controller-revision-hash": digest}, "creationTimestamp": name},
        "spec": {"nodeName": node},
        "status": {"phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}]},
    }


@pytest.mark.parametrize(
    ("template", "node", "expected"),
    [
        ({}, make_node("n"), (True, True)),
        ({"nodeSelector": {"disk": "ssd"}}, make_node("n", disk="hdd"), (False, False)),
        ({"nodeSelector": {"disk": "ssd"}}, make_node("n", disk="ssd"), (True, True)),
        ({}, make_node("n", ("dedicated", "NoSchedule")), (False, True)),
        ({}, make_node("n", ("dedicated", "NoExecute")), (False, False)),
        ({}, make_node("n", ("dedicated", "PreferNoSchedule")), (True, True)),
        ({"tolerations": [{"operator": "Exists"}]}, make_node("n", ("dedicated", "NoExecute")), (True, True)),
        ({}, make_node("n", ("node.kubernetes.io/unreachable", "NoExecute")), (True, True)),
        ({}, make_node("n", ("node.kubernetes.io/unschedulable", "NoSchedule")), (True, True)),
        ({}, make_node("n", ("node.kubernetes.io/network-unavailable", "NoSchedule")), (False, True)),
        ({"hostNetwork": True}, make_node("n", ("node.kubernetes.io/network-unavailable", "NoSchedule")), (True, True)),
    ],
)
def test_nodes_where_a_daemon_pod_may_start_or_keep_running(
    template: dict[str, Any], node: dict[str, Any], expected: tuple[bool, bool]
) -> None:
    assert fit(make_set(pod=template)["spec"]["template"], node) == expected


def test_a_pod_is_tied_to_its_node_by_name() -> None:
    made = make_pod(make_set(), "n7", {})
    assert node_of(made) == "n7"
    assert {"key": "node.kubernetes.io/not-ready", "operator": "Exists", "effect": "NoExecute"} in made["spec"][
        "tolerations"
    ]


NODES = [make_node(f"n{i}") for i in range(3)]


def plan_for(daemonset, nodes, pods, resting=()):
    return plan(daemonset, summarize_daemons(daemonset, nodes, pods, "new"), 0.0, resting)


def decide(daemonset: dict[str, Any], *pods: dict[str, Any]) -> tuple[list[str], list[str]]:
    todo = plan_for(daemonset, NODES, pods)
    return todo.create, [p["metadata"]["name"] for p in todo.delete]


def test_missing_pods_are_created_and_duplicates_deleted() -> None:
    assert decide(make_set(), pod("a", "n0"), pod("b", "n0")) == (["n1", "n2"], ["b"])


def test_an_ended_pod_is_deleted_before_it_is_replaced() -> None:
    pods = [pod("a", "n0", phase="Failed"), pod("b", "n1"), pod("c", "n2")]
    assert decide(make_set(), *pods) == ([], ["a"])


def test_deletions_beyond_the_burst_limit_wait_for_the_next_sync() -> None:
    nodes = [make_node(f"n{i}") for i in range(300)]
    todo = plan_for(make_set(), nodes, [pod(f"p{i}", f"n{i}", phase="Failed") for i in range(300)])
    assert len(todo.delete) == 250 and todo.ended == todo.delete


def test_update_respects_max_unavailable_and_replaces_unready_pods_first() -> None:
    assert decide(make_set(), pod("a", "n0", "old"), pod("b", "n1", "old"), pod("c", "n2", "old")) == ([], ["a"])
    broken = [pod("a", "n0", "old"), pod("b", "n1", "old", ready=False), pod("c", "n2", "old")]
    assert decide(make_set(), *broken) == ([], ["b"])
    waiting = [pod("a", "n0", ready=False), pod("b", "n1", "old"), pod("c", "n2", "old")]
    assert decide(make_set(), *waiting) == ([], [])


def test_surge_creates_the_new_pod_and_deletes_the_old_when_it_is_ready() -> None:
    surging = make_set(updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}})
    old = [pod("a", "n0", "old"), pod("b", "n1", "old"), pod("c", "n2", "old")]
    assert decide(surging, *old) == (["n0"], [])
    assert decide(surging, *old, pod("d", "n0", ready=False)) == ([], [])
    assert decide(surging, *old, pod("d", "n0")) == ([], ["a"])


SURGING = make_set(updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}})


def leaving(made: dict[str, Any]) -> dict[str, Any]:
    made["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    return made


def test_terminating_pod_is_replaced_when_finished_or_if_surge_allows() -> None:
    others = [pod("b", "n1"), pod("c", "n2")]
    assert decide(make_set(), leaving(pod("a", "n0")), *others) == ([], [])
    # A finalizer keeps the ended pod, which must not keep the node from getting its next one.
    assert decide(make_set(), leaving(pod("a", "n0", phase="Failed")), *others) == (["n0"], [])
    assert decide(SURGING, leaving(pod("a", "n0")), *others) == (["n0"], [])


def test_surge_deletes_an_unready_old_pod() -> None:
    old = [pod("a", "n0", "old", ready=False), pod("b", "n1", "old"), pod("c", "n2", "old")]
    assert decide(SURGING, *old, pod("d", "n0", ready=False)) == ([], ["a"])


def test_update_removes_pods_from_ineligible_nodes() -> None:
    nodes = [make_node("n0", ("dedicated", "NoSchedule")), make_node("n1")]
    todo = plan_for(make_set(), nodes, [pod("a", "n0", "old"), pod("b", "n1")])
    assert ([p["metadata"]["name"] for p in todo.delete], todo.create) == (["a"], [])
    # With a surge, the old pod goes on serving until enough others do.
    old = [pod("a", "n0", "old"), pod("b", "n1", ready=False)]
    assert plan_for(SURGING, nodes, old).delete == []
    assert plan_for(SURGING, nodes, [old[0], pod("b", "n1")]).delete == [old[0]]


def test_node_in_backoff_keeps_its_failed_pod_until_the_template_changes() -> None:
    failed, others = pod("a", "n0", phase="Failed", ready=False), [pod("b", "n1"), pod("c", "n2")]
    assert plan_for(make_set(), NODES, [failed, *others], {"n0"}).delete == []
    old = [pod("a", "n0", "old", phase="Failed", ready=False), pod("b", "n1", "old"), pod("c", "n2", "old")]
    assert plan_for(make_set(), NODES, old, {"n0"}).delete == [old[0]]
    assert len(plan_for(make_set(), NODES, [failed, *old[1:]], {"n0"}).delete) == 0


def test_status_counts_the_older_of_two_pods_on_a_node() -> None:
    pods = [pod("a", "n0", "old"), pod("b", "n0", ready=False)]
    status = next_status(SURGING, summarize_daemons(SURGING, NODES[:1], pods, "new"), None)
    assert (status["numberReady"], status["numberAvailable"], status.get("updatedNumberScheduled")) == (1, 1, None)


def test_on_delete_leaves_old_pods_alone() -> None:
    assert decide(
        make_set(updateStrategy={"type": "OnDelete"}), *[pod(n, f"n{i}", "old") for i, n in enumerate("abc")]
    ) == ([], [])


async def test_daemons_follow_nodes_and_updates_roll(loops: Any) -> None:
    async with loops.started([DaemonSetController]):
        for name in ("n1", "n2"):
            loops.api.put(NODE, make_node(name))
        loops.api.put(DAEMON_SET, make_set())
        await loops.settle()
        await loops.run_pods()
        status = loops.api.one(DAEMON_SET, "agent")["status"]
        assert status == {
            "currentNumberScheduled": 2,
            "desiredNumberScheduled": 2,
            "numberAvailable": 2,
            "numberMisscheduled": 0,
            "numberReady": 2,
            "observedGeneration": 1,
            "updatedNumberScheduled": 2,
        }
        loops.api.put(NODE, make_node("n3"))
        await loops.settle()
        assert {node_of(p) for p in loops.api.all(POD)} == {"n1", "n2", "n3"}
        await loops.run_pods()
        loops.api.edit(DAEMON_SET, "agent", lambda d: d["spec"]["template"]["spec"]["containers"][0].update(image="v2"))
        await loops.settle()
        assert sum("deletionTimestamp" in p["metadata"] for p in loops.api.all(POD)) == 1
        for _ in range(8):
            await loops.run_pods()
        assert [p["spec"]["containers"][0]["image"] for p in loops.api.all(POD)] == ["v2"] * 3
        first, second = sorted(loops.api.all(CONTROLLER_REVISION), key=lambda r: r["revision"])
        assert (first["revision"], second["revision"]) == (1, 2)
        hashes = {p["metadata"]["labels"]["controller-revision-hash"] for p in loops.api.all(POD)}
        assert hashes == {second["metadata"]["labels"]["controller-revision-hash"]}
        for revision in (first, second):
            data = revision["data"]
            assert orjson.dumps(data) == orjson.dumps(data, option=orjson.OPT_SORT_KEYS)
        calls = len(loops.api.calls)
        await loops.settle(7200)
        assert len(loops.api.calls) == calls
        loops.api.edit(NODE, "n1", lambda n: n["spec"].update(taints=[{"key": "x", "effect": "NoExecute"}]))
        await loops.settle()
        await loops.run_pods()
        assert len(loops.api.all(POD)) == 2


async def test_failing_pod_is_recreated_with_backoff(loops: Any) -> None:
    async def fail_all() -> None:
        for p in loops.api.all(POD):
            if (p.get("status") or {}).get("phase") != "Failed" and "deletionTimestamp" not in p["metadata"]:
                loops.api.edit(POD, p["metadata"]["name"], lambda o: o["spec"].update(nodeName="n1"))
                loops.finish(p["metadata"]["name"], "Failed", 1)
        await loops.settle()
        for p in loops.api.all(POD):
            if "deletionTimestamp" in p["metadata"]:
                loops.api.remove(POD, p["metadata"]["name"])
        await loops.settle()

    async with loops.started([DaemonSetController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(DAEMON_SET, make_set())
        await loops.settle()
        for _ in range(30):
            await fail_all()
        created = sum(c[:2] == ("create", "pods") for c in loops.api.calls)
        assert 4 <= created <= 7

    assert loops.api.list_warnings() == {"FailedDaemonPod"}


async def test_a_failed_pod_does_not_hold_up_the_update(loops: Any) -> None:
    async with loops.started([DaemonSetController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(DAEMON_SET, make_set())
        await loops.settle()
        for _ in range(12):
            await loops.run_pods()
            for p in loops.api.all(POD):
                if p.get("status", {}).get("phase") == "Running":
                    loops.finish(p["metadata"]["name"], "Failed", 1)
            await loops.settle()
        (failed,) = loops.api.all(POD)
        assert failed["status"]["phase"] == "Failed" and "deletionTimestamp" not in failed["metadata"]
        loops.api.edit(DAEMON_SET, "agent", lambda d: d["spec"]["template"]["spec"]["containers"][0].update(image="v2"))
        await loops.settle()
        assert "deletionTimestamp" in loops.api.one(POD, failed["metadata"]["name"])["metadata"]
        assert [p["spec"]["containers"][0]["image"] for p in loops.api.all(POD)] == ["v1", "v2"]


async def test_equal_revisions_become_one_without_a_restart(loops: Any) -> None:
    """A set that adopts an earlier one's revisions may already have created its own."""
    async with loops.started([DaemonSetController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(DAEMON_SET, make_set())
        await loops.settle()
        await loops.run_pods()
        (pod_before,), (own,) = loops.api.all(POD), loops.api.all(CONTROLLER_REVISION)
        double = {**own, "metadata": {**own["metadata"], "name": "agent-earlier"}, "revision": 5}
        for field in ("ownerReferences", "uid", "resourceVersion"):
            double["metadata"].pop(field)
        double["metadata"]["labels"] = {"app": "agent", "controller-revision-hash": "earlier"}
        loops.api.put(CONTROLLER_REVISION, double)
        loops.api.edit(DAEMON_SET, "agent", lambda d: d["metadata"].update(annotations={"a": "b"}))
        await loops.settle()
        (revision,), (pod_after,) = loops.api.all(CONTROLLER_REVISION), loops.api.all(POD)
        assert pod_after["metadata"]["uid"] == pod_before["metadata"]["uid"]
        assert pod_after["metadata"]["labels"]["controller-revision-hash"] == "earlier"
        assert revision["metadata"]["name"] == "agent-earlier"

from typing import Any

import pytest

from kajitori.api.errors import Conflict
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import condition_of
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.client.interface import Disconnected
from kajitori.controllers.nodes.eviction import TaintEvictionController, pod_toleration_s
from kajitori.controllers.nodes.health import taints_for
from kajitori.controllers.nodes.ipam import NodeIpamController, Ranges
from kajitori.controllers.nodes.lifecycle import NodeLifecycleController
from kajitori.controllers.nodes.pod_gc import PodGarbageCollector
from kajitori.controllers.nodes.roles import NodeRoleController
from kajitori.controllers.nodes.ttl import ANNOTATION, NodeTtlController
from kajitori.controllers.settings import Settings

NOW_S = 1_800_000_000.0


def make_node(name: str = "n1", ready: str = "True", **spec: Any) -> dict[str, Any]:
    conditions = [{"type": "Ready", "status": ready, "lastHeartbeatTime": timestamp(NOW_S)}] if ready else []
    return {"metadata": {"name": name}, "spec": spec, "status": {"conditions": conditions}}


def make_pod(name: str = "p", node: str = "n1", **spec: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"nodeName": node, "containers": [], **spec},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }


def renew(loops: Any, name: str) -> None:
    lease = {"metadata": {"name": name, "namespace": "kube-node-lease"}, "spec": {"renewTime": str(loops.clock.now())}}
    loops.api.put(LEASE, lease)


def keys(taints: list[dict[str, Any]]) -> list[str]:
    return [f"{t['key'].rpartition('/')[2]}:{t['effect']}" for t in taints]


@pytest.mark.parametrize(
    ("node", "evicting", "expected"),
    [
        (make_node(), True, []),
        (make_node(ready="False"), True, ["not-ready:NoSchedule", "not-ready:NoExecute"]),
        (make_node(ready="Unknown"), True, ["unreachable:NoSchedule", "unreachable:NoExecute"]),
        (make_node(ready="Unknown"), False, ["unreachable:NoSchedule"]),
        (make_node(ready=""), True, []),
        (make_node(unschedulable=True), True, ["unschedulable:NoSchedule"]),
        (make_node(taints=[{"key": "mine", "effect": "NoExecute"}]), True, ["mine:NoExecute"]),
        (make_node(taints=[{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]), True, []),
    ],
)
def test_taints_follow_conditions(node: dict[str, Any], evicting: bool, expected: list[str]) -> None:
    assert keys(taints_for(node, evicting=evicting, now_s=NOW_S)) == expected


TAINT = {"key": "k", "effect": "NoExecute", "timeAdded": timestamp(NOW_S - 3600)}


@pytest.mark.parametrize(
    ("tolerations", "expected"),
    [
        ([], 0),
        ([{"operator": "Exists"}], None),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": 300}], 300),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": -5}], 0),
        ([{"key": "k", "operator": "Exists", "effect": "NoSchedule"}], 0),
        ([{"key": "other", "operator": "Exists"}], 0),
        ([{"operator": "Exists"}, {"key": "k", "operator": "Exists", "tolerationSeconds": 300}], None),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": 300}, {"operator": "Exists"}], 300),
    ],
)
def test_toleration_time_of_a_pod(tolerations: list[dict[str, Any]], expected: float | None) -> None:
    assert pod_toleration_s(make_pod(tolerations=tolerations), [TAINT]) == expected


async def test_toleration_seconds_count_from_the_pods_arrival_on_the_tainted_node(loops: Any) -> None:
    patient = [{"key": "k", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 30}]

    async with loops.started([TaintEvictionController]):
        loops.api.put(NODE, make_node("n1", taints=[TAINT]))
        await loops.settle(100)
        loops.api.put(POD, make_pod(tolerations=patient))
        await loops.settle(25)
        assert "deletionTimestamp" not in loops.api.one(POD, "p")["metadata"]
        await loops.settle(10)
        assert "deletionTimestamp" in loops.api.one(POD, "p")["metadata"]


async def test_another_taint_does_not_change_when_a_pod_is_evicted(loops: Any) -> None:
    tolerations = [
        {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds}
        for key, seconds in (("first", 60), ("second", 5))
    ]

    async with loops.started([TaintEvictionController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(POD, make_pod(tolerations=tolerations))
        await loops.settle()
        taints = [{"key": key, "effect": "NoExecute"} for key in ("first", "second")]
        loops.api.edit(NODE, "n1", lambda n: n["spec"].update(taints=taints[:1]))
        await loops.settle(10)
        loops.api.edit(NODE, "n1", lambda n: n["spec"].update(taints=taints))
        await loops.settle(40)
        assert "deletionTimestamp" not in loops.api.one(POD, "p")["metadata"]
        await loops.settle(15)
        assert "deletionTimestamp" in loops.api.one(POD, "p")["metadata"]


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_cancelled_eviction_is_reported(loops: Any, is_deleted: bool) -> None:
    patient = [{"key": "k", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 30}]

    async with loops.started([TaintEvictionController]):
        loops.api.put(NODE, make_node("n1", taints=[TAINT]))
        loops.api.put(POD, make_pod(tolerations=patient))
        await loops.settle(5)
        if is_deleted:
            loops.api.remove(POD, "p")
        else:
            loops.api.edit(NODE, "n1", lambda n: n["spec"].update(taints=[]))
        await loops.settle(60)

    assert loops.api.events() == ["TaintManagerEviction: Cancelling deletion of Pod default/p"]


@pytest.mark.parametrize("fails_first", [False, True])
async def test_an_owner_that_replaces_evicted_pods_on_their_node_is_slowed_down(loops: Any, fails_first: bool) -> None:
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "rs", "uid": "rs", "controller": True}
    tried = set[str]()

    def reject(verb: str, resource: Resource, obj: Any) -> None:
        if fails_first and resource is POD and obj is not None and obj["metadata"]["name"] not in tried:
            tried.add(obj["metadata"]["name"])
            raise Conflict("changed meanwhile")

    loops.api.reject = reject

    async with loops.started([TaintEvictionController]):
        loops.api.put(NODE, make_node("n1", taints=[TAINT]))
        made = 0
        for _ in range(600):
            if not loops.api.all(POD):
                made += 1
                pod = make_pod(f"p{made}")
                pod["metadata"]["ownerReferences"] = [owner]
                loops.api.put(POD, pod)
            await loops.settle(0.5)
            for pod in loops.api.all(POD):
                if "deletionTimestamp" in pod["metadata"]:
                    loops.api.remove(POD, pod["metadata"]["name"])
        assert 5 < made < 12


@pytest.mark.parametrize(
    ("cluster", "taken", "expected"),
    [
        ("10.244.0.0/16", [], "10.244.0.0/24"),
        ("10.244.0.0/16", ["10.244.0.0/24", "10.244.2.0/24"], "10.244.1.0/24"),
        ("10.244.0.0/16", ["10.244.0.0/23"], "10.244.2.0/24"),
        ("10.244.0.0/16", ["10.244.0.128/25", "10.0.0.0/24", "fd00::/64"], "10.244.1.0/24"),
        ("10.244.0.0/24", ["10.244.0.0/24"], None),
        ("10.244.0.0/16", ["10.0.0.0/8"], None),
    ],
)
def test_pod_cidrs_are_allocated_from_the_lowest_without_overlap(cluster: str, taken: list[str], expected: Any) -> None:
    ranges = Ranges(cluster, 24)
    for cidr in taken:
        ranges.take(cidr)
    assert ranges.free() == expected
    for cidr in taken:
        ranges.give_back(cidr)
    assert ranges.free() == f"{cluster.partition('/')[0]}/24"


async def test_waiting_node_gets_the_next_free_pod_cidr(loops: Any) -> None:
    async with loops.started([NodeIpamController], Settings(pod_cidrs=("10.244.0.0/24",))):
        for name in ("n1", "n2"):
            loops.api.put(NODE, make_node(name))
            await loops.settle()
        assert "podCIDR" not in loops.api.one(NODE, "n2")["spec"]
        loops.api.remove(NODE, "n1")
        await loops.settle()
        assert loops.api.one(NODE, "n2")["spec"]["podCIDR"] == "10.244.0.0/24"

    assert any(each.startswith("CIDRNotAvailable: Node n2") for each in loops.api.events())


async def test_node_gets_a_pod_cidr_of_each_family(loops: Any) -> None:
    both = Settings(pod_cidrs=("fd00:10:244::/56", "10.244.0.0/16"), node_prefix_lengths=(64, 24))
    async with loops.started([NodeIpamController], both):
        for name in ("n1", "n2"):
            loops.api.put(NODE, make_node(name))
            await loops.settle()
        second = ["fd00:10:244:1::/64", "10.244.1.0/24"]
        assert loops.api.one(NODE, "n2")["spec"] == {"podCIDR": second[0], "podCIDRs": second}


async def test_node_without_heartbeats_becomes_unknown_and_recovers(loops: Any) -> None:
    async with loops.started([NodeLifecycleController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(NODE, make_node("n2"))
        loops.api.put(POD, make_pod())
        for _ in range(10):
            renew(loops, "n1")
            renew(loops, "n2")
            await loops.settle(10)
        assert loops.api.one(NODE, "n1")["spec"] == {}
        for _ in range(6):
            renew(loops, "n2")
            await loops.settle(10)
        ready = condition_of(loops.api.one(NODE, "n1"), "Ready")
        assert ready is not None
        assert (ready["status"], ready["reason"], ready["message"]) == (
            "Unknown",
            "NodeStatusUnknown",
            "Kubelet stopped posting node status.",
        )
        assert keys(loops.api.one(NODE, "n1")["spec"]["taints"]) == ["unreachable:NoSchedule", "unreachable:NoExecute"]
        pod_ready = condition_of(loops.api.one(POD, "p"), "Ready")
        assert pod_ready is not None and pod_ready["status"] == "False"
        renew(loops, "n1")
        loops.api.edit(NODE, "n1", lambda n: n["status"].update(make_node()["status"]))
        await loops.settle()
        assert "taints" not in loops.api.one(NODE, "n1")["spec"]


async def test_api_server_outage_does_not_mark_nodes_unknown(loops: Any) -> None:
    def away(verb: str, resource: Any, obj: Any) -> None:
        raise Disconnected("no answer from 127.0.0.1:6443")

    async with loops.started([NodeLifecycleController]):
        loops.api.put(NODE, make_node("n1"))
        await loops.settle(5)
        loops.api.reject = away
        await loops.settle(70)
        loops.api.reject = lambda *_: None
        await loops.settle(9)
        renew(loops, "n1")
        await loops.settle(30)
        ready = condition_of(loops.api.one(NODE, "n1"), "Ready")
        assert ready is not None and ready["status"] == "True"


async def test_pods_are_evicted_from_a_lost_node_when_their_toleration_expires(loops: Any) -> None:
    patient = [
        {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    ]

    async with loops.started([NodeLifecycleController, TaintEvictionController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(NODE, make_node("n2"))
        loops.api.put(POD, make_pod("patient", tolerations=patient))
        loops.api.put(POD, make_pod("hasty"))
        loops.api.put(POD, make_pod("daemon", tolerations=[{"operator": "Exists"}]))
        loops.api.put(POD, make_pod("ended") | {"status": {"phase": "Succeeded"}})
        for _ in range(10):
            renew(loops, "n2")
            await loops.settle(10)
        assert "deletionTimestamp" in loops.api.one(POD, "hasty")["metadata"]
        assert "deletionTimestamp" in loops.api.one(POD, "ended")["metadata"]
        assert "deletionTimestamp" not in loops.api.one(POD, "patient")["metadata"]
        for _ in range(30):
            renew(loops, "n2")
            await loops.settle(10)
        patient_pod = loops.api.one(POD, "patient")
        assert "deletionTimestamp" in patient_pod["metadata"]
        target = condition_of(patient_pod, "DisruptionTarget")
        assert target is not None and target["reason"] == "DeletionByTaintManager"
        assert target["observedGeneration"] == patient_pod["metadata"]["generation"]
        assert "deletionTimestamp" not in loops.api.one(POD, "daemon")["metadata"]


async def test_nobody_is_evicted_when_no_node_at_all_is_ready(loops: Any) -> None:
    async with loops.started([NodeLifecycleController, TaintEvictionController]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(POD, make_pod("hasty"))
        await loops.settle(1000)
        assert keys(loops.api.one(NODE, "n1")["spec"]["taints"]) == ["unreachable:NoSchedule"]
        assert "deletionTimestamp" not in loops.api.one(POD, "hasty")["metadata"]


ZONES = {"topology.kubernetes.io/region": "r", "topology.kubernetes.io/zone": "a"}


def evicted(loops: Any) -> int:
    """The number of nodes whose pods have been evicted."""
    return sum("NoExecute" in str(node["spec"].get("taints")) for node in loops.api.all(NODE))


def start(loops: Any, count: int, down: int, zone: str = "a") -> None:
    for number in range(count):
        node = make_node(f"{zone}{number}", "Unknown" if number < down else "True")
        node["metadata"]["labels"] = {**ZONES, "topology.kubernetes.io/zone": zone}
        loops.api.put(NODE, node)


@pytest.mark.parametrize(
    ("nodes", "down", "after_s", "expected"),
    [
        (7, 3, 1, 1),  # one at once, the next after 10 s
        (7, 3, 11, 2),
        (7, 3, 100, 3),
        (7, 4, 100, 0),  # 57 % of a small zone are down: no pods are evicted
        (4, 2, 15, 2),  # two nodes are never a disruption
        (60, 40, 99, 1),  # a large zone: one in 100 s
        (60, 40, 101, 2),
    ],
)
async def test_eviction_is_rate_limited_per_zone(
    loops: Any, nodes: int, down: int, after_s: int, expected: int
) -> None:
    async with loops.started([NodeLifecycleController], Settings(node_grace_s=10_000)):
        start(loops, nodes, down)
        await loops.settle(0)
        for _ in range(after_s):
            await loops.settle(1)
        assert evicted(loops) == expected


async def test_node_moves_up_in_the_eviction_queue_when_others_recover(loops: Any) -> None:
    async with loops.started([NodeLifecycleController], Settings(node_grace_s=10_000)):
        start(loops, 40, 20)
        await loops.settle()
        start(loops, 19, 0)
        await loops.settle()
        assert evicted(loops) == 0
        await loops.settle(10)
        assert evicted(loops) == 1


async def test_failed_zone_is_evicted_while_another_is_healthy(loops: Any) -> None:
    async with loops.started([NodeLifecycleController], Settings(node_grace_s=10_000)):
        start(loops, 4, 4, "a")
        await loops.settle(30)
        assert evicted(loops) == 0
        start(loops, 1, 0, "b")
        await loops.settle(35)
        assert evicted(loops) == 4
        loops.api.edit(NODE, "b0", lambda node: node["status"].update(make_node(ready="Unknown")["status"]))
        await loops.settle()
        assert evicted(loops) == 0


async def test_nodes_get_legacy_labels_and_a_registration_event(loops: Any) -> None:
    async with loops.started([NodeLifecycleController]):
        node = make_node("n1")
        node["metadata"]["labels"] = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64"}
        loops.api.put(NODE, node)
        await loops.settle()
        labels = loops.api.one(NODE, "n1")["metadata"]["labels"]
        assert (labels["beta.kubernetes.io/os"], labels["beta.kubernetes.io/arch"]) == ("linux", "arm64")
        assert "RegisteredNode: Node n1 event: Registered Node n1 in Controller" in loops.api.events()


async def test_every_node_gets_its_own_pod_cidr(loops: Any) -> None:
    async with loops.started([NodeIpamController]):
        for name in ("n1", "n2"):
            loops.api.put(NODE, make_node(name))
        await loops.settle()
        given = [n["spec"] for n in loops.api.all(NODE)]
        assert sorted(spec["podCIDR"] for spec in given) == ["10.244.0.0/24", "10.244.1.0/24"]
        assert all(spec["podCIDRs"] == [spec["podCIDR"]] for spec in given)


async def test_a_node_of_the_control_planes_machine_is_labelled_once(loops: Any) -> None:
    def labels(name: str) -> dict[str, str]:
        return loops.api.one(NODE, name)["metadata"].get("labels") or {}  # type: ignore[no-any-return]

    async with loops.started([NodeRoleController], settings=Settings(control_plane_nodes=("n1",))):
        for name in ("n1", "n2"):
            loops.api.put(NODE, make_node(name))
        await loops.settle()
        assert (labels("n1"), labels("n2")) == ({LABEL_ROLE_CONTROL_PLANE: ""}, {})
        loops.api.edit(NODE, "n1", lambda node: node["metadata"].pop("labels"))
        await loops.settle()
        assert labels("n1") == {}


async def test_pods_of_a_node_that_is_gone_are_removed_after_the_quarantine(loops: Any) -> None:
    async with loops.started([PodGarbageCollector]):
        loops.api.put(NODE, make_node("n1"))
        loops.api.put(POD, make_pod("lost"))
        await loops.settle()
        loops.api.remove(NODE, "n1")
        await loops.settle(30)
        assert len(loops.api.all(POD)) == 1
        await loops.settle(15)
        assert loops.api.all(POD) == []

    assert loops.api.list_disruptions() == {"DeletionByPodGC"}


async def test_a_new_pod_on_a_missing_node_has_its_own_quarantine(loops: Any) -> None:
    async with loops.started([PodGarbageCollector]):
        for name in ("first", "second"):
            loops.api.put(POD, make_pod(name))
            await loops.settle(30)
        assert [pod["metadata"]["name"] for pod in loops.api.all(POD)] == ["second"]


async def test_terminated_pods_above_the_threshold_are_deleted_evicted_first_then_oldest(loops: Any) -> None:
    async with loops.started([PodGarbageCollector], Settings(terminated_pods_max=2)):
        loops.api.put(NODE, make_node("n1"))
        for number in range(5):
            pod = make_pod(f"p{number}")
            pod["status"] |= {"phase": "Failed", "reason": "Evicted"} if number == 3 else {"phase": "Succeeded"}
            loops.api.put(POD, pod)
            await loops.settle(1)
        await loops.settle(25)
        assert [p["metadata"]["name"] for p in loops.api.all(POD)] == ["p2", "p4"]


async def test_terminating_unscheduled_pod_is_failed_and_removed(loops: Any) -> None:
    phases = []

    def watch(verb: str, _: Any, obj: Any) -> None:
        if verb == "update":
            phases.append(obj["status"]["phase"])

    async with loops.started([PodGarbageCollector]):
        loops.api.reject = watch
        pod = make_pod(node="")
        pod["metadata"]["deletionTimestamp"] = timestamp(NOW_S)
        pod["status"] = {"phase": "Pending"}
        loops.api.put(POD, pod)
        await loops.settle()
        assert (phases, loops.api.all(POD)) == (["Failed"], [])


async def test_ttl_annotation_grows_with_the_cluster(loops: Any) -> None:
    def times() -> set[str]:
        return {node["metadata"]["annotations"][ANNOTATION] for node in loops.api.all(NODE)}

    async with loops.started([NodeTtlController]):
        for number in range(100):
            loops.api.put(NODE, make_node(f"n{number}"))
        await loops.settle()
        assert times() == {"0"}
        loops.api.put(NODE, make_node("one more"))
        await loops.settle()
        assert times() == {"15"}
        for number in range(11):
            loops.api.remove(NODE, f"n{number}")
            await loops.settle()
            assert times() == {"15"}
        loops.api.remove(NODE, "n11")
        await loops.settle()
        assert times() == {"0"}

"""What must never happen to workloads. Each check takes one write, and yields what is wrong with it."""

from collections.abc import Iterator

from kajitori.api.meta import (
    Object,
    condition_of,
    controller_kind_of,
    controller_uid_of,
    labels_of,
    name_of,
    status_of,
    uid_of,
)
from kajitori.api.objects.pods import is_active, phase
from tools.chaos.controllers.meaning import at, part_of, selects
from tools.chaos.controllers.workloads import is_serving
from tools.chaos.controllers.world import World, Write

_SIZES = {"ReplicaSet": "replicas", "ReplicationController": "replicas", "Job": "parallelism"}
_UNDISTURBED_S = 120.0


def no_surplus_pod(world: World, write: Write) -> Iterator[str]:
    field = _SIZES.get(controller_kind_of(write.obj) or "")
    if write.kind != "Pod" or write.old is not None or field is None:
        return
    owners = list(world.recent_versions(controller_uid_of(write.obj)))
    allowed = max(owner["spec"][field] for owner in owners)
    count = sum(is_active(pod) and uid_of(pod) not in world.tampered for pod in world.controlled_by(owners[0]))
    if count > allowed:
        yield f"its owner has {count} pods, and {allowed} are allowed"


def rollout_respects_max_surge(world: World, write: Write) -> Iterator[str]:
    if write.kind != "ReplicaSet" or controller_kind_of(write.obj) != "Deployment" or not _is_generated(write.obj):
        return
    if write.obj["spec"]["replicas"] <= (write.old["spec"]["replicas"] if write.old else 0):
        return
    deployment = _steady_deployment(world, write.obj)
    if deployment is not None:
        total = sum(each["spec"]["replicas"] for each in world.controlled_by(deployment, "ReplicaSet"))
        allowed = deployment["spec"]["replicas"] + _max_surge(deployment)
        if total > allowed:
            yield f"its Deployment asks for {total} pods, and {allowed} are allowed"


def rollout_respects_max_unavailable(world: World, write: Write) -> Iterator[str]:
    if not _stops_serving(write) or not _is_scaled_down(world, write.obj):
        return
    replica_set = world.by_uid(controller_uid_of(write.obj))
    deployment = _steady_deployment(world, replica_set) if replica_set else None
    if deployment is None or deployment["spec"]["strategy"]["type"] != "RollingUpdate":
        return
    if any(each.obj["spec"].get("minReadySeconds") for each in world.history[uid_of(deployment)]):
        return  # a pod that is ready, but not yet available, may be removed
    # The decision is older than the deletion, which admission may have delayed for any time.
    if any(_stops_serving(each) and not _is_scaled_down(world, each.obj) for each in world.writes):
        return
    pods = [pod for each in world.controlled_by(deployment, "ReplicaSet") for pod in world.controlled_by(each)]
    serving, needed = sum(map(is_serving, pods)), deployment["spec"]["replicas"] - _max_unavailable(deployment)
    if serving < needed:
        yield f"its Deployment has {serving} ready pods left, and needs {needed}"


def _max_surge(deployment: Object) -> int:
    spec = deployment["spec"]
    return part_of(spec["replicas"], at(spec, "strategy", "rollingUpdate").get("maxSurge", 0), round_up=True)


def _max_unavailable(deployment: Object) -> int:
    spec = deployment["spec"]
    allowed = part_of(spec["replicas"], spec["strategy"]["rollingUpdate"]["maxUnavailable"], round_up=False)
    return allowed if allowed or _max_surge(deployment) else 1


def _is_generated(replica_set: Object) -> bool:
    return "pod-template-hash" in labels_of(replica_set)


def _is_scaled_down(world: World, pod: Object) -> bool:
    return world.deleters[uid_of(pod)] == {"replicaset-controller"}


def _stops_serving(write: Write) -> bool:
    if write.kind != "Pod" or write.old is None or not is_serving(write.old):
        return False
    return write.is_removal or not is_serving(write.obj) or labels_of(write.obj) != labels_of(write.old)


def _steady_deployment(world: World, replica_set: Object) -> Object | None:
    """The Deployment of a ReplicaSet, if its limits have always been the same, and it has made all its sets itself."""
    deployment = world.by_uid(controller_uid_of(replica_set))
    if deployment is None:
        return None
    limits = [
        (each.obj["spec"]["replicas"], each.obj["spec"]["strategy"]) for each in world.history[uid_of(deployment)]
    ]
    sets = [each.obj for each in world.writes if each.kind == "ReplicaSet"]
    is_disturbed = any(controller_uid_of(each) is None or uid_of(each) in world.tampered for each in sets)
    was_deleted = any(world.deleters[uid_of(each)] - {"deployment-controller"} for each in sets)
    return deployment if limits.count(limits[0]) == len(limits) and not is_disturbed and not was_deleted else None


def eviction_respects_budget(world: World, write: Write) -> Iterator[str]:
    if not write.begins_deletion or not _stops_serving(write) or not _is_evicted(world, write.obj):
        return
    recent = world.writes_since(world.now_s - world.staleness_s - _UNDISTURBED_S)
    if any(_stops_serving(each) and not _is_evicted(world, each.obj) for each in recent):
        return
    for budget in world.in_play("PodDisruptionBudget"):
        if selects(budget["spec"].get("selector"), write.obj):
            healthy = sum(is_serving(pod) and selects(budget["spec"]["selector"], pod) for pod in world.in_play("Pod"))
            needed = min(status_of(each).get("desiredHealthy", 0) for each in world.recent_versions(uid_of(budget)))
            if healthy < needed:
                yield f"budget {name_of(budget)} has {healthy} healthy pods left, and needs {needed}"


def _is_evicted(world: World, pod: Object) -> bool:
    reason = (condition_of(pod, "DisruptionTarget") or {}).get("reason")
    return reason == "EvictionByEvictionAPI" and not world.deleters[uid_of(pod)]


def job_counts_each_pod_once(world: World, write: Write) -> Iterator[str]:
    if write.kind != "Job" or write.old is None or status_of(write.obj) == status_of(write.old):
        return
    job, status = write.obj, status_of(write.obj)
    versions = [each.obj for each in world.writes if each.kind == "Pod" and controller_uid_of(each.obj) == uid_of(job)]
    pods = set(map(uid_of, versions))
    if pods & world.tampered:
        return  # a pod that is adopted again is counted again, in upstream too
    succeeded = {uid_of(pod) for pod in versions if phase(pod) == "Succeeded"}
    if status.get("succeeded", 0) > len(succeeded):
        yield f"it counts {status['succeeded']} successes, and {len(succeeded)} pods have succeeded"
    is_failing = condition_of(job, "FailureTarget") is not None
    running = [] if is_failing else list(filter(is_active, world.controlled_by(job)))
    # A failing Job counts its running pods as failed, although one may still complete its index.
    if status.get("failed", 0) + (0 if is_failing else status.get("succeeded", 0)) > len(pods) - len(running):
        yield f"it counts more than the {len(pods) - len(running)} pods that have ended"
    success = None if condition_of(write.old, "SuccessCriteriaMet") else condition_of(job, "SuccessCriteriaMet")
    if success and success["reason"] == "CompletionsReached" and len(succeeded) < job["spec"].get("completions", 1):
        yield f"it has succeeded with only {len(succeeded)} successful pods"


CHECKS = (
    no_surplus_pod,
    rollout_respects_max_surge,
    rollout_respects_max_unavailable,
    eviction_respects_budget,
    job_counts_each_pod_once,
)

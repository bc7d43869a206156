"""What must be true once the faults have ended and the cluster is quiet: all that can converge has.

Each check takes one object, and yields what it still lacks. None uses the plan of a controller.
"""

from collections.abc import Callable, Iterator

from kajitori.api.meta import (
    Object,
    condition_is,
    condition_of,
    controller_uid_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
    status_of,
    uid_of,
)
from kajitori.api.objects.node_fit import taints_of
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.objects.pods import is_active, is_ready, is_terminal, node_name
from tools.chaos.controllers import endpoints, placement, quotas
from tools.chaos.controllers.meaning import allows_node, selects
from tools.chaos.controllers.scenario import RESOURCES
from tools.chaos.controllers.workloads import is_finished, is_serving, node_of_daemon, ordinal_of, ordinals_of
from tools.chaos.controllers.world import RETRY_S, World

Check = Callable[[World, Object], Iterator[str]]
_SHORT_S = 100


def _cannot_create(world: World, owner: Object) -> bool:
    """Whether this owner's controller keeps trying, but a quota, validation or a taken name rejects what it creates."""
    return world.rejected_s.get(uid_of(owner), -RETRY_S) > world.now_s - RETRY_S


def _are_available(owner: Object, pods: list[Object]) -> bool:
    is_waiting = any(is_active(pod) and not is_ready(pod) for pod in pods)
    return not is_waiting and owner["spec"].get("minReadySeconds", 0) <= _SHORT_S


def _claims_in_use(world: World) -> set[str]:
    pods = [pod for pod in world.in_play("Pod") if node_name(pod)]
    return {name for pod in pods for _, name in claims_of(pod)}


def _differ(subject: str, found: object, wanted: object) -> Iterator[str]:
    if found != wanted:
        yield f"{subject}: {found} instead of {wanted}"


def _image(pod: Object) -> object:
    return pod["spec"]["containers"][0].get("image")


def replica_set_converges(world: World, owner: Object) -> Iterator[str]:
    pods = list(filter(is_active, world.controlled_by(owner)))
    if len(pods) > owner["spec"]["replicas"] or not _cannot_create(world, owner):
        yield from _differ("pods", len(pods), owner["spec"]["replicas"])
    yield from _differ("status.replicas", owner["status"].get("replicas", 0), len(pods))
    yield from _differ("readyReplicas", owner["status"].get("readyReplicas", 0), sum(map(is_ready, pods)))


def deployment_converges(world: World, deployment: Object) -> Iterator[str]:
    if _cannot_create(world, deployment):
        return
    spec, sets = deployment["spec"], world.controlled_by(deployment, "ReplicaSet")
    pods = [pod for each in sets for pod in world.controlled_by(each) if is_active(pod)]
    yield from _differ("status.replicas", deployment["status"].get("replicas", 0), len(pods))
    # Only a rolling update waits for pods, and only while it has old ones.
    is_rolling = spec["strategy"]["type"] == "RollingUpdate" and len(sets) > 1
    is_waiting = any(_cannot_create(world, each) or not _are_available(each, pods) for each in (deployment, *sets))
    if not spec.get("paused") and not (is_rolling and is_waiting):
        yield from _differ("replicas of its sets", sum(each["spec"]["replicas"] for each in sets), spec["replicas"])
        images = {_image(each["spec"]["template"]) for each in sets if each["spec"]["replicas"]}
        yield from _differ("outdated images", images - {_image(spec["template"])}, set())


def statefulset_converges(world: World, statefulset: Object) -> Iterator[str]:
    pods, wanted = world.controlled_by(statefulset), ordinals_of(statefulset)
    if _cannot_create(world, statefulset):
        return
    yield from _differ("status.replicas", statefulset["status"].get("replicas", 0), len(pods))
    # A claim that is about to be deleted blocks the pod that needs its name.
    claims = [each for each in world.in_play("PersistentVolumeClaim") if f"-{name_of(statefulset)}-" in name_of(each)]
    is_blocked = any(is_deleting(each) or uid_of(each) in world.tampered for each in claims)
    is_waiting = not _are_available(statefulset, pods)
    if is_blocked or (is_waiting and statefulset["spec"]["podManagementPolicy"] == "OrderedReady"):
        return
    by_ordinal = {ordinal_of(pod): pod for pod in pods if is_active(pod)}
    yield from _differ("ordinals", sorted(by_ordinal), list(wanted[:100]))
    strategy = statefulset["spec"]["updateStrategy"]
    if strategy["type"] == "RollingUpdate" and not is_waiting:
        updated = wanted[(strategy.get("rollingUpdate") or {}).get("partition", 0) :]
        images = {_image(pod) for ordinal, pod in by_ordinal.items() if ordinal in updated}
        yield from _differ("outdated images", images - {_image(statefulset["spec"]["template"])}, set())


def daemonset_converges(world: World, daemonset: Object) -> Iterator[str]:
    pods, template = world.controlled_by(daemonset), daemonset["spec"]["template"]
    if _cannot_create(world, daemonset) or template["spec"].get("nodeName"):
        return
    wanted = sorted(name_of(node) for node in world.in_play("Node") if allows_node(template["spec"], node))
    nodes = sorted(node_of_daemon(pod) for pod in pods if is_active(pod))
    if not _are_available(daemonset, pods):  # an update may be waiting, with two pods on a node
        yield from _differ("nodes", sorted(set(nodes)), wanted)
        return
    yield from _differ("nodes", nodes, wanted)
    if daemonset["spec"]["updateStrategy"]["type"] == "RollingUpdate":
        yield from _differ("outdated images", set(map(_image, pods)) - {_image(template)}, set())


def job_ends(world: World, job: Object) -> Iterator[str]:
    spec, active = job["spec"], sum(map(is_active, world.controlled_by(job)))
    if spec.get("managedBy"):
        return
    if is_finished(job):
        if spec.get("ttlSecondsAfterFinished", _SHORT_S + 1) <= _SHORT_S:
            yield "it has outlived its ttlSecondsAfterFinished"
        return
    yield from _differ("status.active", job["status"].get("active", 0), active)
    if spec.get("suspend"):
        yield from _differ("active pods while it is suspended", active, 0)
    elif spec.get("activeDeadlineSeconds", _SHORT_S + 1) <= _SHORT_S:
        yield "it has outlived its activeDeadlineSeconds"
    elif not active and spec["parallelism"] and not _cannot_create(world, job):
        yield "it has neither finished nor any active pod"


def cronjob_limits_its_history(world: World, cronjob: Object) -> Iterator[str]:
    """Unlike the others, this is also checked while the CronJob still runs."""
    settled = [
        job for job in world.controlled_by(cronjob, "Job") if world.history[uid_of(job)][-1].at_s < world.now_s - 5
    ]
    for condition, field in (("Complete", "successfulJobsHistoryLimit"), ("Failed", "failedJobsHistoryLimit")):
        count = sum(condition_is(job, condition) and not is_deleting(job) for job in settled)
        if count > cronjob["spec"][field]:
            yield f"it keeps {count} Jobs, beyond its {field}"


def service_lists_its_pods(world: World, service: Object) -> Iterator[str]:
    spec = service["spec"]
    if not spec.get("selector") or spec["type"] == "ExternalName" or spec.get("publishNotReadyAddresses"):
        return
    pods = [pod for pod in world.in_play("Pod") if spec["selector"].items() <= labels_of(pod).items()]
    endpoints = [one for each in world.controlled_by(service, "EndpointSlice") for one in each.get("endpoints") or ()]
    listed = sorted(each["targetRef"]["name"] for each in endpoints if each["conditions"]["ready"])
    yield from _differ("ready endpoints", listed, sorted(name_of(pod) for pod in pods if is_serving(pod)))


def budget_counts_its_pods(world: World, budget: Object) -> Iterator[str]:
    has_failed = (condition_of(budget, "DisruptionAllowed") or {}).get("reason") == "SyncFailed"
    if budget["spec"].get("selector") is not None and not has_failed:
        healthy = sum(is_serving(pod) and selects(budget["spec"]["selector"], pod) for pod in world.in_play("Pod"))
        yield from _differ("currentHealthy", budget["status"]["currentHealthy"], healthy)


def autoscaler_keeps_its_range(world: World, autoscaler: Object) -> Iterator[str]:
    spec = autoscaler["spec"]
    reference = spec["scaleTargetRef"]
    if len(world.in_play("HorizontalPodAutoscaler")) > 1 or reference.get("apiVersion") != "apps/v1":
        return
    target = world.get(reference["kind"], reference["name"]) if reference["kind"] in RESOURCES else None
    replicas = target["spec"]["replicas"] if target and not controller_uid_of(target) else 0
    if replicas and not spec["minReplicas"] <= replicas <= spec["maxReplicas"]:
        yield f"its target has {replicas} replicas"


def volume_follows_its_claim(world: World, volume: Object) -> Iterator[str]:
    uid, phase = (volume["spec"].get("claimRef") or {}).get("uid"), volume["status"].get("phase")
    claim = world.by_uid(uid)
    if uid and uid_of(volume) in world.tampered:
        return  # its claimRef may have another name than the claim with that uid
    if not uid:
        yield from _differ("phase", phase, "Available")
    elif claim is None and uid in world.history and phase not in ("Released", "Failed"):
        # A user has removed the claim's finalizer, so a pod may still use the volume.
        if volume["spec"]["claimRef"].get("name") not in _claims_in_use(world):
            yield f"its claim is gone, but it is {phase}"
    elif claim is not None and claim["spec"].get("volumeName") == name_of(volume):
        yield from _differ("its phase and the claim's", (phase, claim["status"]["phase"]), ("Bound", "Bound"))


def attachment_has_a_pod(world: World, attachment: Object) -> Iterator[str]:
    volume = world.get("PersistentVolume", attachment["spec"]["source"]["persistentVolumeName"])
    if world.restarted_s >= 0 and not (volume and "csi" in volume["spec"]):
        return  # nothing says any more which disk this is
    pods = [pod for pod in world.everywhere("Pod") if node_name(pod) == attachment["spec"]["nodeName"]]
    if not any(any(claims_of(pod)) and not is_terminal(pod) for pod in pods):
        yield "no pod on its node has a claim"


def node_recovers(_world: World, node: Object) -> Iterator[str]:
    yield from _differ("taints", list(taints_of(node)), [])


def deletion_ends(world: World, obj: Object) -> Iterator[str]:
    """Only what is held on purpose may stay, and what waits for that."""
    if obj.get("globalDefault") and sum(bool(each.get("globalDefault")) for each in world.in_play("PriorityClass")) > 1:
        return  # two default classes can be created at once, and admission then rejects updates
    job = world.by_uid(controller_uid_of(obj))
    if job and "backoffLimitPerIndex" in job.get("spec", ()) and not is_deleting(job) and not is_finished(job):
        return  # a failed pod keeps its index's count of failures until it is replaced
    held = _claims_in_use(world)
    waiting = {name_of(claim) for claim in world.in_play("PersistentVolumeClaim") if is_deleting(claim)} & held
    finalizers = obj["metadata"].get("finalizers") or []
    if obj["kind"] == "PersistentVolumeClaim" and name_of(obj) in waiting:
        return
    reserved = [
        each for each in world.in_play("ResourceClaim") if is_deleting(each) and status_of(each).get("reservedFor")
    ]
    if obj in reserved and all(world.by_uid(each["uid"]) for each in obj["status"]["reservedFor"]):
        return
    if obj["kind"] == "PersistentVolume" and (obj["status"].get("phase") == "Bound" or held):
        return
    # Owners that users add can form a cycle, in which each waits for the other.
    if "foregroundDeletion" not in finalizers or not (waiting or world.tampered):
        yield f"it is still being deleted, with the finalizers {finalizers}"


def garbage_is_collected(world: World, obj: Object) -> Iterator[str]:
    owners = obj["metadata"].get("ownerReferences") or ()
    if not owners or any(each["uid"] not in world.history or world.by_uid(each["uid"]) for each in owners):
        return
    # A cluster-scoped object with a namespaced owner is never collected.
    if namespace_of(obj) or not any(RESOURCES[each["kind"]].namespaced for each in owners):
        yield "all its owners are gone"


CHECKS: dict[str, Check] = {
    "ReplicaSet": replica_set_converges,
    "ReplicationController": replica_set_converges,
    "Deployment": deployment_converges,
    "StatefulSet": statefulset_converges,
    "DaemonSet": daemonset_converges,
    "Job": job_ends,
    "CronJob": cronjob_limits_its_history,
    "Service": service_lists_its_pods,
    "PodDisruptionBudget": budget_counts_its_pods,
    "HorizontalPodAutoscaler": autoscaler_keeps_its_range,
    "PersistentVolume": volume_follows_its_claim,
    "VolumeAttachment": attachment_has_a_pod,
    "Node": node_recovers,
}
TIMELY_CHECKS: dict[str, tuple[Check, ...]] = {
    "Pod": (placement.pod_that_fits_is_scheduled, placement.toleration_ends),
    "ResourceQuota": (quotas.quota_counts_its_objects,),
    "Service": (endpoints.endpoints_follow_their_pods,),
}
"""These allow for the faults themselves, and are also checked while those last."""


def checks_for(obj: Object) -> list[Check]:
    if is_deleting(obj):
        return [deletion_ends]
    return [garbage_is_collected, *filter(None, [CHECKS.get(obj["kind"])])]

"""What is promised about the node of a pod: it fits, it is found, and it is left when a toleration ends."""

import math
from collections.abc import Iterator
from functools import partial

from kajitori.api.meta import Object, condition_of, controller_uid_of, is_deleting, name_of, namespace_of, uid_of
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.objects.pods import is_active, node_name
from tools.chaos.controllers import fit
from tools.chaos.controllers.devices import device_claims_of
from tools.chaos.controllers.meaning import at, taints_with, tolerations_for
from tools.chaos.controllers.scenario import NODES
from tools.chaos.controllers.world import PROMPT_S, State, World, Write

_VOLUME_WAIT_S = 600.0
"""A pod can wait this long for its volumes, between the choice of its node and its binding."""
_EXCLUSIVE_DISKS = {"gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd"}


def _is_binding(write: Write) -> bool:
    return write.kind == "Pod" and write.old is not None and node_name(write.obj) != node_name(write.old)


def _has_claims(pod: Object) -> bool:
    return any(claims_of(pod)) or bool(at(pod, "spec", "resourceClaims"))


def binding_fits(world: World, write: Write) -> Iterator[str]:
    if not _is_binding(write):
        return
    uid = uid_of(write.obj)
    waited_s = min(_VOLUME_WAIT_S, world.age_s(uid)) if any(claims_of(write.obj)) else 0.0
    rules = fit.RULES
    if _may_be_out_of_order(world, uid, world.staleness_s + waited_s) or _has_overtaken(world, uid):
        rules = tuple(each for each in rules if each not in fit.RULES_OF_ORDER)
    yield from world.unjustified(
        uid, partial(fit.misfits, node=node_name(write.obj), rules=rules), _is_binding, waited_s
    )


def _may_be_out_of_order(world: World, uid: str, within_s: float) -> bool:
    """Whether the scheduler may have counted another pod whose binding was delayed, overtaken or rejected."""
    pods = [
        *world.everywhere("Pod"),
        *(each.old for each in world.writes_since(world.now_s - within_s) if each.kind == "Pod"),
    ]
    unbound = [pod for pod in pods if pod and not node_name(pod)]
    has_delays = world.staleness_s > PROMPT_S or world.is_admission_disturbed or any(map(_has_claims, unbound))
    return has_delays and any(uid_of(pod) != uid for pod in unbound)


def _has_overtaken(world: World, uid: str) -> bool:
    """Whether an older pod that fits is still unbound. Bindings are concurrent requests, so its own is on the way."""

    def created(each: str) -> int:
        return int(world.history[each][0].obj["metadata"]["resourceVersion"])

    older = (pod for pod in world.everywhere("Pod") if created(uid_of(pod)) < created(uid))
    return any(any(free_nodes(world, pod)) for pod in older)


def _waits_for_scheduler(state: State, pod: Object) -> bool:
    """Whether only the rules of `fit` can keep the pod from a node."""
    spec = pod["spec"]
    if (
        node_name(pod)
        or not is_active(pod)
        or spec.get("schedulingGates")
        or spec["schedulerName"] != "default-scheduler"
    ):
        return False
    if len(at(spec, "resourceClaims")) > 1 or any(_EXCLUSIVE_DISKS & each.keys() for each in at(spec, "volumes")):
        return False
    for entry, claim in zip(at(spec, "resourceClaims"), device_claims_of(state, pod), strict=True):
        if claim and entry.get("resourceClaimTemplateName") and controller_uid_of(claim) != uid_of(pod):
            return False
    for entry, name in claims_of(pod):
        claim = state.get("PersistentVolumeClaim", name, namespace_of(pod))
        if claim is None or is_deleting(claim) or at(claim, "status", "phase") != "Bound":
            return False
        if "ephemeral" in entry and controller_uid_of(claim) != uid_of(pod):
            return False
    return True


def free_nodes(state: State, pod: Object) -> Iterator[str]:
    """The nodes that a waiting pod fits, both without and with the pods that are nominated for a node."""
    if not _waits_for_scheduler(state, pod):
        return
    crowded = state.copy()
    for other in state.everywhere("Pod"):
        if not node_name(other) and (nominated := at(other, "status", "nominatedNodeName")):
            if at(other, "spec", "resourceClaims") and at(pod, "spec", "resourceClaims"):
                return  # nothing shows yet which devices that pod is getting
            crowded.put("Pod", other | {"spec": other["spec"] | {"nodeName": nominated}})
    yield from (
        node for node in NODES if not any(fit.misfits(state, pod, node)) and not any(fit.misfits(crowded, pod, node))
    )


def pod_that_fits_is_scheduled(world: World, pod: Object) -> Iterator[str]:
    for node in world.overdue(pod, free_nodes):
        yield f"it fits node {node}"


def _tolerated_s(pod: Object, taint: Object) -> list[float]:
    """For how long each matching toleration lets the pod stay."""
    return [each.get("tolerationSeconds", math.inf) for each in tolerations_for(pod["spec"], taint)] or [0.0]


def _evicting_taints(world: World, pod: Object) -> list[tuple[float, Object]]:
    """Each NoExecute taint that the pod's node has ever had, with the times of the writes that show it."""
    writes = [each for each in world.writes if each.kind == "Node" and name_of(each.obj) == node_name(pod)]
    return [(each.at_s, taint) for each in writes for taint in taints_with(each.obj, "NoExecute")]


def toleration_lasts(world: World, write: Write) -> Iterator[str]:
    pod = write.obj
    if write.kind != "Pod" or not write.begins_deletion or world.deleters[uid_of(pod)] != {"node-controller"}:
        return
    if at(condition_of(pod, "DisruptionTarget"), "reason") == "DeletionByTaintManager":
        bound = next(each for each in world.history[uid_of(pod)] if node_name(each.obj))
        taints = _evicting_taints(world, pod)
        # A taint that replaces another does not restart the time.
        since_s = max(bound.at_s, taints[0][0] if taints else 0.0)
        versions = (bound.obj, pod)
        allowed_s = min((min(_tolerated_s(each, taint)) for _, taint in taints for each in versions), default=math.inf)
        if world.now_s + PROMPT_S < since_s + allowed_s:
            yield f"it was evicted after {world.now_s - since_s:.0f} s, and tolerates {allowed_s} s"


def toleration_ends(world: World, pod: Object) -> Iterator[str]:
    def evicting(state: State, version: Object) -> Iterator[str]:
        for taint in taints_with(state.get("Node", node_name(version)) or {}, "NoExecute"):
            if is_active(version) and max(_tolerated_s(version, taint)) < math.inf:
                yield f"it has outlived its toleration of {taint['key']}"

    if any(evicting(world, pod)):
        # An eviction keeps the time for which an earlier taint has scheduled it.
        times_s = [each for _, taint in _evicting_taints(world, pod) for each in _tolerated_s(pod, taint)]
        if node_name(world.history[uid_of(pod)][0].obj):
            times_s.append(300.0)  # replacements that bypass the scheduler are evicted with a back-off
        yield from world.overdue(pod, evicting, max(each for each in (0.0, *times_s) if each < math.inf))


CHECKS = (binding_fits, toleration_lasts)

"""The policies in a spec or a deletion. Each check takes one write, and yields what is wrong with it."""

from collections.abc import Iterator

from kajitori.api.meta import (
    Object,
    condition_of,
    controller_kind_of,
    controller_uid_of,
    is_deleting,
    name_of,
    namespace_of,
    uid_of,
)
from kajitori.api.objects.pods import is_active, is_terminal, node_name, phase
from tools.chaos.controllers.meaning import allows_node, at, part_of
from tools.chaos.controllers.scenario import NODES
from tools.chaos.controllers.workloads import is_finished, is_serving, node_of_daemon, ordinal_of, ordinals_of
from tools.chaos.controllers.world import KINDS, State, World, Write


def _is_created_by(write: Write, kind: str, owner: str) -> bool:
    return write.kind == kind and write.old is None and controller_kind_of(write.obj) == owner


def _is_deleted_by(world: World, write: Write, account: str) -> bool:
    return write.kind == "Pod" and write.begins_deletion and world.deleters[uid_of(write.obj)] == {account}


def deletion_propagates(world: World, write: Write) -> Iterator[str]:
    """An owner stays until its dependents are orphaned or, in the foreground, until the blocking ones are gone."""
    uid = uid_of(write.obj)
    if write.old is None or not is_deleting(write.old) or uid in world.tampered or world.deletions[uid] > 1:
        return  # a second request can change the policy
    kept = () if write.is_removal else at(write.obj, "metadata", "finalizers")
    ended = {"orphan", "foregroundDeletion"}.intersection(at(write.old, "metadata", "finalizers")).difference(kept)

    def dependents(state: State, owner: Object) -> Iterator[str]:
        for obj in (each for kind in KINDS for each in state.everywhere(kind)):
            for reference in at(obj, "metadata", "ownerReferences"):
                is_valid = reference["uid"] == uid != uid_of(obj) and namespace_of(owner) in ("", namespace_of(obj))
                if is_valid and ("orphan" in ended or reference.get("blockOwnerDeletion")):
                    yield f"it has lost {sorted(ended)}, but still owns {obj['kind']} {name_of(obj)}"

    if ended:
        yield from world.unjustified(uid, dependents)


def paused_workload_creates_nothing(world: World, write: Write) -> Iterator[str]:
    if write.old is None:
        owners = list(world.recent_versions(controller_uid_of(write.obj)))
        if owners and all(at(each, "spec", "paused") or at(each, "spec", "suspend") for each in owners):
            yield "its owner is paused or suspended"


def statefulset_starts_in_order(world: World, write: Write) -> Iterator[str]:
    def unready(state: State, statefulset: Object) -> Iterator[str]:
        if statefulset["spec"]["podManagementPolicy"] == "OrderedReady":
            for ordinal in range(ordinals_of(statefulset).start, ordinal_of(write.obj))[-20:]:
                earlier = state.get("Pod", f"{name_of(statefulset)}-{ordinal}")
                if earlier is None or not is_serving(earlier):
                    yield f"the pod with ordinal {ordinal} is not ready"

    if _is_created_by(write, "Pod", "StatefulSet"):
        yield from world.unjustified(controller_uid_of(write.obj), unready)


def statefulset_deletes_by_its_policy(world: World, write: Write) -> Iterator[str]:
    def objections(state: State, statefulset: Object) -> Iterator[str]:
        spec, wanted, ordinal = statefulset["spec"], ordinals_of(statefulset), ordinal_of(write.obj)
        if ordinal in wanted:
            partition = at(spec, "updateStrategy", "rollingUpdate").get("partition", 0)
            if spec["updateStrategy"]["type"] == "OnDelete" or ordinal < wanted.start + partition:
                yield "the update strategy leaves this pod alone"
        elif spec["podManagementPolicy"] == "OrderedReady":
            for other in state.controlled_by(statefulset):
                if ordinal_of(other) > ordinal and ordinal_of(other) not in wanted:
                    yield f"{name_of(other)} must be gone first"

    if _is_deleted_by(world, write, "statefulset-controller") and not is_terminal(write.obj):
        yield from world.unjustified(controller_uid_of(write.obj), objections)


def recreate_waits_for_old_pods(world: World, write: Write) -> Iterator[str]:
    def old_pods(state: State, deployment: Object) -> Iterator[str]:
        # A paused Deployment is only scaled.
        if deployment["spec"]["strategy"]["type"] == "Recreate" and not at(deployment, "spec", "paused"):
            for each in state.controlled_by(deployment, "ReplicaSet"):
                if uid_of(each) != uid_of(write.obj):
                    yield from (
                        f"{name_of(pod)} still runs" for pod in state.controlled_by(each) if not is_terminal(pod)
                    )

    is_generated = write.kind == "ReplicaSet" and at(write.obj, "metadata", "labels", "pod-template-hash")
    if is_generated and at(write.obj, "spec", "replicas") and not at(write.old, "spec", "replicas"):
        yield from world.unjustified(controller_uid_of(write.obj), old_pods)


def daemonset_respects_max_unavailable(world: World, write: Write) -> Iterator[str]:
    def is_own(each: Write) -> bool:
        return _is_deleted_by(world, each, "daemon-set-controller")

    def excess(state: State, daemonset: Object) -> Iterator[str]:
        spec, here = daemonset["spec"], node_name(write.obj)
        template, rolling = spec["template"]["spec"], at(spec, "updateStrategy", "rollingUpdate")
        nodes = [
            each for each in state.everywhere("Node") if allows_node(template, each) and not at(each, "spec", "taints")
        ]
        pods = list(filter(is_active, state.controlled_by(daemonset)))
        is_rolling = spec["updateStrategy"]["type"] == "RollingUpdate"
        surges = is_rolling and part_of(1, rolling.get("maxSurge", 0), round_up=True)
        is_duplicate = not surges and here in map(node_of_daemon, pods)
        if is_duplicate or spec.get("minReadySeconds") or template.get("nodeName"):
            return  # a ready pod may be surplus, not yet available, or on the wrong node
        unserved = set(map(name_of, nodes)) - {node_name(pod) for pod in pods if is_serving(pod)}
        allowed = part_of(len(NODES), rolling["maxUnavailable"], round_up=True) if is_rolling else 0
        if here in unserved and len(unserved) > allowed:
            yield "more nodes have no ready pod than its update strategy allows"

    if is_own(write):
        earlier = [
            each.old for each in world.history[uid_of(write.obj)] if each.at_s >= world.now_s - world.staleness_s
        ]
        if all(pod and is_serving(pod) for pod in earlier):
            yield from world.unjustified(controller_uid_of(write.obj), excess, is_own)


def _pod_ends(world: World, job: Object) -> list[Write]:
    """The writes with which the Job's pods have stopped being active."""
    writes = [each for each in world.writes if each.kind == "Pod" and controller_uid_of(each.obj) == uid_of(job)]
    return [
        each for each in writes if each.old and is_active(each.old) and (each.is_removal or not is_active(each.obj))
    ]


def job_stops_at_backoff_limit(world: World, write: Write) -> Iterator[str]:
    if not _is_created_by(write, "Pod", "Job"):
        return
    versions = list(world.recent_versions(controller_uid_of(write.obj)))
    job = versions[-1]
    failures = at(job, "status").get("failed", 0)
    # A failure policy can ignore a failure, and so does an Indexed Job that has been scaled down.
    if not at(job, "spec", "podFailurePolicy") and job["spec"]["completionMode"] != "Indexed":
        seen = [each.obj for each in _pod_ends(world, job) if each.at_s < world.now_s - world.staleness_s]
        tracked = [pod for pod in seen if at(pod, "metadata", "finalizers") and uid_of(pod) not in world.tampered]
        failures = max(failures, sum(phase(pod) == "Failed" for pod in tracked))
    if failures > max(each["spec"]["backoffLimit"] for each in versions):
        yield f"{failures} pods have failed, which is beyond the backoffLimit"


def job_retries_until_backoff_limit(world: World, write: Write) -> Iterator[str]:
    if write.kind != "Job" or write.old is None or condition_of(write.old, "FailureTarget"):
        return
    if at(condition_of(write.obj, "FailureTarget"), "reason") == "BackoffLimitExceeded":
        pods = [
            each for each in world.writes if each.kind == "Pod" and controller_uid_of(each.obj) == uid_of(write.obj)
        ]
        failed = {uid_of(each.obj) for each in pods if phase(each.obj) == "Failed" or is_deleting(each.obj)}
        if len(failed) <= write.obj["spec"]["backoffLimit"] and not failed & world.tampered:
            yield f"only {len(failed)} pods have failed"


def cronjob_respects_concurrency_policy(world: World, write: Write) -> Iterator[str]:
    def running(state: State, cronjob: Object) -> Iterator[str]:
        # As in upstream, a Job is forgotten if the write that would have listed it has failed.
        listed = {one["uid"] for each in world.history[uid_of(cronjob)] for one in at(each.obj, "status", "active")}
        for job in state.controlled_by(cronjob, "Job") if cronjob["spec"]["concurrencyPolicy"] != "Allow" else ():
            if uid_of(job) in listed and not is_finished(job) and not is_deleting(job):
                yield f"Job {name_of(job)} still runs"

    def is_own(each: Write) -> bool:
        return _is_created_by(each, "Job", "CronJob")

    if is_own(write):
        yield from world.unjustified(controller_uid_of(write.obj), running, is_own)


CHECKS = (
    deletion_propagates,
    paused_workload_creates_nothing,
    statefulset_starts_in_order,
    statefulset_deletes_by_its_policy,
    recreate_waits_for_old_pods,
    daemonset_respects_max_unavailable,
    job_stops_at_backoff_limit,
    job_retries_until_backoff_limit,
    cronjob_respects_concurrency_policy,
)

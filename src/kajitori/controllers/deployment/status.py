"""A Deployment's counters and conditions: available, progressing, stuck, paused. Pure.

Progressing has two times: `lastUpdateTime` changes with every sign of progress and starts the deadline again;
`lastTransitionTime` changes when the status does.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, condition_of, name_of, status_of
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.controllers.deployment.scaling import available_of, max_unavailable, total_replicas
from kajitori.controllers.replicas import REPLICAS_MAX, replicas_of
from kajitori.upstream.features import enabled

# The largest int32 as `progressDeadlineSeconds` means that there is no deadline.
_NO_DEADLINE_S = 2**31 - 1

CREATED, FOUND, UPDATED, AVAILABLE = (
    "NewReplicaSetCreated",
    "FoundNewReplicaSet",
    "ReplicaSetUpdated",
    "NewReplicaSetAvailable",
)
FAILED_CREATE, TIMED_OUT = "ReplicaSetCreateError", "ProgressDeadlineExceeded"
PAUSED, RESUMED = "DeploymentPaused", "DeploymentResumed"


@dataclass(frozen=True, slots=True)
class Rollout:
    """A Deployment's ReplicaSets at the time `now_s`: the `new` one, of the current template, and the `old` ones."""

    new: Object | None
    old: Sequence[Object]
    now_s: float

    @property
    def every(self) -> list[Object]:
        return [*self.old, *([self.new] if self.new is not None else [])]


def deadline_s(deployment: Object) -> int | None:
    seconds = deployment["spec"].get("progressDeadlineSeconds")
    return None if seconds is None or seconds == _NO_DEADLINE_S else int(seconds)


def counters(deployment: Object, rollout: Rollout) -> Object:
    """The numbers of the status, summed over the sets."""
    every = rollout.every
    available = sum(available_of(rs) for rs in every)
    counts: Object = {
        "replicas": _sum(every, "replicas"),
        "updatedReplicas": _sum([rollout.new] if rollout.new is not None else [], "replicas"),
        "readyReplicas": _sum(every, "readyReplicas"),
        "availableReplicas": available,
        "unavailableReplicas": max(0, total_replicas(every) - available),
    }
    status: Object = {key: min(count, REPLICAS_MAX) for key, count in counts.items() if count}
    # A ReplicaSet that its controller has seen lacks the count if the gate was off; then no sum is known.
    seen = [rs["status"] for rs in every if status_of(rs).get("observedGeneration")]
    if enabled("DeploymentReplicaSetTerminatingReplicas") and all("terminatingReplicas" in each for each in seen):
        status["terminatingReplicas"] = _sum(every, "terminatingReplicas")
    status["observedGeneration"] = deployment["metadata"].get("generation", 0)
    collisions = status_of(deployment).get("collisionCount")
    if collisions is not None:
        status["collisionCount"] = collisions
    return status


def _sum(replica_sets: Iterable[Object], field: str) -> int:
    return sum(status_of(rs).get(field) or 0 for rs in replica_sets)


def next_status(deployment: Object, rollout: Rollout, *, judge_progress: bool) -> Object:
    """Return the Deployment's new status, with its counters and conditions.

    `judge_progress` is False while the Deployment is paused, deleted or only scaled. The conditions Progressing and
    ReplicaFailure then stay as they are.
    """
    status = counters(deployment, rollout)
    conditions = [dict(c) for c in status_of(deployment).get("conditions") or ()]
    least = replicas_of(deployment) - max_unavailable(deployment)
    if status.get("availableReplicas", 0) >= least:
        available = ("True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
    else:
        available = ("False", "MinimumReplicasUnavailable", "Deployment does not have minimum availability.")
    _set(conditions, "Available", *available, rollout.now_s)
    if judge_progress:
        _update_conditions(deployment, status, conditions, rollout)
    status["conditions"] = conditions
    return status


def is_complete(deployment: Object, status: Object) -> bool:
    """Whether the rollout is finished: all desired replicas are updated and available, and no old one is left."""
    wanted = replicas_of(deployment)
    return (
        status.get("updatedReplicas", 0) == wanted
        and status.get("replicas", 0) == wanted
        and status.get("availableReplicas", 0) == wanted
        and int(status.get("observedGeneration", 0)) >= int(deployment["metadata"].get("generation", 0))
    )


def with_progressing(deployment: Object, status: str, reason: str, message: str, now_s: float) -> Object:
    """Return a copy of the Deployment's status in which the condition Progressing has these values."""
    old = status_of(deployment)
    conditions = [dict(c) for c in old.get("conditions") or ()]
    _set(conditions, "Progressing", status, reason, message, now_s)
    return {**old, "conditions": conditions}


def pause_status(deployment: Object, now_s: float) -> Object:
    """Return the status with the condition Progressing updated for a pause or a resumption, if there was one.

    The condition becomes Unknown, so that the pause does not count against the progress deadline.
    """
    old = status_of(deployment)
    progressing = condition_of(deployment, "Progressing")
    # A pause must not hide that the deadline was exceeded.
    if deadline_s(deployment) is None or (progressing and progressing.get("reason") == TIMED_OUT):
        return old
    shows_paused = bool(progressing and progressing.get("reason") == PAUSED)
    paused = bool(deployment["spec"].get("paused"))
    if paused and not shows_paused:
        return with_progressing(deployment, "Unknown", PAUSED, "Deployment is paused", now_s)
    if not paused and shows_paused:
        return with_progressing(deployment, "Unknown", RESUMED, "Deployment is resumed", now_s)
    return old


def check_again_s(deployment: Object, status: Object, now_s: float) -> float | None:
    """Seconds until a rollout without progress exceeds its deadline; None when no deadline applies."""
    deadline = deadline_s(deployment)
    progressing = condition_of({"status": status}, "Progressing")
    if deadline is None or progressing is None or is_complete(deployment, status):
        return None
    if progressing.get("reason") in (TIMED_OUT, PAUSED, AVAILABLE):
        return None
    due_s = parse_timestamp(progressing["lastUpdateTime"]) + deadline - now_s
    # One second more, so that the deadline has certainly passed at the next check.
    return max(due_s, 0.0) + 1.0


def _update_conditions(deployment: Object, status: Object, conditions: list[Object], rollout: Rollout) -> None:
    """Set or remove the conditions Progressing and ReplicaFailure in `conditions`."""
    deadline = deadline_s(deployment)
    present = _find(conditions, "Progressing")
    # After a completed rollout, pods that become unavailable must not start the progress deadline again.
    was_completed = (
        status.get("replicas", 0) == status.get("updatedReplicas", 0)
        and present is not None
        and present.get("reason") == AVAILABLE
    )
    if deadline is None:
        conditions[:] = [c for c in conditions if c["type"] != "Progressing"]
    elif not was_completed:
        subject = (
            f'ReplicaSet "{name_of(rollout.new)}"' if rollout.new is not None else f'Deployment "{name_of(deployment)}"'
        )
        if is_complete(deployment, status):
            _set(conditions, "Progressing", "True", AVAILABLE, f"{subject} has successfully progressed.", rollout.now_s)
        elif _progressed(deployment, status):
            _touch(conditions, f"{subject} is progressing.", rollout.now_s)
        elif _is_overdue(present, deadline, rollout.now_s):
            _set(conditions, "Progressing", "False", TIMED_OUT, f"{subject} has timed out progressing.", rollout.now_s)
    failure = _replica_failure(rollout)
    if failure is None:
        conditions[:] = [c for c in conditions if c["type"] != "ReplicaFailure"]
    else:
        _set(conditions, "ReplicaFailure", "True", failure["reason"], failure["message"], rollout.now_s)


def _progressed(deployment: Object, new: Object) -> bool:
    """Whether the `new` status is closer to the end of the rollout than the stored one."""
    old = status_of(deployment)

    def stale(status: Object) -> int:
        return int(status.get("replicas", 0) - status.get("updatedReplicas", 0))

    return (
        new.get("updatedReplicas", 0) > old.get("updatedReplicas", 0)
        or stale(new) < stale(old)
        or new.get("readyReplicas", 0) > old.get("readyReplicas", 0)
        or new.get("availableReplicas", 0) > old.get("availableReplicas", 0)
    )


def _is_overdue(progressing: Object | None, deadline: int, now_s: float) -> bool:
    """Whether the condition Progressing has reported a timeout, or has shown no progress for `deadline` seconds."""
    if progressing is None or progressing.get("reason") == AVAILABLE:
        return False
    if progressing.get("reason") == TIMED_OUT:
        return True
    return parse_timestamp(progressing["lastUpdateTime"]) + deadline < now_s


def _replica_failure(rollout: Rollout) -> Object | None:
    """Return the ReplicaFailure condition of the new ReplicaSet, or else of the first old one that has it."""
    ordered = rollout.old if rollout.new is None else [rollout.new, *rollout.old]
    for replica_set in ordered:
        if (failure := condition_of(replica_set, "ReplicaFailure")) is not None:
            return failure
    return None


def _find(conditions: list[Object], kind: str) -> Object | None:
    return next((c for c in conditions if c["type"] == kind), None)


def _set(conditions: list[Object], kind: str, status: str, reason: str, message: str, now_s: float) -> None:
    """Set a condition. Its times stay when status and reason stay."""
    present = _find(conditions, kind)
    if present is not None and (present["status"], present.get("reason")) == (status, reason):
        return
    now = timestamp(now_s)
    since = now
    if present is not None and present["status"] == status:
        since = present.get("lastTransitionTime", now)  # a new reason alone is no transition
    fresh = {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "lastUpdateTime": now,
        "lastTransitionTime": since,
    }
    conditions[:] = [c for c in conditions if c["type"] != kind] + [fresh]


def _touch(conditions: list[Object], message: str, now_s: float) -> None:
    """Record progress: the deadline starts again, and the reason becomes ReplicaSetUpdated."""
    present = _find(conditions, "Progressing")
    now = timestamp(now_s)
    since = present.get("lastTransitionTime", now) if present is not None and present["status"] == "True" else now
    fresh = {
        "type": "Progressing",
        "status": "True",
        "reason": UPDATED,
        "message": message,
        "lastUpdateTime": now,
        "lastTransitionTime": since,
    }
    conditions[:] = [c for c in conditions if c["type"] != "Progressing"] + [fresh]

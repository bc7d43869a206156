"""Decides a Job's next step. Pure: the Job and its pods in; pods to create, delete and release, and a status out.

The steps in order: find pods that have ended, decide failure or success, adjust the running pods, count.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import islice

from kajitori.api.meta import Object, condition_is, condition_of, is_deleting
from kajitori.api.objects.pods import is_active, is_ready, is_terminal
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.controllers.job import indexes
from kajitori.controllers.job.failures import Failures, wait_s
from kajitori.controllers.job.pods import (
    all_failures_of,
    completions_of,
    finished_at_s,
    index_of,
    is_indexed,
    parallelism_of,
    replaces_failed_only,
    restarts,
)
from kajitori.controllers.job.policies import early_success
from kajitori.controllers.job.tracking import Count, observe, track
from kajitori.controllers.pods import by_progress
from kajitori.upstream.features import enabled

WRITES_PER_ROUND_MAX = 500
COMPLETED = "Reached expected number of succeeded pods"


@dataclass(slots=True)
class Plan:
    """`release`: pods that lose the finalizer; `drop`: those that lose it and are deleted uncounted; `delete`."""

    status: Object
    create: list[tuple[int | None, Object | None]] = field(default_factory=list)
    """Pairs of an index and the failed pod that the new one replaces."""
    delete: list[Object] = field(default_factory=list)
    drop: list[Object] = field(default_factory=list)
    release: list[Object] = field(default_factory=list)
    again_s: float | None = None
    events: list[tuple[str, str, str]] = field(default_factory=list)
    failures: Failures = field(default_factory=Failures)
    """Input of the next round, once the status is written."""


@dataclass(frozen=True, slots=True)
class End:
    """The reason why a Job ends: first an interim condition, then the final one, when no pod is left to wait for."""

    fails: bool
    reason: str
    message: str


def plan(job: Object, pods: Sequence[Object], now_s: float, past: Failures | None = None) -> Plan:
    """Plan for a Job that has neither finished nor is being deleted."""
    status = dict(job.get("status") or {})
    result = Plan(status)
    if not job["spec"].get("suspend"):
        status.setdefault("startTime", timestamp(now_s))
    count = observe(job, pods, past)
    result.failures = count.failures
    active = [pod for pod in pods if is_active(pod)]
    terminating = [pod for pod in pods if is_deleting(pod) and not is_terminal(pod)]
    end = _end(job, status, count, pods, now_s)
    if end is None:
        _run(job, active, terminating, count, now_s, result)
        if _is_complete(job, count, len(active) + len(result.create) - len(result.drop)):
            end = End(False, "CompletionsReached", COMPLETED)
        else:
            _note_suspension(job, status, now_s, result)
    dropped = {id(pod) for pod in result.drop}
    tracked = track(
        job,
        [pod for pod in pods if id(pod) not in dropped],
        status,
        count,
        ending=end is not None,
        failing=end is not None and end.fails,
    )
    released = {id(pod) for pod in tracked.release}
    result.release = tracked.release
    _fill_counters(job, status, active, terminating, count)
    if end is not None:
        result.drop += [pod for pod in active if id(pod) in released]
        result.delete = [pod for pod in active if id(pod) not in released | dropped]
        stopped = {id(pod) for pod in active}
        result.release = [pod for pod in tracked.release if id(pod) not in stopped]
        settled = tracked.complete and not active and not terminating and not status["uncountedTerminatedPods"]
        _finish(job, status, end, settled=settled, now_s=now_s, result=result)
    _wait_for_deadline(job, status, now_s, result)
    return result


def is_finished(job: Object) -> bool:
    return condition_is(job, "Complete") or condition_is(job, "Failed")


def _end(job: Object, status: Object, count: Count, pods: Sequence[Object], now_s: float) -> End | None:
    """The Job's end; None while it is undecided. An end that has been written down does not change."""
    for kind, fails in (("SuccessCriteriaMet", False), ("FailureTarget", True)):
        decided = condition_of({"status": status}, kind)
        if decided is not None and decided["status"] == "True":
            return End(fails, decided.get("reason") or "", decided.get("message") or "")
    failure = _failure(job, status, count, pods, now_s)
    if failure is not None:
        return End(True, *failure)
    early = early_success(job, count.done) if is_indexed(job) else ""
    return End(False, "SuccessPolicy", early) if early else None


def _failure(job: Object, status: Object, count: Count, pods: Sequence[Object], now_s: float) -> tuple[str, str] | None:
    """Reason and message of a failure; None while the Job has not failed."""
    spec = job["spec"]
    if count.fatal:
        return "PodFailurePolicy", count.fatal
    limit = spec.get("backoffLimit", 6)
    restarted = restarts(pods) if spec["template"]["spec"].get("restartPolicy") == "OnFailure" else 0
    if count.failed > limit or (restarted > 0 and restarted >= limit):
        return "BackoffLimitExceeded", "Job has reached the specified backoff limit"
    deadline, start = spec.get("activeDeadlineSeconds"), status.get("startTime")
    if deadline is not None and start and not spec.get("suspend") and now_s >= parse_timestamp(start) + deadline:
        return "DeadlineExceeded", "Job was active longer than specified deadline"
    most = spec.get("maxFailedIndexes")
    if most is not None and len(count.failed_indexes) > most:
        return "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes"
    if count.failed_indexes and len(count.failed_indexes | count.done) >= (completions_of(job) or 0):
        return "FailedIndexes", "Job has failed indexes"
    return None


def _is_complete(job: Object, count: Count, running: int) -> bool:
    """Whether enough pods have succeeded. Unwanted pods have been dropped by now; the remaining ones may still end."""
    completions = completions_of(job)
    return running == 0 and (count.succeeded > 0 if completions is None else count.succeeded >= completions)


def _run(
    job: Object, active: list[Object], terminating: list[Object], count: Count, now_s: float, result: Plan
) -> None:
    """Either delete surplus pods or create missing ones, never both in one round."""
    if job["spec"].get("suspend"):
        result.drop = active
        return
    completions, parallelism = completions_of(job), parallelism_of(job)
    if completions is None:
        wanted = len(active) if count.succeeded else parallelism
    else:
        wanted = max(0, min(parallelism, completions - count.succeeded))
    result.drop = _surplus(job, active, count, len(active) - wanted)[:WRITES_PER_ROUND_MAX]
    if result.drop:
        return
    held_back = terminating if replaces_failed_only(job) else []
    missing = min(wanted - len(active) - len(held_back), WRITES_PER_ROUND_MAX)
    if missing <= 0:
        return
    per_index = job["spec"].get("backoffLimitPerIndex") is not None
    wait = 0.0 if per_index else count.failures.wait_s(now_s)
    if wait > 0:
        result.again_s = wait
    elif is_indexed(job):
        _create_indexes(job, [*active, *held_back], count, missing, now_s, result)
    else:
        result.create = [(None, None)] * missing


def _surplus(job: Object, active: list[Object], count: Count, least: int) -> list[Object]:
    """Pods to remove: first those whose index is taken, done or unwanted, then those with the least progress."""
    left = by_progress(active)
    gone: list[Object] = []
    if is_indexed(job):
        settled, total = count.done | count.failed_indexes, completions_of(job) or 0
        kept: dict[int, Object] = {}
        for pod in reversed(left):
            index = index_of(pod)
            if index is None or index >= total or index in settled or index in kept:
                gone.append(pod)
            else:
                kept[index] = pod
        left = list(reversed(kept.values()))
    return gone + left[: max(0, least - len(gone))]


def _create_indexes(job: Object, present: list[Object], count: Count, missing: int, now_s: float, result: Plan) -> None:
    """Create pods for the lowest free indexes; the back-off of a failed index delays only that index."""
    taken = {index_of(pod) for pod in present} | count.done | count.failed_indexes
    waits = []
    for index in islice((i for i in range(completions_of(job) or 0) if i not in taken), missing):
        predecessor = count.held.get(index)
        wait = 0.0
        if predecessor is not None:
            wait = wait_s(all_failures_of(predecessor) + 1, finished_at_s(predecessor), now_s)
        if wait > 0:
            waits.append(wait)
        else:
            result.create.append((index, predecessor))
    result.again_s = min(waits, default=None)


def _note_suspension(job: Object, status: Object, now_s: float, result: Plan) -> None:
    """Record the begin or end of a suspension. The deadline counts from the start, and again after a suspension."""
    was_suspended = condition_is({"status": status}, "Suspended")
    if job["spec"].get("suspend"):
        if not was_suspended:
            _set(status, "Suspended", "True", "JobSuspended", "Job suspended", now_s)
            result.events.append(("Normal", "Suspended", "Job suspended"))
        if enabled("MutableSchedulingDirectivesForSuspendedJobs"):
            status.pop("startTime", None)
    elif was_suspended:
        _set(status, "Suspended", "False", "JobResumed", "Job resumed", now_s)
        result.events.append(("Normal", "Resumed", "Job resumed"))
        status["startTime"] = timestamp(now_s)


def _fill_counters(job: Object, status: Object, active: list[Object], terminating: list[Object], count: Count) -> None:
    status["active"] = len(active)
    status["ready"] = sum(is_ready(pod) for pod in active)
    status["terminating"] = len(terminating)
    if is_indexed(job):
        status["completedIndexes"] = indexes.show(count.done)
        if job["spec"].get("backoffLimitPerIndex") is not None:
            status["failedIndexes"] = indexes.show(count.failed_indexes)
    for key in ("active", "succeeded", "failed", "completedIndexes"):
        if not status.get(key):
            status.pop(key, None)


def _finish(job: Object, status: Object, end: End, *, settled: bool, now_s: float, result: Plan) -> None:
    """Set the interim condition, then the final one, once no pod runs and all are counted."""
    _set(status, "FailureTarget" if end.fails else "SuccessCriteriaMet", "True", end.reason, end.message, now_s)
    if not settled:
        return
    _set(status, "Failed" if end.fails else "Complete", "True", end.reason, end.message, now_s)
    if end.fails:
        result.events.append(("Warning", end.reason, end.message))
        return
    status["completionTime"] = timestamp(now_s)
    completions = completions_of(job)
    if completions is not None and status.get("succeeded", 0) > completions:
        message = "Too many succeeded pods running after completion count reached"
        result.events.append(("Warning", "TooManySucceededPods", message))
    result.events.append(("Normal", "Completed", "Job completed"))


def _wait_for_deadline(job: Object, status: Object, now_s: float, result: Plan) -> None:
    deadline, start = job["spec"].get("activeDeadlineSeconds"), status.get("startTime")
    if deadline is None or not start or job["spec"].get("suspend") or condition_is({"status": status}, "FailureTarget"):
        return
    left_s = max(0.0, parse_timestamp(start) + deadline - now_s)
    result.again_s = left_s if result.again_s is None else min(result.again_s, left_s)


def _set(status: Object, kind: str, value: str, reason: str, message: str, now_s: float) -> None:
    now = timestamp(now_s)
    fresh = {
        "type": kind,
        "status": value,
        "reason": reason,
        "message": message,
        "lastProbeTime": now,
        "lastTransitionTime": now,
    }
    conditions = list(status.get("conditions") or ())
    place = next((i for i, condition in enumerate(conditions) if condition["type"] == kind), len(conditions))
    present = conditions[place] if place < len(conditions) else {}
    if (present.get("status"), present.get("reason"), present.get("message")) != (value, reason, message):
        conditions[place:] = [fresh, *conditions[place + 1 :]]
        status["conditions"] = conditions

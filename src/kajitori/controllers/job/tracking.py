"""Counts each of a Job's pods exactly once. Pure.

A pod that has ended passes three steps: its uid is written to `status.uncountedTerminatedPods`, its finalizer is
removed, the counter increases. A successful index is recorded by itself, and needs no uid.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, uid_of
from kajitori.api.pods import is_active, phase
from kajitori.controllers.job import indexes
from kajitori.controllers.job.failures import Failures
from kajitori.controllers.job.pods import (
    all_failures_of,
    completions_of,
    finished_at_s,
    has_failed,
    index_failures_of,
    index_of,
    is_indexed,
    is_tracked,
)
from kajitori.controllers.job.policies import FAIL_INDEX, FAIL_JOB, IGNORE, judge_failure

UNCOUNTED_MAX = 500
"""Pods counted in one round, which bounds the size of the status; the others wait for the next round."""


@dataclass(frozen=True, slots=True)
class Count:
    """The pods that have ended so far, including those that still have their finalizer."""

    succeeded: int
    failed: int
    done: frozenset[int]
    failed_indexes: frozenset[int]
    held: dict[int, Object]
    """The last failed pod of each index with its own limit. It is kept until its successor has taken over its count."""
    failures: Failures
    fatal: str = ""
    """The message of a pod failure policy that ends the Job."""


def observe(job: Object, pods: Sequence[Object], past: Failures | None) -> Count:
    """Count the pods. `past` are the failures of earlier rounds; if None, they are derived from the pods."""
    status = job.get("status") or {}
    uncounted = status.get("uncountedTerminatedPods") or {}
    written = {uid for outcome in ("succeeded", "failed") for uid in uncounted.get(outcome) or ()}
    placed = [pod for pod in pods if is_tracked(pod) and has_place(job, pod)]
    fresh = [pod for pod in placed if uid_of(pod) not in written]
    succeeded = [pod for pod in fresh if phase(pod) == "Succeeded"]
    failed = [pod for pod in fresh if phase(pod) != "Succeeded" and has_failed(job, pod)]
    if past is None:
        known = {uid_of(pod) for pod in fresh}
        before = [pod for pod in pods if uid_of(pod) not in known]
        past = Failures().after(
            [pod for pod in before if phase(pod) == "Succeeded"], [pod for pod in before if phase(pod) == "Failed"]
        )
    verdicts = [judge_failure(job, pod) for pod in failed]
    done, failed_indexes = _indexes(job, placed)
    return Count(
        succeeded=len(done)
        if is_indexed(job)
        else (status.get("succeeded") or 0) + len(uncounted.get("succeeded") or ()) + len(succeeded),
        failed=(status.get("failed") or 0)
        + len(uncounted.get("failed") or ())
        + sum(verdict.action != IGNORE for verdict in verdicts),
        done=done,
        failed_indexes=failed_indexes,
        held=_held(job, pods, placed, done | failed_indexes),
        failures=past.after(succeeded, failed),
        fatal=next((verdict.message for verdict in verdicts if verdict.action == FAIL_JOB), ""),
    )


def has_place(job: Object, pod: Object) -> bool:
    """Whether the pod can count: in an indexed Job it needs an index that is still wanted."""
    if not is_indexed(job):
        return True
    index = index_of(pod)
    return index is not None and index < (completions_of(job) or 0)


def _indexes(job: Object, placed: Sequence[Object]) -> tuple[frozenset[int], frozenset[int]]:
    """The indexes that have succeeded, and those that have finally failed."""
    if not is_indexed(job):
        return frozenset(), frozenset()
    status, total = job.get("status") or {}, completions_of(job) or 0
    done = indexes.parse(status.get("completedIndexes") or "", total)
    done |= {i for pod in placed if phase(pod) == "Succeeded" and (i := index_of(pod)) is not None}
    failed: set[int] = set()
    if job["spec"].get("backoffLimitPerIndex") is not None:
        failed = indexes.parse(status.get("failedIndexes") or "", total)
        failed |= {i for pod in placed if _fails_index(job, pod) and (i := index_of(pod)) is not None}
    return frozenset(done), frozenset(failed - done)


def _fails_index(job: Object, pod: Object) -> bool:
    if phase(pod) == "Succeeded" or not has_failed(job, pod):
        return False
    action = judge_failure(job, pod).action
    return action == FAIL_INDEX or (
        action != IGNORE and index_failures_of(pod) >= int(job["spec"]["backoffLimitPerIndex"])
    )


def _held(job: Object, pods: Sequence[Object], placed: Sequence[Object], settled: frozenset[int]) -> dict[int, Object]:
    if job["spec"].get("backoffLimitPerIndex") is None:
        return {}
    replaced = settled | {index for pod in pods if is_active(pod) and (index := index_of(pod)) is not None}
    held: dict[int, Object] = {}
    for pod in placed:
        index = index_of(pod)
        if index is None or index in replaced or phase(pod) == "Succeeded" or not has_failed(job, pod):
            continue
        if index not in held or _generation(held[index]) <= _generation(pod):
            held[index] = pod
    return held


def _generation(pod: Object) -> tuple[int, float]:
    return all_failures_of(pod), finished_at_s(pod)


@dataclass(frozen=True, slots=True)
class Tracked:
    """`release`: pods that may lose their finalizer once the status is written; `complete`: whether these are all."""

    release: list[Object]
    complete: bool


def track(job: Object, pods: Sequence[Object], status: Object, count: Count, *, ending: bool, failing: bool) -> Tracked:
    """Move every pod one step on, and update `status` accordingly.

    When the Job ends, pods that still run are released; if the Job fails they count as failed.
    """
    uncounted = status.get("uncountedTerminatedPods") or {}
    standing = {uid_of(pod) for pod in pods if is_tracked(pod)}
    waiting: dict[str, list[str]] = {}
    for outcome in ("succeeded", "failed"):
        before = uncounted.get(outcome) or ()
        waiting[outcome] = [uid for uid in before if uid in standing]
        status[outcome] = (status.get(outcome) or 0) + len(before) - len(waiting[outcome])
    written = {*waiting["succeeded"], *waiting["failed"]}
    kept = {uid_of(pod) for pod in count.held.values()}
    release: list[Object] = []
    complete = True
    for pod in pods:
        uid, failed = uid_of(pod), has_failed(job, pod)
        if uid not in standing:
            continue
        if not ending and phase(pod) != "Succeeded" and (not failed or uid in kept):
            continue
        outcome = _outcome(job, pod, failed=failed or failing) if uid not in written else ""
        if len(release) >= UNCOUNTED_MAX:
            complete = False
            break
        if outcome:
            waiting[outcome].append(uid)
        release.append(pod)
    if is_indexed(job):
        status["succeeded"] = len(count.done)
    status["uncountedTerminatedPods"] = {outcome: uids for outcome, uids in waiting.items() if uids}
    return Tracked(release, complete)


def _outcome(job: Object, pod: Object, *, failed: bool) -> str:
    """The counter under which the pod's uid must be recorded; empty for none."""
    if phase(pod) == "Succeeded":
        return "" if is_indexed(job) else "succeeded"
    if not failed or not has_place(job, pod):
        return ""
    return "" if judge_failure(job, pod).action == IGNORE else "failed"

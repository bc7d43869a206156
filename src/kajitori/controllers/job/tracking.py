"""Counts each of a Job's pods exactly once (KEP-2307). Pure.

A pod passes through these states, with one API write per transition:

    state       has the finalizer   uid in `status.uncountedTerminatedPods`   in `status.succeeded` or `failed`
    tracked     yes                 no                                        no
    recorded    yes                 yes                                       no
    released    no                  yes                                       no
    counted     no                  no                                        yes

Invariants:

- The controller removes a finalizer only after the status with that uid is stored, so a finished pod cannot disappear
  unrecorded. Only a pod with the finalizer is recorded, so a released pod is never recorded again.
- One status write drops a uid and increments its counter. The write is conditional on the Job's resourceVersion.
- The state is derived from the Job and its pods in every sync. After a crash or a failed write, the next sync repeats
  the missing transition.

Some pods are released without being recorded: successful pods of an Indexed Job, which `status.completedIndexes`
counts; failures that the pod failure policy ignores; and pods whose index is out of range.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, status_of, uid_of
from kajitori.api.objects.job_policies import FAIL_JOB, IGNORE, fails_index, match_failure_policy
from kajitori.api.objects.pods import phase
from kajitori.controllers.job import indexes
from kajitori.controllers.job.failures import Failures
from kajitori.controllers.job.pods import (
    all_failures_of,
    completions_of,
    finished_at_s,
    has_failed,
    index_of,
    is_indexed,
    is_tracked,
)
from kajitori.controllers.job.summary import JobPods

UNCOUNTED_MAX = 500
"""Pods counted in one round, which bounds the size of the status; the others wait for the next round."""


@dataclass(frozen=True, slots=True)
class Count:
    """The pods that have ended so far, including those that still have their finalizer."""

    succeeded: int
    failed: int
    done: frozenset[int]
    """The indexes that have succeeded."""
    failed_indexes: frozenset[int]
    held: dict[int, Object]
    """With `backoffLimitPerIndex`, the last failed pod of each index. It keeps its finalizer until its replacement
    exists, because the index's failure count is copied from its annotations."""
    failures: Failures
    fatal: str = ""
    """The message of a pod failure policy that ends the Job."""


def observe(job: Object, pods: JobPods, past: Failures | None) -> Count:
    """Count the Job's succeeded and failed pods, both those in its status and those that have ended since.

    `past` has the failures that earlier reconciliations counted for the backoff. If it is None, they are derived from
    the pods that still exist.
    """
    status = status_of(job)
    uncounted = status.get("uncountedTerminatedPods") or {}
    recorded = {uid for outcome in ("succeeded", "failed") for uid in uncounted.get(outcome) or ()}
    countable = [pod for pod in pods.unreleased.values() if has_valid_index(job, pod)]
    unrecorded = [pod for pod in countable if uid_of(pod) not in recorded]
    succeeded = [pod for pod in unrecorded if phase(pod) == "Succeeded"]
    failed = [pod for pod in unrecorded if phase(pod) != "Succeeded" and has_failed(job, pod)]
    if past is None:
        # Newly ended pods are left out here, because `past.after` adds them below.
        known = {uid_of(pod) for pod in unrecorded}
        before = [pod for pod in pods.all.values() if uid_of(pod) not in known]
        past = Failures().after(
            [pod for pod in before if phase(pod) == "Succeeded"], [pod for pod in before if phase(pod) == "Failed"]
        )
    verdicts = [match_failure_policy(job, pod) for pod in failed]
    done, failed_indexes = _indexes(job, countable)
    succeeded_in_status = (status.get("succeeded") or 0) + len(uncounted.get("succeeded") or ())
    failed_in_status = (status.get("failed") or 0) + len(uncounted.get("failed") or ())
    return Count(
        # An Indexed Job counts indexes, so that two successful pods with one index count once.
        succeeded=len(done) if is_indexed(job) else succeeded_in_status + len(succeeded),
        failed=failed_in_status + sum(verdict.action != IGNORE for verdict in verdicts),
        done=done,
        failed_indexes=failed_indexes,
        held=_held(job, pods, countable, done | failed_indexes),
        failures=past.after(succeeded, failed),
        fatal=next((verdict.message for verdict in verdicts if verdict.action == FAIL_JOB), ""),
    )


def has_valid_index(job: Object, pod: Object) -> bool:
    """Whether the pod can count: in an Indexed Job, its index must be below `completions`."""
    if not is_indexed(job):
        return True
    index = index_of(pod)
    return index is not None and index < (completions_of(job) or 0)


def _indexes(job: Object, countable: Sequence[Object]) -> tuple[frozenset[int], frozenset[int]]:
    """The indexes that have succeeded, and those that have finally failed."""
    if not is_indexed(job):
        return frozenset(), frozenset()
    status, total = status_of(job), completions_of(job) or 0
    done = indexes.parse(status.get("completedIndexes") or "", total)
    done |= {i for pod in countable if phase(pod) == "Succeeded" and (i := index_of(pod)) is not None}
    failed: set[int] = set()
    if job["spec"].get("backoffLimitPerIndex") is not None:
        failed = indexes.parse(status.get("failedIndexes") or "", total)
        final = (pod for pod in countable if has_failed(job, pod) and fails_index(job, pod))
        failed |= {i for pod in final if (i := index_of(pod)) is not None}
    # An index that has succeeded does not count as failed, whatever its other pods did.
    return frozenset(done), frozenset(failed - done)


def _held(job: Object, pods: JobPods, countable: Sequence[Object], finished: frozenset[int]) -> dict[int, Object]:
    """Return the last failed pod of each index that is not `finished`, and has no active pod yet.

    Such a pod keeps its finalizer, because its replacement takes the index's number of failures from it.
    """
    if job["spec"].get("backoffLimitPerIndex") is None:
        return {}
    held: dict[int, Object] = {}
    for pod in countable:
        index = index_of(pod)
        if index is None or index in finished or index in pods.active_indexes or not has_failed(job, pod):
            continue
        if index not in held or _attempt_order(held[index]) <= _attempt_order(pod):
            held[index] = pod
    return held


def _attempt_order(pod: Object) -> tuple[int, float]:
    """Return the sort key for the failed pods of one index: a later attempt is greater."""
    return all_failures_of(pod), finished_at_s(pod)


@dataclass(frozen=True, slots=True)
class Tracked:
    """The result of `track`.

    The pods in `release` may lose their finalizer once the status is written. `complete` is False if more pods are due,
    but must wait for the next reconciliation.
    """

    release: list[Object]
    complete: bool


def track(job: Object, pods: Sequence[Object], status: Object, count: Count, *, ending: bool, failing: bool) -> Tracked:
    """Update the pod counters in `status`, and return the pods that may then lose their finalizer.

    A uid in `uncountedTerminatedPods` whose pod has lost its finalizer moves into `succeeded` or `failed`. The uids of
    newly finished pods are added there. If the Job is `ending`, pods that still run are released too; if it is
    `failing`, they count as failed.
    """
    uncounted = status.get("uncountedTerminatedPods") or {}
    with_finalizer = {uid_of(pod) for pod in pods if is_tracked(pod)}
    still_uncounted: dict[str, list[str]] = {}
    for outcome in ("succeeded", "failed"):
        before = uncounted.get(outcome) or ()
        still_uncounted[outcome] = [uid for uid in before if uid in with_finalizer]
        status[outcome] = (status.get(outcome) or 0) + len(before) - len(still_uncounted[outcome])
    recorded = {*still_uncounted["succeeded"], *still_uncounted["failed"]}
    # These failed pods keep their finalizer until their replacements exist; see `Count.held`.
    kept = {uid_of(pod) for pod in count.held.values()}
    release: list[Object] = []
    complete = True
    for pod in pods:
        uid, failed = uid_of(pod), has_failed(job, pod)
        if uid not in with_finalizer:
            continue
        is_due = ending or phase(pod) == "Succeeded" or (failed and uid not in kept)
        if not is_due:
            continue
        # A uid that is already recorded must not be added again, or the pod would count twice.
        outcome = _outcome(job, pod, failed=failed or failing) if uid not in recorded else ""
        if len(release) >= UNCOUNTED_MAX:
            complete = False
            break
        if outcome:
            still_uncounted[outcome].append(uid)
        release.append(pod)
    if is_indexed(job):
        status["succeeded"] = len(count.done)
    status["uncountedTerminatedPods"] = {outcome: uids for outcome, uids in still_uncounted.items() if uids}
    return Tracked(release, complete)


def _outcome(job: Object, pod: Object, *, failed: bool) -> str:
    """Return the list in `uncountedTerminatedPods` for the pod's uid: "succeeded", "failed", or "" for neither."""
    if phase(pod) == "Succeeded":
        return "" if is_indexed(job) else "succeeded"
    if not failed or not has_valid_index(job, pod):
        return ""
    return "" if match_failure_policy(job, pod).action == IGNORE else "failed"

"""The status of a Job. Other controllers may write it too (`spec.managedBy`), and everybody relies on it: a Job that
has ended does not begin again, and its counts do not decrease.

Most rules apply only if their fields have changed, so that a Job that already violates one can still be updated.
"""

from dataclasses import dataclass

from kajitori.api.field_errors import OMITTED, FieldError, InOrder, duplicate, invalid, required
from kajitori.api.meta import Object, status_of
from kajitori.api.validation.checks import Errors, not_negative
from kajitori.api.values.job_indexes import index_ranges

_COUNTS = ("active", "succeeded", "failed", "ready", "terminating")
_COMPLETE, _FAILED, _FAILING, _SUCCEEDING = "Complete", "Failed", "FailureTarget", "SuccessCriteriaMet"
_ENDED = {_COMPLETE, _FAILED}


@dataclass(frozen=True, slots=True)
class _Change:
    """`holds` and `held` are the conditions that are true in the new status and in the old one."""

    spec: Object
    new: Object
    old: Object
    holds: frozenset[str]
    held: frozenset[str]

    def of(self, *fields: str) -> bool:
        return any(self.new.get(field) != self.old.get(field) for field in fields)

    def turns(self, *conditions: str) -> bool:
        return not (self.holds ^ self.held).isdisjoint(conditions)

    @property
    def ends(self) -> bool:
        return bool(self.holds & _ENDED) != bool(self.held & _ENDED)


def validate_job_status(new: Object, old: Object) -> list[FieldError]:
    status, before = status_of(new), status_of(old)
    change = _Change(new["spec"], status, before, _true(status), _true(before))
    rules = (_counts, _outcome, _of_ended, _indexes, _pods, _success, _against_old)
    return [error for rule in rules for error in rule(change)]


def _true(status: Object) -> frozenset[str]:
    return frozenset(each["type"] for each in status.get("conditions") or () if each.get("status") == "True")


def _rejected(why: str) -> FieldError:
    return invalid("status.conditions", OMITTED, why)


def _counts(change: _Change) -> Errors:
    for field in _COUNTS:
        yield from not_negative(f"status.{field}", change.new.get(field))
    for outcome in ("succeeded", "failed"):
        seen: set[str] = set()
        for index, uid in enumerate((change.new.get("uncountedTerminatedPods") or {}).get(outcome) or ()):
            at = f"status.uncountedTerminatedPods.{outcome}[{index}]"
            if not uid:
                yield invalid(at, uid, "must not be empty")
            elif uid in seen:
                yield duplicate(at, uid)
            seen.add(uid)


def _outcome(change: _Change) -> Errors:
    holds, turns = change.holds, change.turns
    if holds >= {_COMPLETE, _FAILED} and turns(_COMPLETE, _FAILED):
        yield _rejected("cannot set Complete=True and Failed=true conditions")
    if holds >= {_COMPLETE, _FAILING} and turns(_COMPLETE, _FAILING):
        yield _rejected("cannot set Complete=True and FailureTarget=true conditions")
    at, began, completed = "status.completionTime", change.new.get("startTime"), change.new.get("completionTime")
    if turns(_COMPLETE) or change.of("completionTime"):
        if completed and _COMPLETE not in holds:
            yield invalid(at, completed, "cannot set completionTime when there is no Complete=True condition")
        if not completed and _COMPLETE in holds:
            yield required(at, "completionTime is required for Complete jobs")
    if began and completed and completed < began and change.of("startTime", "completionTime"):
        yield invalid(at, completed, "must be equal to or after `startTime`")
    if _FAILED in holds and _FAILING not in holds and (turns(_FAILED) or change.of("failedIndexes")):
        yield _rejected("cannot set Failed=True condition without the FailureTarget=true condition")
    if _COMPLETE in holds and _SUCCEEDING not in holds and turns(_COMPLETE, _SUCCEEDING):
        yield _rejected("cannot set Complete=True condition without the SuccessCriteriaMet=true condition")


def _of_ended(change: _Change) -> Errors:
    if not change.holds & _ENDED:
        return
    status, spec = change.new, change.spec
    if (status.get("active") or 0) > 0 and (change.ends or change.of("active")):
        yield invalid("status.active", status["active"], "active>0 is invalid for finished job")
    never_began = spec.get("suspend") and spec.get("completions") == 0
    if not status.get("startTime") and not never_began and (change.ends or change.of("startTime")):
        yield required("status.startTime", "startTime is required for finished job")
    uncounted = status.get("uncountedTerminatedPods") or {}
    if any(uncounted.values()) and (change.ends or change.of("uncountedTerminatedPods")):
        shown = InOrder(Succeeded=uncounted.get("succeeded"), Failed=uncounted.get("failed"))
        yield invalid("status.uncountedTerminatedPods", shown, "must be empty for finished job")


def _indexes(change: _Change) -> Errors:
    completions, per_index = change.spec.get("completions"), change.spec.get("backoffLimitPerIndex")
    done, failed = change.new.get("completedIndexes") or "", change.new.get("failedIndexes")
    found: dict[str, list[range]] = {}
    for field, text, concerns in (("completedIndexes", done, True), ("failedIndexes", failed, per_index is not None)):
        try:
            found[field] = index_ranges(text or "", completions or 0)
        except ValueError as error:
            if completions is not None and concerns and change.of(field):
                yield invalid(f"status.{field}", text, f"error parsing {field}: {error}")
    if done and change.spec.get("completionMode") != "Indexed" and change.of("completedIndexes"):
        detail = "cannot set non-empty completedIndexes when non-indexed completion mode"
        yield invalid("status.completedIndexes", done, detail)
    if failed is not None and per_index is None and change.of("failedIndexes"):
        detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null"
        yield invalid("status.failedIndexes", failed, detail)
    if len(found) == 2 and change.of("completedIndexes", "failedIndexes"):
        both = _first_in_both(*found.values())
        if both is not None:
            detail = f"failedIndexes and completedIndexes overlap at index: {both}"
            yield invalid("status.failedIndexes", failed, detail)


def _first_in_both(left: list[range], right: list[range]) -> int | None:
    """Both are in rising order."""
    at_left = at_right = 0
    while at_left < len(left) and at_right < len(right):
        one, other = left[at_left], right[at_right]
        if one.start < other.stop and other.start < one.stop:
            return max(one.start, other.start)
        if one.start < other.start:
            at_left += 1
        else:
            at_right += 1
    return None


def _pods(change: _Change) -> Errors:
    status = change.new
    ready, terminating = status.get("ready"), status.get("terminating") or 0
    if terminating > 0 and change.holds & _ENDED and (change.ends or change.of("terminating")):
        yield invalid("status.terminating", terminating, "terminating>0 is invalid for finished job")
    if ready is not None and ready > (status.get("active") or 0) and change.of("ready", "active"):
        yield invalid("status.ready", ready, "cannot set more ready pods than active")


def _success(change: _Change) -> Errors:
    holds = change.holds
    if holds >= {_SUCCEEDING, _FAILED}:
        yield _rejected("cannot set SuccessCriteriaMet=True and Failed=true conditions")
    if holds >= {_SUCCEEDING, _FAILING}:
        yield _rejected("cannot set SuccessCriteriaMet=True and FailureTarget=true conditions")
    if change.spec.get("successPolicy") and _COMPLETE in holds and _SUCCEEDING not in holds:
        detail = "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True"
        yield _rejected(detail)


def _against_old(change: _Change) -> Errors:
    new, old, spec = change.new, change.old, change.spec
    for kind in (_FAILED, _COMPLETE, _FAILING):
        if kind in change.held - change.holds:
            yield _rejected(f"cannot disable the terminal {kind}=True condition")
    may_shrink = spec.get("completionMode") == "Indexed" and spec.get("completions") == spec.get("parallelism")
    for outcome in ("failed", "succeeded"):
        now = new.get(outcome) or 0
        if now < (old.get(outcome) or 0) and not (outcome == "succeeded" and may_shrink):
            yield invalid(f"status.{outcome}", now, f"cannot decrease the {outcome} counter")
    if new.get("completionTime") and old.get("completionTime") and change.of("completionTime"):
        yield invalid("status.completionTime", new["completionTime"], "field is immutable")
    resumes = "Suspended" in change.held and _is_false(new, "Suspended")
    if old.get("startTime") and change.of("startTime") and not spec.get("suspend") and not resumes:
        yield invalid("status.startTime", new.get("startTime"), "field is immutable for unsuspended job once set")
    if _SUCCEEDING in change.held - change.holds:
        yield _rejected("cannot disable the SuccessCriteriaMet=True condition")
    if _COMPLETE in change.held and _SUCCEEDING in change.holds - change.held:
        yield _rejected("cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions")


def _is_false(status: Object, kind: str) -> bool:
    return any(each["type"] == kind and each.get("status") == "False" for each in status.get("conditions") or ())

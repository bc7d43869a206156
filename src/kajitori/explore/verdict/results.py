"""Decides from the runs of one fault point whether the fault causes a problem."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultPoint, Write
from kajitori.explore.verdict.problems import Problem, Symptom, find_in_all

_FLAKY_TEST = "A run without faults has failed too. Make the test and the operator pass reliably."


class Verdict(StrEnum):
    PASSED = "passed"
    NOT_REACHED = "not reached"
    FAILED = "FAILED"
    UNDECIDED = "UNDECIDED"
    """The problem persists, but a limit or a flaky test may be its cause."""
    INTERMITTENT = "INTERMITTENT"
    """The problem did not occur again, or occurred although the fault was not injected."""


@dataclass(frozen=True, slots=True)
class Result:
    point: FaultPoint
    verdict: Verdict
    reached: Write | None
    """Like `problems` and `output`, that of the run which decided the verdict."""
    problems: list[Problem] = field(default_factory=list)
    output: str = ""
    remark: str = ""
    """Why the verdict is UNDECIDED or INTERMITTENT."""


@dataclass(frozen=True, slots=True)
class _Judged:
    run: Outcome
    problems: list[Problem]


def has_loss(problems: Sequence[Problem]) -> bool:
    return any(problem.symptom is Symptom.LOSS for problem in problems)


def judge_point(point: FaultPoint, runs: Sequence[Outcome], baseline: Baseline) -> Result:
    """A problem counts if each run with the fault has it. The caller decides how many runs that takes."""
    judged = [_Judged(run, baseline.list_problems(run)) for run in runs]
    faulted = [each for each in judged if each.run.reached is not None]
    for each in faulted:
        if has_loss(each.problems):
            # The deletion is on record, even if it takes a race to repeat it.
            return Result(point, Verdict.FAILED, each.run.reached, each.problems, each.run.output)
    suspect = next((each for each in (*faulted, *judged) if each.problems), None)
    if suspect is None:
        if faulted:
            return Result(point, Verdict.PASSED, faulted[0].run.reached)
        return Result(point, Verdict.NOT_REACHED, None)
    run = suspect.run
    problems_by_run = [each.problems for each in faulted]
    persistent = list(filter(None, (find_in_all(problem, problems_by_run) for problem in suspect.problems)))
    is_unconfirmed = len(faulted) < min(2, len(runs))
    if is_unconfirmed or not persistent:
        return Result(point, Verdict.INTERMITTENT, run.reached, suspect.problems, run.output, _explain(run, faulted))
    if reason := _find_doubt(persistent, faulted, baseline):
        return Result(point, Verdict.UNDECIDED, run.reached, persistent, run.output, reason)
    return Result(point, Verdict.FAILED, run.reached, persistent, run.output)


def _explain(run: Outcome, faulted: Sequence[_Judged]) -> str:
    if run.reached is None:
        return "If parallel runs share a port or a file, use --jobs 1."
    if len(faulted) == 1:
        return "The repetitions of this run did not reach the fault point."
    return "A repetition of this run did not have this result."


def _find_doubt(problems: Sequence[Problem], faulted: Sequence[_Judged], baseline: Baseline) -> str:
    symptoms = {problem.symptom for problem in problems}
    if baseline.failed_runs and symptoms & {Symptom.FAILURE, Symptom.EXITS}:
        return _FLAKY_TEST
    if symptoms & {Symptom.LOOP, Symptom.EXITS}:
        # More time would not help.
        return ""
    if all(each.run.undecided for each in faulted):
        return faulted[0].run.undecided
    return ""

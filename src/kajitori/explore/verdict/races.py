"""Finds the write that decides a race which the runs without faults have too.

Such a race excuses its symptom at every point, so it would hide behind a pass. But the operator learns of its own
write twice, by the response and by its watch. DELAY and LAG force the two orders, and both must end alike.
"""

from collections.abc import Sequence
from dataclasses import replace

from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.problems import Problem
from kajitori.explore.verdict.results import Result, Verdict
from kajitori.explore.verdict.states import ExpectedState

RUNS_PER_ORDER = 6
"""A race that does not depend on the write then divides the runs by their order at one point in 2,000 at most."""
_REMARK = (
    f"This comes and goes without faults, but {RUNS_PER_ORDER} runs in a row with this delay had it. "
    f"It is compared with {RUNS_PER_ORDER} runs in which the watch lagged instead, so either side may be the wrong "
    "one."
)


def compare_orders(delayed: Sequence[Outcome], lagging: Sequence[Outcome], baseline: Baseline) -> list[Problem]:
    """The races of the baseline in which each delayed run ends unlike all lagging ones."""
    if not all(run.reached is not None and run.last.is_end for run in (*delayed, *lagging)):
        return []
    races = baseline.list_final_races()
    expected = ExpectedState([run.last.objects for run in lagging], baseline.ignore)
    secrets = [*baseline.secrets, *(secret for run in (*delayed, *lagging) for secret in run.secrets)]
    found = [expected.compare(run.last.objects, secrets) for run in delayed]
    return [each for each in found[0] if (each.key, each.path) in races and all(each in run for run in found)]


def describe_race(passed: Result, delayed: Outcome, problems: list[Problem]) -> Result:
    return replace(passed, verdict=Verdict.FAILED, problems=problems, logs=delayed.logs, remark=_REMARK)

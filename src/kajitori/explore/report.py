"""The result of a search, and its text. Pure."""

import shlex
import textwrap
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from kajitori.explore.verdict.findings import Finding, group_findings, suggest_rules
from kajitori.explore.verdict.output import TEST, format_log, format_logs
from kajitori.explore.verdict.points import FaultPoint, FaultType
from kajitori.explore.verdict.problems import Problem
from kajitori.explore.verdict.results import Result, Verdict
from kajitori.explore.verdict.usage import Usage
from kajitori.kit.tables import aligned

PROBLEMS_MAX = 12
"""The differences that are shown for one run."""
LINE_WIDTH = 120
_FAULTS = {
    FaultType.KILL: "The operator was killed after `{}`, and restarted.",
    FaultType.REJECT: "The operator's `{}` was rejected.",
    FaultType.LOSE: "The response to the operator's `{}` was lost.",
    FaultType.MISS: "The operator missed the events of the test's `{}`, and had to list again.",
    FaultType.CONFLICT: "The operator's `{}` conflicted with a write of another client.",
    FaultType.LAG: "The operator's watch lagged behind its own `{}`.",
    FaultType.DELAY: "The response to the operator's `{}` was delayed, while its watches went on.",
    FaultType.STALE: "The operator restarted later, with some or all caches from before its `{}`.",
    FaultType.DRIFT: "Another client sent `{}`.",
    FaultType.OUTAGE: "The operator was killed after `{}`.",
}
_RARE_VERDICTS = (Verdict.NOT_COMPARED, Verdict.UNDECIDED, Verdict.INTERMITTENT)
_COLUMNS = ("fault", "points", "tried", "left out", "not reached", "not compared", "checkpoints compared")
_NOT_COMPARED = (
    "A point is not compared if no checkpoint after its fault could show an effect. Let the test make the same writes "
    "in each run and wait for the operator before it cleans up, and do not --ignore all of the operator's objects."
)
_NO_WATCH = "the operator watches nothing that it writes. If it watches its children, let the test create some"
_NO_POINT = {
    FaultType.MISS: "the test writes nothing that the operator reads. Create and change your resource in the test, "
    "not in the setup",
    FaultType.CONFLICT: "no update or patch of the operator has a resourceVersion. If it updates objects, let the test "
    "change your resource",
    FaultType.LAG: _NO_WATCH,
    FaultType.DELAY: _NO_WATCH,
    FaultType.STALE: "the operator never lists with resourceVersion=0. With client-go 0.35 or later, run it with "
    "KUBE_FEATURE_WatchListClient=false",
    FaultType.DRIFT: "no checkpoint has a child that could be deleted. Let the test wait for an object that the "
    "operator creates with a controller reference",
    FaultType.OUTAGE: "the operator adds no finalizer and writes no object without an owner while a resource of the "
    "test exists. If it does, create your resource in the test, not in the setup",
}
"""The reason, and how to get a point. The other faults have one at every write."""


@dataclass(slots=True)
class Report:
    faults: Sequence[FaultType] = ()
    """Those that the user has asked for."""
    points: Counter[FaultType] = field(default_factory=Counter)
    """The numbers of their points, including those beyond the limit."""
    planned: int = 0
    results: list[Result] = field(default_factory=list)
    hot_loops: list[Problem] = field(default_factory=list)
    """Those of the runs without faults."""
    other_points: Counter[FaultType] = field(default_factory=Counter)
    """The numbers of the points that a search with the default faults leaves out."""
    notes: set[str] = field(default_factory=set)
    usage: Usage = field(default_factory=Usage)
    tries: int = 1
    """How often each point is to be tried."""
    finished_tries: int = 0
    fault_runs: int = 0
    """The runs with a fault, at all points."""

    def count_tries_to_repeat(self, result: Result) -> int:
        """The chances that the search gave a problem. For one that may come and go, each run with a fault was one."""
        if self.tries > 1:
            return self.tries
        return result.persisted_in if result.persisted_in > 1 else max(self.fault_runs, 1)

    def results_with(self, verdict: Verdict) -> list[Result]:
        return [result for result in self.results if result.verdict is verdict]

    @property
    def untried(self) -> int:
        """The tries that an interrupt has prevented. A named point that has failed needs no further ones."""
        if self.tries > 1 and any(result.fails_search for result in self.results):
            return 0
        return self.planned * self.tries - self.finished_tries

    @property
    def has_passed(self) -> bool:
        """A search that injected no fault, or had nothing to compare after it, has shown nothing."""
        if self.hot_loops or any(result.fails_search for result in self.results):
            return False
        return any(result.reached is not None and result.checkpoints for result in self.results)


def format_progress(report: Report) -> str:
    result = report.results[-1]
    return f"[{report.finished_tries}/{report.planned * report.tries}] {result.point} {result.verdict}"


def format_summary(report: Report) -> str:
    counts = Counter(result.verdict for result in report.results)
    shown = [Verdict.PASSED, Verdict.FAILED, Verdict.NOT_REACHED]
    shown += [verdict for verdict in _RARE_VERDICTS if counts[verdict]]
    summary = "Fault points: " + ", ".join(f"{counts[verdict]} {verdict.lower()}" for verdict in shown)
    if interrupted := report.untried:
        summary += f", {interrupted} not tried (interrupted)"
    if skipped := report.points.total() - report.planned:
        summary += f", {skipped} not tried (raise the limit of {report.planned} runs with --max-runs)"
    if report.hot_loops:
        summary += "; failed without faults"
    elif not report.has_passed and not any(result.fails_search for result in report.results):
        summary += "; nothing was checked"
    return summary


def format_report(
    report: Report,
    command_for: Callable[[FaultPoint, int], str] | None = None,
    locate_output: Callable[[Result], str] | None = None,
) -> str:
    """`command_for` returns the command that tries one point a number of times, and `locate_output` says where a
    run's output is."""
    lines: list[str] = []
    if report.hot_loops:
        lines += ["FAILED without faults", *_list_problems(report.hot_loops)]
        if command_for is not None and report.results:
            # Every search begins with the runs without faults, and one point is the shortest.
            lines.append(f"  Repeat: {command_for(report.results[0].point, 1)}")
        lines += [*_suggest_ignore(report.hot_loops), ""]
    for finding in group_findings(report.results):
        example = finding.results[0]
        lines += _describe_finding(finding)
        if locate_output is not None:
            lines.append(f"  Output: {locate_output(example)}")
        if command_for is not None:
            lines.append(f"  Repeat: {command_for(example.point, report.count_tries_to_repeat(example))}")
        lines += _suggest_ignore([*example.problems, *finding.further_problems])
        lines += _show_output(finding, is_only_point=report.points.total() == 1)
        lines.append("")
    lines += [f"NOT REACHED {result.point}" for result in report.results_with(Verdict.NOT_REACHED)]
    lines += [f"NOT COMPARED {result.point}" for result in report.results_with(Verdict.NOT_COMPARED)]
    lines += report.usage.describe_denied() + report.usage.describe_unused()
    lines += [f"NOTE {note}" for note in (*sorted(report.notes), *_describe_coverage(report))]
    return "\n".join([*lines, *_tabulate_coverage(report), format_summary(report)])


def _describe_finding(finding: Finding) -> Iterator[str]:
    example, *others = finding.results
    yield f"{example.verdict} {example.point}"
    if example.reached is None:
        yield "  The run failed although the fault was not injected, so the test or the operator is flaky."
    else:
        yield f"  {_FAULTS[example.point.fault].format(example.reached)}"
    if example.deleted_parent is not None:
        yield f"  While it was down, the user sent `{example.deleted_parent}`."
    if example.remark:
        yield f"  {example.remark}"
    if example.differs_before is not None:
        yield f"  The objects were compared before the test's `{example.differs_before}`."
    yield from _list_problems(example.problems)
    if others:
        points = " ".join(str(result.point) for result in others)
        yield from textwrap.wrap(
            points,
            LINE_WIDTH,
            initial_indent="  Also at: ",
            subsequent_indent=" " * len("  Also at: "),
            break_long_words=False,
            break_on_hyphens=False,
        )
    if finding.further_problems:
        yield "  Only at those points:"
        yield from _list_problems(finding.further_problems)


def _show_output(finding: Finding, *, is_only_point: bool) -> list[str]:
    """That of a test that failed. That of all programs is shown only for a single point, and for a run that went wrong
    without its fault."""
    example = finding.results[0]
    if is_only_point or example.reached is None:
        return format_logs(example.logs).splitlines()
    failed = next((result for result in finding.results if result.test_failure), None)
    if failed is None:
        return []
    return [f"  At {failed.point}, {failed.test_failure}.", *format_log(TEST, failed.logs.get(TEST, ""))]


def _list_problems(problems: Sequence[Problem]) -> Iterator[str]:
    yield from (f"    {problem}" for problem in problems[:PROBLEMS_MAX])
    if len(problems) > PROBLEMS_MAX:
        yield f"    and {len(problems) - PROBLEMS_MAX} more differences"


def _suggest_ignore(problems: Sequence[Problem]) -> Iterator[str]:
    if rules := suggest_rules(problems):
        yield "  If this is intended: " + " ".join(f"--ignore {shlex.quote(rule)}" for rule in rules)


def _describe_coverage(report: Report) -> Iterator[str]:
    for fault in report.faults:
        if not report.points[fault]:
            yield f"There is no `{fault}` point, because {_NO_POINT[fault]}."
    if report.results_with(Verdict.NOT_COMPARED):
        yield _NOT_COMPARED
    if report.other_points:
        counts = ", ".join(f"{count} `{fault}`" for fault, count in report.other_points.items())
        yield f"Only the default faults were tried. `--faults all` adds these points: {counts}."


def _tabulate_coverage(report: Report) -> Iterator[str]:
    """What was checked, for each kind of fault."""
    rows = [_COLUMNS, *(_count_points(report, fault) for fault in report.faults)]
    yield from aligned(rows, numeric=True)
    objects = max((result.objects for result in report.results), default=0)
    yield f"The largest comparison covered {objects} of the objects that the operator wrote."


def _count_points(report: Report, fault: FaultType) -> tuple[str, ...]:
    results = [result for result in report.results if result.point.fault is fault]
    points = report.points[fault]
    not_reached = sum(result.reached is None for result in results)
    not_compared = sum(result.verdict is Verdict.NOT_COMPARED for result in results)
    checkpoints = sum(result.checkpoints for result in results if result.reached is not None)
    left_out = points - len(results)
    return tuple(map(str, (fault, points, len(results), left_out, not_reached, not_compared, checkpoints)))

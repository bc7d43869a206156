"""The result of a search, and its text. Pure."""

import shlex
import textwrap
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from kajitori.explore.verdict.findings import Finding, group_findings, suggest_rules
from kajitori.explore.verdict.points import FaultPoint, FaultType
from kajitori.explore.verdict.problems import Problem
from kajitori.explore.verdict.results import Result, Verdict
from kajitori.explore.verdict.usage import Usage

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
    FaultType.STALE: "The operator restarted after the test, with some or all caches from before its `{}`.",
    FaultType.DRIFT: "After the test, another client sent `{}`.",
}
_NO_POINT = {
    FaultType.MISS: "the test writes nothing that the operator reads. Create and change your resource in the test, "
    "not in the setup",
    FaultType.CONFLICT: "no update or patch of the operator has a resourceVersion. If it updates objects, let the test "
    "change your resource",
    FaultType.LAG: "the operator watches nothing that it writes. If it watches its children, let the test create some",
    FaultType.STALE: "the operator never lists with resourceVersion=0. With client-go 0.35 or later, run it with "
    "KUBE_FEATURE_WatchListClient=false",
    FaultType.DRIFT: "the test leaves no child that could be deleted. End it while an object exists that the operator "
    "created with a controller reference",
}
"""The reason, and how to get a point. The other faults have one at every write."""


@dataclass(slots=True)
class Report:
    total: int = 0
    """The number of fault points, including those beyond the limit."""
    planned: int = 0
    results: list[Result] = field(default_factory=list)
    hot_loops: list[Problem] = field(default_factory=list)
    """Those of the runs without faults."""
    faults_without_points: list[FaultType] = field(default_factory=list)
    other_points: Counter[FaultType] = field(default_factory=Counter)
    """The numbers of the points that a search with the default faults leaves out."""
    notes: set[str] = field(default_factory=set)
    usage: Usage = field(default_factory=Usage)

    def results_with(self, verdict: Verdict) -> list[Result]:
        return [result for result in self.results if result.verdict is verdict]

    @property
    def has_passed(self) -> bool:
        """A search that injected no fault has shown nothing."""
        if self.hot_loops or self.results_with(Verdict.FAILED) or self.results_with(Verdict.UNDECIDED):
            return False
        return any(result.reached is not None for result in self.results)


def format_progress(report: Report) -> str:
    result = report.results[-1]
    return f"[{len(report.results)}/{report.planned}] {result.point} {result.verdict}"


def format_summary(report: Report) -> str:
    counts = Counter(result.verdict for result in report.results)
    shown = [Verdict.PASSED, Verdict.FAILED, Verdict.NOT_REACHED]
    shown += [verdict for verdict in (Verdict.UNDECIDED, Verdict.INTERMITTENT) if counts[verdict]]
    summary = "Fault points: " + ", ".join(f"{counts[verdict]} {verdict.lower()}" for verdict in shown)
    if interrupted := report.planned - len(report.results):
        summary += f", {interrupted} not tried (interrupted)"
    if skipped := report.total - report.planned:
        summary += f", {skipped} not tried (raise the limit of {report.planned} runs)"
    if report.hot_loops:
        summary += "; failed without faults"
    return summary


def format_report(report: Report, command_for: Callable[[FaultPoint], str] | None = None) -> str:
    """`command_for` returns the command that repeats one run. The programs' output is shown only for such a run,
    and for one that went wrong without its fault."""
    lines: list[str] = []
    if report.hot_loops:
        lines += ["FAILED without faults", *_list_problems(report.hot_loops)]
        if command_for is not None and report.results:
            # Every search begins with the runs without faults, and one point is the shortest.
            lines.append(f"  Repeat: {command_for(report.results[0].point)}")
        lines += [*_suggest_ignore(report.hot_loops), ""]
    for finding in group_findings(report.results):
        example = finding.results[0]
        lines += _describe_finding(finding)
        if command_for is not None:
            lines.append(f"  Repeat: {command_for(example.point)}")
        lines += _suggest_ignore([*example.problems, *finding.further_problems])
        if example.output and (report.total == 1 or example.reached is None):
            lines.append(example.output)
        lines.append("")
    lines += [f"NOT REACHED {result.point}" for result in report.results_with(Verdict.NOT_REACHED)]
    lines += report.usage.describe_denied() + report.usage.describe_unused()
    lines += [f"NOTE {note}" for note in (*sorted(report.notes), *_describe_coverage(report))]
    return "\n".join([*lines, format_summary(report)])


def _describe_finding(finding: Finding) -> Iterator[str]:
    example, *others = finding.results
    yield f"{example.verdict} {example.point}"
    if example.reached is None:
        yield "  The run failed although the fault was not injected, so the test or the operator is flaky."
    else:
        yield f"  {_FAULTS[example.point.fault].format(example.reached)}"
    if example.remark:
        yield f"  {example.remark}"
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


def _list_problems(problems: Sequence[Problem]) -> Iterator[str]:
    yield from (f"    {problem}" for problem in problems[:PROBLEMS_MAX])
    if len(problems) > PROBLEMS_MAX:
        yield f"    and {len(problems) - PROBLEMS_MAX} more differences"


def _suggest_ignore(problems: Sequence[Problem]) -> Iterator[str]:
    if rules := suggest_rules(problems):
        yield "  If this is intended: " + " ".join(f"--ignore {shlex.quote(rule)}" for rule in rules)


def _describe_coverage(report: Report) -> Iterator[str]:
    for fault in report.faults_without_points:
        yield f"There is no `{fault}` point, because {_NO_POINT[fault]}."
    if report.other_points:
        counts = ", ".join(f"{count} `{fault}`" for fault, count in report.other_points.items())
        yield f"Only the default faults were tried. `--faults all` adds these points: {counts}."

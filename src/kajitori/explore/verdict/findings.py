"""Groups the fault points that show the same cause."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from kajitori.explore.verdict.keys import Key, format_rule
from kajitori.explore.verdict.problems import Problem, Symptom
from kajitori.explore.verdict.results import Result, Verdict

FIELDS_MAX = 3
"""For an object with more differences, the suggested rules name their top-level fields."""


@dataclass(frozen=True, slots=True)
class Finding:
    results: list[Result]
    """They have one verdict. The first is the example."""

    @property
    def further_problems(self) -> list[Problem]:
        """Those that the example lacks."""
        example, *others = self.results
        problems = dict.fromkeys(problem for result in others for problem in result.problems)
        return [problem for problem in problems if problem not in example.problems]


def group_findings(results: Sequence[Result]) -> list[Finding]:
    """Points are one finding if they share a problem of the symptom that is closest to the cause."""
    findings: list[Finding] = []
    for verdict in (Verdict.FAILED, Verdict.UNDECIDED, Verdict.INTERMITTENT):
        findings += map(Finding, _group_by_cause([result for result in results if result.verdict is verdict]))
    return findings


def _group_by_cause(results: Sequence[Result]) -> list[list[Result]]:
    """The results with the fewest problems define the causes, so that a run with two bugs does not merge them."""
    problems_by_result = [_list_causes(result) for result in results]
    causes: list[set[Hashable]] = []
    for problems in sorted(problems_by_result, key=len):
        if all(problems.isdisjoint(cause) for cause in causes):
            causes.append(problems)
    groups = defaultdict[int, list[Result]](list)
    for result, problems in zip(results, problems_by_result, strict=True):
        groups[next(at for at, cause in enumerate(causes) if problems & cause)].append(result)
    return list(groups.values())


def _list_causes(result: Result) -> set[Hashable]:
    closest = min((problem.symptom for problem in result.problems), key=lambda symptom: symptom.value)
    problems = [problem for problem in result.problems if problem.symptom is closest]
    if closest is Symptom.UNREPAIRED:
        # One watch covers all children of a kind.
        return {(closest, problem.key.kind) for problem in problems if problem.key}
    if closest is Symptom.FAILURE:
        # An exit code does not tell causes apart, so only the faults at one write belong together.
        return {(result.point.write, result.point.number)}
    return set(problems)


def suggest_rules(problems: Sequence[Problem]) -> list[str]:
    """The arguments of `--ignore` that accept all these problems. Empty if no rule accepts one of them."""
    paths_by_key = defaultdict[Key, list[str]](list)
    for problem in problems:
        if problem.key is None:
            return []
        for key in (problem.key, *problem.followers):
            paths_by_key[key].append(problem.path)
    rules = (format_rule(key, path) for key, paths in paths_by_key.items() for path in _shorten(paths))
    return list(dict.fromkeys(rules))


def _shorten(paths: list[str]) -> list[str]:
    if "" in paths:
        return [""]
    if len(paths) <= FIELDS_MAX:
        return paths
    # All of `metadata` would also accept a loss or a loop.
    return [path if path.startswith("metadata.") else path.split(".")[0].split("[")[0] for path in paths]

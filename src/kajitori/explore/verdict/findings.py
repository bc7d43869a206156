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
    findings = []
    for verdict in (Verdict.FAILED, Verdict.UNDECIDED, Verdict.INTERMITTENT):
        remaining = [result for result in results if result.verdict is verdict]
        while remaining:
            group = _collect_related(remaining)
            findings.append(Finding(group))
            remaining = [result for result in remaining if result not in group]
    return findings


def _collect_related(results: Sequence[Result]) -> list[Result]:
    """The first result, and those that are connected with it through shared causes."""
    causes_by_result = [_list_causes(result) for result in results]
    causes = causes_by_result[0]
    while (connected := causes.union(*(each for each in causes_by_result if each & causes))) != causes:
        causes = connected
    return [result for result, own in zip(results, causes_by_result, strict=True) if own & causes]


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

"""Chooses the fault points that a limited number of runs should try. Pure."""

from collections import Counter, defaultdict
from collections.abc import Mapping

from kajitori.explore.verdict.points import FaultPoint, FaultType


def sample_points(phases: Mapping[FaultPoint, int], budget: int) -> list[FaultPoint]:
    """At most `budget` of the points, in their order. `phases` has each point's phase of the test.

    The kinds of fault take turns, and each takes the phase that has had the fewest runs. The same points always give
    the same sample.
    """
    if len(phases) <= budget:
        return list(phases)
    groups = defaultdict[tuple[FaultType, int], list[FaultPoint]](list)
    for point, phase in phases.items():
        groups[point.fault, phase].append(point)
    by_fault = Counter[FaultType]()
    by_phase = Counter[int]()
    by_group = Counter[tuple[FaultType, int]]()
    for _ in range(budget):
        unfinished = (group for group, points in groups.items() if by_group[group] < len(points))
        fault, phase = min(unfinished, key=lambda group: (by_fault[group[0]], by_group[group], by_phase[group[1]]))
        by_fault[fault] += 1
        by_phase[phase] += 1
        by_group[fault, phase] += 1
    chosen = {point for group, count in by_group.items() for point in _spread(groups[group], count)}
    return [point for point in phases if point in chosen]


def _spread(points: list[FaultPoint], count: int) -> list[FaultPoint]:
    """The first and the last of the points, and others at even distances."""
    if count == 1:
        return points[:1]
    return [points[at * (len(points) - 1) // (count - 1)] for at in range(count)]

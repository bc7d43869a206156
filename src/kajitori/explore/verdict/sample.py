"""Chooses the fault points that a limited number of runs should try. Pure."""

from collections import Counter, defaultdict
from collections.abc import Mapping

from kajitori.explore.verdict.points import FaultPoint, FaultType


def sample_points(phases: Mapping[FaultPoint, int], budget: int) -> list[FaultPoint]:
    """At most `budget` of the points, in their order. `phases` has each point's phase of the test.

    The kinds of fault take turns, and each takes the phase that has had the fewest runs. The same points always give
    the same sample, in whatever order the operator made its writes.
    """
    if len(phases) <= budget:
        return list(phases)
    groups = defaultdict[tuple[FaultType, int], list[FaultPoint]](list)
    faults = [fault for fault in FaultType if any(point.fault is fault for point in phases)]
    for point in sorted(phases, key=lambda point: (faults.index(point.fault), phases[point], str(point))):
        groups[point.fault, phases[point]].append(point)
    by_fault = Counter[FaultType]()
    by_phase = Counter[int]()
    by_group = Counter[tuple[FaultType, int]]()
    for _ in range(budget):
        unfinished = (group for group, points in groups.items() if by_group[group] < len(points))
        fault, phase = min(unfinished, key=lambda group: (by_fault[group[0]], by_group[group], by_phase[group[1]]))
        by_fault[fault] += 1
        by_phase[phase] += 1
        by_group[fault, phase] += 1
    chosen = set[FaultPoint]()
    for (fault, phase), count in by_group.items():
        chosen.update(_spread(groups[fault, phase], count, offset=faults.index(fault) / len(faults)))
    return [point for point in phases if point in chosen]


def _spread(points: list[FaultPoint], count: int, offset: float) -> list[FaultPoint]:
    """Points at even distances. `offset` is a fraction of that distance, so that each fault takes other writes."""
    shift = int(offset * len(points))
    return [points[(at * len(points) + shift) // count] for at in range(count)]

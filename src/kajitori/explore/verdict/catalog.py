"""Lists the fault points that the runs without faults give, and where each of them stops the test. Pure."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile

from kajitori.explore.verdict.checkpoints import END, Checkpoint, Position, Positions, Step
from kajitori.explore.verdict.contents import Fingerprints
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultPoint, FaultType, WriteContext, identify_writes, list_points

_AT_EVERY_WRITE = (FaultType.KILL, FaultType.REJECT, FaultType.LOSE)


@dataclass(frozen=True, slots=True)
class Entry:
    """What the runs without faults show about a fault point."""

    phase: int = 0
    """See `WriteContext`."""
    ordinal: int = 1
    """The write's number among those of its name, whatever their contents."""
    stops: tuple[Position | None, ...] = (None,)
    """The point takes one run for each. With None, the test runs to its end."""


def build_catalog(runs: Sequence[Outcome], positions: Positions, fingerprints: Fingerprints) -> dict[FaultPoint, Entry]:
    """The points of all kinds of fault. The first run that has a point describes it."""
    catalog: dict[FaultPoint, Entry] = {}
    entries = (
        *_list_operator_points(runs, positions, fingerprints),
        *_list_miss_points(runs),
        *_list_drift_points(runs, positions),
    )
    for point, entry in entries:
        catalog.setdefault(point, entry)
    return catalog


def _list_operator_points(
    runs: Sequence[Outcome], positions: Positions, fingerprints: Fingerprints
) -> Iterator[tuple[FaultPoint, Entry]]:
    contents = [[fingerprints.compute(context.content) for context in run.contexts] for run in runs]
    for run, identities in zip(runs, identify_writes([run.writes for run in runs], contents), strict=True):
        for at, identity in enumerate(identities):
            context = run.contexts[at] if at < len(run.contexts) else WriteContext()
            possible = run.possible[at] if at < len(run.possible) else ()
            for fault in (*_AT_EVERY_WRITE, *possible):
                clean_up = _find_clean_up(run, context, positions) if fault is FaultType.STALE else None
                # Old caches can harm the objects that still exist, and also bring back those that are gone.
                stops = (None,) if clean_up is None else (clean_up, None)
                yield identity.as_point(fault), Entry(context.phase, identity.ordinal, stops)


def _find_clean_up(run: Outcome, context: WriteContext, positions: Positions) -> Position | None:
    """The position at which the test begins to clean up after a write of the operator."""
    for checkpoint in run.checkpoints:
        if len(checkpoint.steps) >= context.steps and positions.covers(checkpoint, context.namespace):
            remaining = positions.select_steps(run.steps[len(checkpoint.steps) :], checkpoint.namespace)
            if _is_clean_up(remaining) and not _follows_deletion(checkpoint, positions):
                return positions.locate(checkpoint)
    return None


def _is_clean_up(steps: Sequence[Step]) -> bool:
    """Whether the steps begin with deletions that end the test, or that end a test case with its namespace."""
    deletions = list(takewhile(lambda step: step.is_deletion, steps))
    if len(deletions) == len(steps):
        return bool(deletions)
    return any(step.write.resource == "namespaces" for step in deletions)


def _follows_deletion(checkpoint: Checkpoint, positions: Positions) -> bool:
    steps = positions.select_steps(checkpoint.steps, checkpoint.namespace)
    return bool(steps) and steps[-1].is_deletion


def _list_miss_points(runs: Sequence[Outcome]) -> Iterator[tuple[FaultPoint, Entry]]:
    identities_by_run = identify_writes([[write for write, _ in run.missable] for run in runs])
    for run, identities in zip(runs, identities_by_run, strict=True):
        for identity, (_, context) in zip(identities, run.missable, strict=True):
            yield identity.as_point(FaultType.MISS), Entry(context.phase)


def _list_drift_points(runs: Sequence[Outcome], positions: Positions) -> Iterator[tuple[FaultPoint, Entry]]:
    """Each child is deleted at the last checkpoint that has it, unless the test may just have deleted its parent."""
    indexes = [positions.index(run.checkpoints) for run in runs]
    for phase, checkpoint in reversed(list(enumerate(runs[0].checkpoints))):
        position = positions.locate(checkpoint)
        if position is None or any(position not in index for index in indexes):
            continue
        if position != END and _follows_deletion(checkpoint, positions):
            continue
        children = [
            [child.write for child in each.children if positions.covers(each, child.namespace)]
            for index in indexes
            for each in index[position]
        ]
        for point in list_points(children, (FaultType.DRIFT,)):
            yield point, Entry(phase, stops=(None if position == END else position,))

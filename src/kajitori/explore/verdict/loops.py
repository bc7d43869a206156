"""Tells a hot loop from a periodic resync, by the pauses between an operator's writes."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from itertools import pairwise

from kajitori.explore.verdict.keys import VERSION, Key
from kajitori.explore.verdict.points import Write
from kajitori.explore.verdict.problems import Problem, Symptom

PAUSE_MIN_S = 0.5
"""A resync or a retry with backoff pauses for at least this long. The rate limit of client-go pauses for 0.2 s."""
HOT_S = 3.0
"""How long a loop has to run."""
PAUSED_SHARE_MAX = 1 / 3
"""On a busy machine, even a hot loop stalls for a part of the time."""
REPETITIONS_MIN = 3


@dataclass(frozen=True, slots=True)
class Attempt:
    """A write request of the operator, even if it failed."""

    write: Write
    key: Key
    at_s: float
    has_effect: bool


class Pace(Enum):
    HOT = auto()
    """The write is repeated without a pause, whether it changes something or not."""
    ENDLESS = auto()
    """Its changes are slower, but the operator is never idle."""
    PERIODIC = auto()
    """The operator is idle between its changes."""


@dataclass(frozen=True, slots=True)
class Loop:
    """A write that the operator still repeats at the end of a run."""

    write: Write
    key: Key
    pace: Pace
    has_effect: bool = True

    @property
    def action(self) -> Write:
        """What identifies the loop in another run, where the object may have another name."""
        return self.write.with_any_name()

    def as_problem(self) -> Problem:
        text = f"the operator never stops writing: {self.write}"
        if self.pace is Pace.HOT:
            text += ", in a hot loop" if self.has_effect else ", in a hot loop that changes nothing"
        return Problem(Symptom.LOOP, text, self.key, VERSION)


def find_hot_loops(attempts: Iterable[Attempt], now_s: float, duration_s: float = HOT_S) -> list[Loop]:
    """The writes that were repeated throughout the last `duration_s`."""
    start_s = now_s - duration_s
    loops = []
    for (write, key), repeated in _group_since(attempts, start_s).items():
        times_s = (start_s, *(each.at_s for each in repeated), now_s)
        gaps_s = (later - earlier for earlier, later in pairwise(times_s))
        paused_s = sum(gap_s for gap_s in gaps_s if gap_s >= PAUSE_MIN_S)
        if paused_s < PAUSED_SHARE_MAX * duration_s:
            loops.append(Loop(write, key, Pace.HOT, any(each.has_effect for each in repeated)))
    return loops


def find_repeated_changes(attempts: Iterable[Attempt], start_s: float, pace: Pace) -> list[Loop]:
    """The kinds of write that changed something again and again since `start_s`. The objects may have random names."""
    changes = defaultdict[Write, list[Attempt]](list)
    for attempt in attempts:
        if attempt.has_effect and attempt.at_s >= start_s:
            changes[attempt.write.with_any_name()].append(attempt)
    return [_summarize(repeated, pace) for repeated in changes.values() if len(repeated) >= REPETITIONS_MIN]


def _summarize(repeated: Sequence[Attempt], pace: Pace) -> Loop:
    first = repeated[0]
    if all(each.key == first.key for each in repeated):
        return Loop(first.write, first.key, pace)
    return Loop(first.write.with_any_name(), Key(first.key.kind, "", "*"), pace)


def _group_since(attempts: Iterable[Attempt], start_s: float) -> dict[tuple[Write, Key], list[Attempt]]:
    groups = defaultdict(list)
    for attempt in attempts:
        if attempt.at_s >= start_s:
            groups[attempt.write, attempt.key].append(attempt)
    return groups

"""The check of histories finds what a store must not do."""

import pytest

from tools.chaos.history import Outcome, Read, Seen, Write, faults

DONE, REJECTED, UNSURE = Outcome.DONE, Outcome.REJECTED, Outcome.UNSURE


def write(value: str | None, expect: int, revision: int, outcome: Outcome = DONE, at: float = 0.0) -> Write:
    return Write("/a", value, expect, at, at + 0.5, outcome, revision)


GOOD = (write("1", 0, 2, at=1), write("2", 2, 3, at=2), write(None, 3, 4, at=3), write("3", 0, 5, at=4))


def test_a_good_history_has_no_faults() -> None:
    reads = [Read("/a", 3, "2", 3, 2.4, 2.6), Read("/a", 4, None, 0, 3.6, 3.7)]
    watch = [Seen("/a", w.revision, w.value) for w in GOOD]
    assert faults(GOOD, reads, [watch]) == []


def test_write_with_an_unknown_outcome_may_or_may_not_be_applied() -> None:
    lost, seen = write("lost", 5, 0, UNSURE, 5), write("seen", 5, 0, UNSURE, 5)
    assert faults([*GOOD, lost, seen], [Read("/a", 6, "seen", 6, 7, 8)], []) == []
    assert seen.revision == 6 and not lost.revision


@pytest.mark.parametrize(
    ("writes", "reads", "watches", "fault"),
    [
        ([*GOOD, write("x", 3, 6, at=5)], [], [], "expected 3 and found 5"),
        ([*GOOD, write("x", 5, 0, REJECTED, 5)], [Read("/a", 6, "x", 6, 6, 7)], [], "was refused"),
        (GOOD, [Read("/a", 3, "1", 2, 2.4, 2.6)], [], "was read as 1"),
        (GOOD, [Read("/a", 3, "2", 3, 5, 6)], [], "was answered before it began"),
        (GOOD, [], [[Seen("/a", 2, "1"), Seen("/a", 3, "2"), Seen("/a", 5, "3")]], "lacks"),
        (GOOD, [], [[*(Seen("/a", w.revision, w.value) for w in GOOD), Seen("/a", 6, "3")]], "twice"),
    ],
)
def test_each_fault_in_a_history_is_found(
    writes: list[Write], reads: list[Read], watches: list[list[Seen]], fault: str
) -> None:
    assert any(fault in found for found in faults([*map(copy, writes)], reads, watches))


def copy(original: Write) -> Write:
    return write(original.value, original.expect, original.revision, original.outcome, original.began_s)

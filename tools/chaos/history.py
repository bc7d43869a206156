"""Checks a history of reads and writes of one store for linearizability.

Each write that was acknowledged names the revision at which it took effect, and each read the revision whose state it
shows. So the order of effects is known, and only has to fit: to the conditions of the writes, to the values that were
read, and to the time, in which an operation takes effect after it began and before it was acknowledged.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum


class Outcome(Enum):
    DONE = "done"
    REJECTED = "refused"
    """The store said that nothing was written."""
    UNSURE = "unsure"


@dataclass(slots=True)
class Write:
    """`value` is unique, or None for a deletion. `expect` is the revision that the key had to be at, 0 for absent."""

    key: str
    value: str | None
    expect: int
    began_s: float
    ended_s: float = float("inf")
    outcome: Outcome = Outcome.UNSURE
    revision: int = 0


@dataclass(frozen=True, slots=True)
class Read:
    """The key's value at a revision, None when it was absent, and the revision at which the value was written."""

    key: str
    revision: int
    value: str | None
    modified: int
    began_s: float
    ended_s: float


@dataclass(frozen=True, slots=True)
class Seen:
    """An event of a watch."""

    key: str
    revision: int
    value: str | None


def faults(writes: Sequence[Write], reads: Sequence[Read], watches: Sequence[Sequence[Seen]]) -> list[str]:
    """The contradictions in a history; none if it is linearizable."""
    found = list(_learn(writes, reads, watches))
    effects: dict[str, list[Write]] = defaultdict(list)
    for write in sorted((write for write in writes if write.revision), key=lambda write: write.revision):
        effects[write.key].append(write)
    found += _broken_chains(effects)
    found += _wrong_reads(effects, reads)
    found += _wrong_times(writes, reads)
    found += _wrong_events(writes, watches)
    return found


def _learn(writes: Sequence[Write], reads: Sequence[Read], watches: Sequence[Sequence[Seen]]) -> Iterator[str]:
    """Give writes without a response the revision at which others saw them."""
    by_value = {write.value: write for write in writes if write.value is not None}
    deletions = {write.revision: write for write in writes if write.value is None and write.revision}
    sightings: list[tuple[str, int, str | None]] = []
    sightings += [(read.key, read.modified, read.value) for read in reads if read.value is not None]
    sightings += [(seen.key, seen.revision, seen.value) for watch in watches for seen in watch]
    for key, revision, value in sorted(set(sightings), key=lambda sighting: sighting[1]):
        if value is None:
            if revision not in deletions:
                write = next(
                    (w for w in writes if w.key == key and w.value is None and not w.revision and _may_be(w)), None
                )
                if write is None:
                    yield f"{key} was deleted at {revision}, and nobody did it"
                else:
                    write.revision, deletions[revision] = revision, write
            continue
        write = by_value.get(value)
        if write is None or write.outcome is Outcome.REJECTED:
            yield f"{key} had the value {value} at {revision}, which was {'refused' if write else 'never written'}"
        elif write.revision not in (0, revision):
            yield f"{key} got the value {value} twice, at {write.revision} and {revision}"
        else:
            write.revision = revision


def _may_be(write: Write) -> bool:
    return write.outcome is Outcome.UNSURE


def _broken_chains(effects: dict[str, list[Write]]) -> Iterator[str]:
    """Each write must have found the key as the one before it left it."""
    for key, chain in effects.items():
        last = 0
        for write in chain:
            if write.expect != last:
                yield f"{key}: the write at {write.revision} expected {write.expect} and found {last}"
            last = write.revision if write.value is not None else 0


def _wrong_reads(effects: dict[str, list[Write]], reads: Iterable[Read]) -> Iterator[str]:
    for read in reads:
        chain = effects[read.key]
        before = bisect_right(chain, read.revision, key=lambda write: write.revision)
        wanted = chain[before - 1].value if before else None
        if read.value != wanted:
            yield f"{read.key} was {wanted} at {read.revision}, and was read as {read.value}"


def _wrong_times(writes: Iterable[Write], reads: Iterable[Read]) -> Iterator[str]:
    """An operation that began after another was acknowledged must not take effect before it."""
    done = [write for write in writes if write.outcome is Outcome.DONE]
    operations: list[Write | Read] = [*done, *reads]
    points = [(op.began_s, 0, op.revision, op) for op in operations]
    points += [(op.ended_s, 1, op.revision, op) for op in operations]
    newest, floors = 0, dict[int, int]()
    for _, ended, revision, op in sorted(points, key=lambda point: point[:3]):
        if not ended:
            floors[id(op)] = newest
            continue
        newest = max(newest, revision)
        if revision < floors[id(op)] or (isinstance(op, Write) and revision == floors[id(op)]):
            floor = floors[id(op)]
            yield f"{op.key}: {op.value} took effect at {revision}, though {floor} was answered before it began"


def _wrong_events(writes: Iterable[Write], watches: Sequence[Sequence[Seen]]) -> Iterator[str]:
    """Each watch must show every write once, in order."""
    wanted = sorted((write.revision, write.key, write.value) for write in writes if write.revision)
    for number, watch in enumerate(watches):
        found = [(seen.revision, seen.key, seen.value) for seen in watch]
        if found != wanted:
            missing, extra = set(wanted) - set(found), set(found) - set(wanted)
            yield f"watch {number} lacks {sorted(missing)[:3]}, has {sorted(extra)[:3]} too, or is out of order"

"""Allocates random numbers from ranges: cluster IPs and node ports.

The lower band of a range is for users who ask for a certain number; other requests get one from it only when the rest
is taken (KEP-3070, KEP-3668). The taken numbers are those of the stored objects; a number for a write in progress is
held until that write is committed or rolled back.
"""

import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass


class Exhausted(Exception):
    """No number in the range is free."""


class AlreadyAllocated(Exception):
    """Another owner has the number."""


_FOREIGN = "another server"


@dataclass(frozen=True, slots=True)
class Span:
    """Numbers `first` to `first + size - 1`."""

    first: int
    size: int
    static_band: int = 0

    def __contains__(self, number: int) -> bool:
        return self.first <= number < self.first + self.size


def band(size: int, divisor: int, least: int, most: int) -> int:
    """The size of a range's lower band."""
    return 0 if size <= least else min(max(least, size // divisor), most)


class NumberPool:
    """Numbers with the UID of their owner. When `spans` changes, numbers that were given out stay taken."""

    # Random attempts before the range is searched from end to end.
    _ATTEMPTS = 32

    def __init__(self, spans: Sequence[Span], rng: random.Random) -> None:
        self.spans = spans
        """The ranges from which numbers are given out; they may overlap."""
        self._rng = rng
        self._owner: dict[int, str] = {}
        self._committed: dict[str, frozenset[int]] = {}

    def count(self, span: Span, free: bool) -> int:
        """How many numbers of a range are free, or how many are taken."""
        taken = sum(number in span for number in self._owner)
        return span.size - taken if free else taken

    def __contains__(self, number: int) -> bool:
        return any(number in span for span in self.spans)

    def take(self, number: int, owner: str, *, hold: bool = True) -> None:
        """Reserves a certain number; raises AlreadyAllocated. With `hold` false, only checks it."""
        if self._owner.get(number, owner) != owner:
            raise AlreadyAllocated
        if hold:
            self._owner[number] = owner

    def take_any(self, owner: str, *, hold: bool = True, besides: Iterable[int] = ()) -> int:
        """Reserves a free number that is not in `besides`; raises Exhausted. With `hold` false, only finds one."""
        number = self._free(frozenset(besides))
        if hold:
            self._owner[number] = owner
        return number

    def commit(self, owner: str, numbers: frozenset[int]) -> None:
        """Records that the stored object holds exactly these numbers."""
        for number in self._committed.get(owner, frozenset()) - numbers:
            self._release(number, owner)
        for number in numbers:
            # The first stored holder keeps the number: two can have it only if the store was edited by hand.
            self._owner.setdefault(number, owner)
        if numbers:
            self._committed[owner] = numbers
        else:
            self._committed.pop(owner, None)

    def roll_back(self, owner: str, numbers: Iterable[int]) -> set[int]:
        """Releases and returns those of the numbers that the stored object does not hold."""
        returned = set(numbers) - self._committed.get(owner, frozenset())
        for number in returned:
            self._release(number, owner)
        return returned

    def hold_foreign(self, number: int) -> None:
        """Withholds a number that another server has given out, but that memory does not know about yet."""
        self._owner.setdefault(number, _FOREIGN)

    def release_foreign(self, number: int) -> None:
        self._release(number, _FOREIGN)

    def _release(self, number: int, owner: str) -> None:
        if self._owner.get(number) == owner:
            del self._owner[number]

    def _free(self, besides: frozenset[int]) -> int:
        """A free number. The spans are tried in random order, as upstream does."""
        spans = self.spans if len(self.spans) < 2 else self._rng.sample(self.spans, len(self.spans))
        for span in spans:
            if (number := self._free_of(span, besides)) is not None:
                return number
        raise Exhausted

    def _free_of(self, span: Span, besides: frozenset[int]) -> int | None:
        end = span.first + span.size
        begin = span.first + span.static_band
        for _ in range(self._ATTEMPTS if begin < end else 0):
            number = self._rng.randrange(begin, end)
            if number not in self._owner and number not in besides:
                return number
        for band in (range(begin, end), range(span.first, begin)):
            for number in band:
                if number not in self._owner and number not in besides:
                    return number
        return None

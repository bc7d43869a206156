"""Keeps keys sorted in chunks: a new key among 150,000 moves only the rest of its chunk."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from itertools import chain

CHUNK_MAX = 1024


class KeyOrder:
    """A sorted set of strings. Its costs grow with the number of chunks, which are never empty."""

    def __init__(self) -> None:
        self._chunks: list[list[str]] = []
        self._firsts: list[str] = []
        """The first key of every chunk, for finding the chunk of a key."""

    def _position(self, key: str) -> int:
        """The index of the chunk in which a key is, or would be."""
        return max(bisect_right(self._firsts, key) - 1, 0)

    def add(self, key: str) -> None:
        """Adds a key that is not in the set."""
        if not self._chunks:
            self._chunks, self._firsts = [[key]], [key]
            return
        position = self._position(key)
        chunk = self._chunks[position]
        insort(chunk, key)
        self._firsts[position] = chunk[0]
        # Split a full chunk, so that an insertion never has to move many keys.
        if len(chunk) > CHUNK_MAX:
            half = chunk[CHUNK_MAX // 2 :]
            del chunk[CHUNK_MAX // 2 :]
            self._chunks.insert(position + 1, half)
            self._firsts.insert(position + 1, half[0])

    def remove(self, key: str) -> None:
        """Removes a key that is in the set."""
        position = self._position(key)
        chunk = self._chunks[position]
        del chunk[bisect_left(chunk, key)]
        if chunk:
            self._firsts[position] = chunk[0]
        else:
            del self._chunks[position], self._firsts[position]

    def between(self, start: str = "", end: str | None = None) -> Iterator[str]:
        """Keys from `start` on and before `end`. Do not change the set while iterating."""
        return chain.from_iterable(chunk[low:high] for chunk, low, high in self._spans(start, end))

    def count(self, start: str = "", end: str | None = None) -> int:
        """The number of keys from `start` on and before `end`."""
        return sum(high - low for _, low, high in self._spans(start, end) if high > low)

    def _spans(self, start: str, end: str | None) -> Iterator[tuple[list[str], int, int]]:
        """Each chunk that overlaps the range, with the start and end index of the overlap."""
        first = self._position(start)
        for position in range(first, len(self._chunks)):
            if end is not None and self._firsts[position] >= end:
                return
            chunk = self._chunks[position]
            low = bisect_left(chunk, start) if position == first else 0
            high = len(chunk) if end is None or chunk[-1] < end else bisect_left(chunk, end)
            yield chunk, low, high

"""The clock of the simulation."""

from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from typing import Any


class Events:
    """Calls functions in the order of their times. Nothing happens between two events, so the clock jumps."""

    def __init__(self) -> None:
        self.now_s = 0.0
        self._heap: list[tuple[float, int, Callable[[Any], None], Any]] = []
        self._numbers = count()

    def at[T](self, time_s: float, action: Callable[[T], None], subject: T) -> None:
        """Plan the call `action(subject)`. Events of the same time happen in the order of their planning."""
        heappush(self._heap, (time_s, next(self._numbers), action, subject))

    def run_until(self, until_s: float) -> None:
        """Let all events before this time happen, also those that they plan."""
        heap = self._heap
        while heap and heap[0][0] < until_s:
            self.now_s, _, action, subject = heappop(heap)
            action(subject)
        self.now_s = until_s

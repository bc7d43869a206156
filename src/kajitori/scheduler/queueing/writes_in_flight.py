"""Bounds the scheduler's unfinished writes, without letting those of one namespace stop the others."""

import asyncio
from typing import NamedTuple

from kajitori.kit.clock import Clock
from kajitori.scheduler.queueing.queue import SchedulingQueue

OVERDUE_S = 1.0


class _Write(NamedTuple):
    namespace: str
    began_s: float


class WritesInFlight:
    """At `limit` writes, all scheduling pauses, which keeps the queue's order. If the oldest is overdue, for example
    because of a webhook, only its namespace waits for its writes, and they no longer count."""

    def __init__(self, clock: Clock, queue: SchedulingQueue, limit: int) -> None:
        self._clock = clock
        self._queue = queue
        self._limit = limit
        self._counted: dict[asyncio.Task[None], _Write] = {}
        """The oldest comes first."""
        self._overdue: dict[asyncio.Task[None], _Write] = {}
        """Each holds its namespace in the queue."""

    def __len__(self) -> int:
        return len(self._counted) + len(self._overdue)

    def add(self, task: asyncio.Task[None], namespace: str) -> None:
        self._counted[task] = _Write(namespace, self._clock.monotonic())

    def discard(self, task: asyncio.Task[None]) -> None:
        self._counted.pop(task, None)
        if write := self._overdue.pop(task, None):
            self._queue.release(write.namespace)

    def make_room(self) -> float:
        """Return 0 if the next attempt may begin, or else the seconds until the oldest write is overdue."""
        while len(self._counted) >= self._limit:
            oldest = next(iter(self._counted.values()))
            if (left_s := oldest.began_s + OVERDUE_S - self._clock.monotonic()) > 0:
                return left_s
            for task in [task for task, write in self._counted.items() if write.namespace == oldest.namespace]:
                self._overdue[task] = self._counted.pop(task)
                self._queue.hold(oldest.namespace)
        return 0.0

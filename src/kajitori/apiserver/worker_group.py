"""A worker's view of the other processes of its API server (docs/internals/decisions/0025-api-server-processes.md).

Every worker serves requests from its own watch cache. The first one also does the work that a server does only once.
Workers call each other through the main process, whose side is `workers/call_router.py`.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from kajitori.apiserver.shared_seats import SeatTable, table_size
from kajitori.kit.clock import Clock, within
from kajitori.kit.link import Link, LinkError
from kajitori.kit.shared_numbers import SharedNumbers
from kajitori.storage.interface import Unavailable

CALL_S = 60.0
"""The limit for a call to another worker, which is upstream's limit for a request."""
_WORKERS, _ENDED_LOOPS, _COMMITTED = range(3)
"""Places in the shared memory. A revision for each worker follows, and then the table of seats."""


def shared_memory(workers: int) -> SharedNumbers:
    memory = SharedNumbers.create(_COMMITTED + 1 + workers + table_size(workers))
    memory.values[_WORKERS] = workers
    return memory


def seat_table(memory: SharedNumbers) -> SeatTable:
    workers = memory.values[_WORKERS]
    return SeatTable(memory.values[_COMMITTED + 1 + workers :], workers, memory.second_lock())


def committed(memory: SharedNumbers) -> memoryview:
    """The place of the newest revision of a store that the main process holds."""
    return memory.values[_COMMITTED : _COMMITTED + 1]


def end_all_loops(memory: SharedNumbers) -> None:
    """For the main process, while the first worker cannot start."""
    memory.values[_ENDED_LOOPS] = (1 << 64) - 1


class WorkerGroup:
    """`number` counts from 1. `identity` is the same for all workers, and changes with each start of the server.
    Arguments and results of calls are plain values (`kit.link`)."""

    def __init__(self, number: int, identity: str, memory: SharedNumbers, link: Link, clock: Clock) -> None:
        self.number = number
        self.identity = identity
        self.is_first = number == 1
        self.lock = memory.lock
        self.revisions = memory.values[_COMMITTED : _COMMITTED + 1 + memory.values[_WORKERS]]
        """The greatest is the newest revision that a client may have learned from this server."""
        self.seats = seat_table(memory)
        self.restart: Callable[[], None] = lambda: None
        """Stops this worker, which the main process then starts again."""
        self._values = memory.values
        self._link = link
        self._clock = clock

    @property
    def ended_loops(self) -> int:
        """One bit for each background loop of the first worker that is no longer running."""
        return self._values[_ENDED_LOOPS]

    @ended_loops.setter
    def ended_loops(self, bits: int) -> None:
        self._values[_ENDED_LOOPS] = bits

    def announce(self, revision: int) -> None:
        """Call this before a client learns of a revision of a store that the main process does not hold."""
        if revision > self.revisions[self.number]:
            self.revisions[self.number] = revision

    def offer(self, name: str, function: Callable[..., Awaitable[Any]]) -> None:
        """Lets other processes call a function of this one."""
        self._link.handlers[name] = function

    def in_first[T](self, name: str, function: Callable[..., Awaitable[T]]) -> Callable[..., Awaitable[T]]:
        """The function of the first worker. It raises Unavailable while that worker restarts."""
        if self.is_first:
            self.offer(name, function)
            return function
        return lambda *arguments: self.call("first", name, *arguments)

    def in_all[T](self, name: str, function: Callable[..., Awaitable[T | None]]) -> Callable[..., Awaitable[T | None]]:
        """A function that runs in all workers that respond. It returns the first result that is not None."""
        self.offer(name, function)
        return lambda *arguments: self.call("all", name, *arguments)

    async def call(self, name: str, *arguments: Any) -> Any:
        """Calls the main process. Raises Unavailable."""
        try:
            return await within(self._clock, CALL_S, self._link.call(name, *arguments))
        except (LinkError, TimeoutError) as error:
            why = str(error) or f"no response within {CALL_S:.0f} s"
            raise Unavailable(f"another process of the API server is unavailable ({why}): try again") from None


def is_leading(worker_group: WorkerGroup | None) -> bool:
    """Whether this process does the work that a server does only once: it is the only one, or the first worker."""
    return worker_group is None or worker_group.is_first

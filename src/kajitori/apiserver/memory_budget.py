"""One budget for the memory that clients occupy in a process (docs/internals/decisions/0030-memory-budget.md).

Connections hold memory while they wait for their client: unfinished requests and unsent responses. That cannot be
rejected in advance, so the connections that have made no progress for longest are evicted when the budget is exceeded.
Work on a large document reserves its memory first, and waits or is rejected if there is none.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from operator import attrgetter

from kajitori.api.errors import TooManyRequests
from kajitori.kit.clock import Clock, Timer, within

DEFAULT_BYTES = 256 << 20
SMALL_BYTES = 16 << 10
"""Requests and responses up to this size are not counted, and so never rejected."""
STALLED_S = 1.0
"""A client is stalled if it has not transferred a sixteenth of what it holds for this long."""
WAIT_S = 15.0
"""The longest wait for a reservation, as for a seat of priority and fairness."""
EXHAUSTED = "the API server has no memory left for large requests (--request-memory): try again later"


class Account:
    """The memory of one connection. `evict` must release it, or close the connection."""

    __slots__ = (
        "_budget",
        "_mark",
        "_queued",
        "evict",
        "incoming",
        "is_busy",
        "outgoing",
        "progress_s",
        "retained",
        "retains",
    )

    def __init__(self, budget: MemoryBudget, evict: Callable[[], None]) -> None:
        self._budget = budget
        self._mark = self._queued = 0
        self.evict = evict
        self.incoming = self.outgoing = self.retained = 0
        self.is_busy = False
        self.progress_s = budget.clock.monotonic()
        self.retains: Callable[[], int] | None = None
        """Estimates the bytes of replaced objects that the current response keeps alive; `retained` is its last result.
        Responses share these objects, so the estimate counts only against stalled clients."""

    def update(self, incoming: int, outgoing: int, transferred: int, *, queued: int, is_busy: bool) -> None:
        """`transferred` counts all bytes of the connection, and `queued` its buffers in `MemoryBudget.hold`. A busy
        connection waits for the server, not for its client, and is not evicted. May evict any other, or this one."""
        held = self.incoming + self.outgoing + self._queued + self.retained
        if transferred - self._mark >= max(SMALL_BYTES, held // 16):
            self._mark, self.progress_s = transferred, self._budget.clock.monotonic()
        self._queued, self.is_busy = queued, is_busy
        self._budget.charge(self, incoming, outgoing)

    def release(self) -> None:
        self._budget.charge(self, 0, 0)


class MemoryBudget:
    """Incoming bytes, which need no credentials, may take half of the limit, and so may reservations. New work is
    admitted up to three quarters, which leaves the rest to responses that have begun."""

    def __init__(self, clock: Clock, limit: int = DEFAULT_BYTES) -> None:
        self.clock = clock
        self.limit = limit
        self.incoming = self.outgoing = self.reserved = 0
        self.history = 0
        """The watch history of all kinds. It is not part of `used`, because it gives way to clients."""
        self.evicted = self.rejected = 0
        self._accounts: dict[Account, None] = {}
        self._shared: dict[int, int] = {}
        """The number of connections that have yet to send a buffer, by its id."""
        self._waiting: Counter[str] = Counter()
        self._released = asyncio.Event()
        self._sweep: Timer | None = None
        self._is_evicting = False

    @property
    def used(self) -> int:
        return self.incoming + self.outgoing + self.reserved

    @property
    def history_max(self) -> int:
        """The bytes that clients leave, up to a quarter. A sixteenth stays, or all watchers would list again."""
        return min(max(self.limit - self.used, self.limit // 16), self.limit // 4)

    # Connections

    def charge(self, account: Account, incoming: int, outgoing: int) -> None:
        outgoing = self._capped(outgoing)
        self.incoming += incoming - account.incoming
        self.outgoing += outgoing - account.outgoing
        account.incoming, account.outgoing = incoming, outgoing
        if not (incoming or outgoing):
            self._accounts.pop(account, None)
            return
        self._accounts[account] = None
        if account.retains is not None and self._sweep is None:
            self._sweep = self.clock.call_later(STALLED_S, self._count_retained)
        if not self._is_evicting:
            self._evict_while(lambda: self.incoming > self.limit // 2, lambda each: each.incoming > 0)
            self._evict_while(lambda: self.used > self.limit, lambda _: True)

    def hold(self, data: bytes) -> None:
        """Counts a buffer until `drop`, and only once if many connections send it. Call `Account.update` afterwards."""
        holders = self._shared[id(data)] = self._shared.get(id(data), 0) + 1
        if holders == 1:
            self.outgoing += self._capped(len(data))

    def drop(self, data: bytes) -> None:
        if holders := self._shared.pop(id(data)) - 1:
            self._shared[id(data)] = holders
        else:
            self.outgoing -= self._capped(len(data))

    def _capped(self, size: int) -> int:
        """No single request counts for more, so that one that is larger than the budget is served by itself."""
        return min(size, self.limit * 3 // 8)

    def _evict_while(self, is_short: Callable[[], bool], may_go: Callable[[Account], bool]) -> None:
        self._is_evicting = True
        try:
            while is_short():
                candidates = (each for each in self._accounts if not each.is_busy and may_go(each))
                if (account := min(candidates, key=attrgetter("progress_s"), default=None)) is None:
                    return
                self.evicted += 1
                account.progress_s = self.clock.monotonic()  # time to read its rejection
                account.evict()
        finally:
            self._is_evicting = False

    def _evict_stalled_while(self, is_short: Callable[[], bool]) -> None:
        stalled_s = self.clock.monotonic() - STALLED_S
        self._evict_while(is_short, lambda each: each.progress_s <= stalled_s)

    def _count_retained(self) -> None:
        self._sweep = None
        for account in self._accounts:
            if account.retains is not None:
                account.retained = self._capped(account.retains())
                self._sweep = self._sweep or self.clock.call_later(STALLED_S, self._count_retained)
        self._evict_stalled_while(lambda: self.used + sum(each.retained for each in self._accounts) > self.limit)

    # Work

    def admit(self) -> None:
        """Call this before a large streamed response. Raises TooManyRequests."""
        if not self._make_room(0):
            raise self._rejection()

    @asynccontextmanager
    async def reserve(self, size: int, user: str, waiting_bytes: int = 0) -> AsyncIterator[None]:
        """Reserves `size` bytes. The request holds `waiting_bytes` while it waits for them, and the waiting requests of
        one user may hold a quarter of the limit. Raises TooManyRequests."""
        size = self._capped(size)
        if not self._fits(size):
            await self._wait(size, user, waiting_bytes)
        self.reserved += size
        try:
            yield
        finally:
            self.reserved -= size
            self._released.set()
            self._released.clear()

    async def _wait(self, size: int, user: str, waiting_bytes: int) -> None:
        deadline_s = self.clock.monotonic() + WAIT_S
        self._waiting[user] += waiting_bytes
        try:
            if self._waiting[user] > self.limit // 4:
                raise self._rejection()
            while not self._fits(size):
                if self.clock.monotonic() >= deadline_s:
                    raise self._rejection()
                with suppress(TimeoutError):  # connections drain or stall without notice
                    await within(self.clock, STALLED_S / 4, self._released.wait())
        finally:
            self._waiting[user] -= waiting_bytes
            if not self._waiting[user]:
                del self._waiting[user]

    def _fits(self, size: int) -> bool:
        return self.reserved + size <= self.limit // 2 and self._make_room(size)

    def _make_room(self, size: int) -> bool:
        def is_short() -> bool:
            return self.used + size > self.limit * 3 // 4

        self._evict_stalled_while(is_short)
        return not is_short()

    def _rejection(self) -> TooManyRequests:
        self.rejected += 1
        return TooManyRequests(EXHAUSTED)

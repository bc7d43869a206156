"""Gives every request a seat: at once if one is free, otherwise after waiting in a queue, or rejects it (429).

    flow = control.flow_of(attributes)
    waited = None if control.enter(flow, width, mutating) else await control.wait(flow, width, mutating)
    try: ...
    finally: control.leave(flow, width, mutating, waited)

All this happens on the event loop, so one process needs no locks (for several, see `shared_level`). While seats are
free, a request costs two dictionary look-ups and a few additions, without a timer or a task.
"""

import asyncio
import math
from collections import deque
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import partial
from weakref import WeakValueDictionary

from kajitori.api.errors import TooManyRequests
from kajitori.api.meta import name_of
from kajitori.api.resource import Resource
from kajitori.apiserver.flow.configuration import Configuration, level_name
from kajitori.apiserver.flow.counters import SchemaCounters
from kajitori.apiserver.flow.level import Level
from kajitori.apiserver.flow.limits import allocate
from kajitori.apiserver.flow.matching import distinguisher
from kajitori.apiserver.flow.queues import QueuedRequest, deal
from kajitori.apiserver.flow.shared_level import SharedLevel
from kajitori.apiserver.requests.interfaces import Attributes, Objects
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock, Timer
from kajitori.kit.deadlines import Deadlines
from kajitori.kit.numbers import unsigned
from kajitori.kit.shares import SharedSlots, spare_for

WAIT_S_MAX = 15.0
"""Longest wait for a seat, a quarter of upstream's request timeout; then the request is rejected."""
DIVIDE_EVERY_S = 1.0
"""Seats are divided again at most this often, and only while requests lack them."""
POLL_S = 0.002
"""While requests wait, a worker checks this often for seats that other workers have returned."""
OBJECTS_A_SEAT, LIST_WIDTH_MAX = 100, 10
WRITES_OF_ONE_MIN = 200
"""A flow's writes of one kind in one namespace can have a third of the server's seats, and at least this many."""
_HALF_LIFE_S = 300.0
_REMEMBERED_MAX = 4096
"""Most remembered flows: requests of one user and kind share an entry. When this is reached, all are forgotten and
looked up again."""
_PATH_MAX = 256
_REJECTION = "Too many requests, please try again later."
Future = asyncio.Future[None]
RETRY_AFTER_S_MAX = 32


class Flow:
    """Requests that are treated alike: those of one schema, from one user or for one namespace."""

    __slots__ = ("counters", "headers", "identity", "level", "lines", "writes")

    def __init__(self, level: Level, counters: SchemaCounters, identity: str, schema_uid: str) -> None:
        self.level, self.counters, self.identity = level, counters, identity
        self.writes: SharedSlots | None = None
        """The slots of this user or namespace, unless the level is exempt. A write takes one before its seat."""
        self.headers = (
            ("X-Kubernetes-PF-FlowSchema-UID", schema_uid),
            ("X-Kubernetes-PF-PriorityLevel-UID", level.uid),
        )
        self.lines = "".join(f"{name}: {value}\r\n" for name, value in self.headers).encode("latin-1")
        """The same headers as sent over the connection."""


class FlowControl:
    """`total` is the sum of upstream's max-requests-inflight and max-mutating-requests-inflight. `count_of` returns the
    number of objects of a kind; `next_turn` calls back in the event loop's next turn. With `worker_group`, the seats
    are those of all workers together."""

    def __init__(
        self,
        clock: Clock,
        total: int = 600,
        count_of: Callable[[Resource], int] = lambda resource: 0,
        next_turn: Callable[[Callable[[], None]], object] | None = None,
        worker_group: WorkerGroup | None = None,
    ) -> None:
        self._clock = clock
        self._total = total
        self._table = worker_group.seats if worker_group is not None else None
        self._count_of = count_of
        self._writes_of_one = max(total // 3, WRITES_OF_ONE_MIN)
        self._writes: WeakValueDictionary[tuple[str, str], SharedSlots] = WeakValueDictionary()
        """By level, and user or namespace. Fair queuing only decides who gets a seat that becomes free, but writes
        that wait for a webhook free none, and would borrow all that the other levels can lend."""
        self._flows: BoundedCache[tuple[object, ...], Flow] = BoundedCache(
            shortcuts.cache_size("access-decisions", _REMEMBERED_MAX)
        )
        self._share_deadlines = Deadlines(clock, WAIT_S_MAX)
        self._retry: dict[str, RetryAfter] = {}
        self._stops: list[Callable[[], None]] = []
        self._divided_s = self._table.divided_s if self._table is not None else [-math.inf]
        """One number, which all workers have in common."""
        self._polled: set[Level] = set()
        self._poll_timer: Timer | None = None
        self._timer: Timer | None = None
        self._next_turn = next_turn
        self.schema_counters: dict[tuple[str, str], SchemaCounters] = {}
        """The counts by names of level and schema."""
        self.reading = self.mutating = 0
        self.configuration = Configuration(
            total,
            Level
            if worker_group is None
            else partial(SharedLevel, table=worker_group.seats, column=worker_group.number - 1),
        )
        self.configuration.changed = self._changed

    def start(self, objects: Objects) -> None:
        self._stops = self.configuration.follow(objects)

    def stop(self) -> None:
        for stop in self._stops:
            stop()
        for timer in (self._timer, self._poll_timer):
            if timer is not None:
                timer.cancel()

    def flow_of(self, asked: Attributes) -> Flow:
        user = asked.user
        where = asked.namespace if asked.resource else asked.path
        key = (user.name, where, asked.verb, asked.resource, asked.group, asked.subresource, user.groups)
        flow = self._flows.get(key)
        if flow is None:
            flow = self._classify(asked)
            if len(where) <= _PATH_MAX:
                self._flows[key] = flow
        return flow

    def _classify(self, asked: Attributes) -> Flow:
        schema = self.configuration.schema_of(asked)
        level, name = self.configuration.levels[level_name(schema)], name_of(schema)
        counters = self.schema_counters.get((level.name, name))
        if counters is None:
            counters = self.schema_counters[level.name, name] = SchemaCounters()
        owner = distinguisher(schema["spec"], asked)
        flow = Flow(level, counters, f"{name}\0{owner}", schema["metadata"].get("uid", ""))
        if not level.exempt:
            # The spare slots let an operator renew its Lease while its other writes wait for a webhook.
            new_slots = SharedSlots(self._writes_of_one, spare_for(self._writes_of_one))
            flow.writes = self._writes.setdefault((level.name, owner), new_slots)
        return flow

    def width_of(self, flow: Flow, resource: Resource, query: Query) -> int:
        """Seats of a LIST, or of a WATCH that begins with one, according to the number of objects of the kind."""
        objects = self._count_of(resource)
        if objects <= OBJECTS_A_SEAT:
            return 1
        objects = unsigned(query.get("limit"), objects) or objects
        begins_here = query.flag("sendInitialEvents") or query.get("resourceVersion") in ("", "0")
        if query.flag("watch") and not begins_here:
            return 1
        return max(1, min(-(-objects // OBJECTS_A_SEAT), LIST_WIDTH_MAX, flow.level.width_max))

    def enter(self, flow: Flow, width: int, mutating: bool) -> bool:
        """Takes a seat if one is free; returns whether it did. If so, `leave` must follow."""
        level = flow.level
        in_use = level.in_use + width
        if level.queues.waiting or (in_use > level.limit and not level.claim(width)):
            return False
        level.in_use = in_use
        if in_use > level.peak:
            level.peak = in_use
        self._count(flow.counters, width, mutating)
        return True

    def _count(self, counters: SchemaCounters, width: int, mutating: bool) -> None:
        counters.dispatched += 1
        counters.executing += 1
        counters.seats += width
        if mutating:
            self.mutating += 1
        else:
            self.reading += 1

    async def wait(self, flow: Flow, width: int, mutating: bool) -> QueuedRequest:
        """Waits for a seat, after `enter` found none. Raises TooManyRequests."""
        level, counters = flow.level, flow.counters
        self._short()
        if self.enter(flow, width, mutating):
            return QueuedRequest("", width, self._clock.monotonic(), None)
        owner: Future = asyncio.get_running_loop().create_future()
        waiting = QueuedRequest(flow.identity, width, self._clock.monotonic(), owner)
        hand = deal(flow.identity, level.shape) if level.shape is not None else ()
        if reason := level.rejects(waiting, hand):
            raise self._reject(flow, reason)
        counters.enqueued(width, level.queues.length(waiting.queue))
        self._publish(level)
        timer = self._clock.call_later(WAIT_S_MAX, lambda: _give_up(owner))
        try:
            await owner
        except TimeoutError:
            raise self._reject(flow, "time-out") from None
        except asyncio.CancelledError:
            if owner.done() and not owner.cancelled() and owner.exception() is None:
                self._release(flow.level, width)  # the seat was assigned at the moment of the cancellation
            else:
                counters.count_rejection("cancelled")
            raise
        finally:
            timer.cancel()
            waited_s = self._clock.monotonic() - waiting.arrived_s
            seated = owner.done() and not owner.cancelled() and owner.exception() is None
            if waiting.queued:
                level.queues.leave(waiting)
            counters.dequeued(width, waited_s, seated)
        self._count(counters, width, mutating)
        return waiting

    async def wait_for_share(self, flow: Flow, target: tuple[str, str], resource: str) -> None:
        """Waits for a slot of `flow.writes`, after `try_acquire` found none. Raises TooManyRequests."""
        assert flow.writes is not None
        if flow.writes.count_waiting() >= 2 * self._writes_of_one:
            raise self._reject(flow, "queue-full")
        try:
            await self._share_deadlines.within(flow.writes.acquire(target, resource))
        except TimeoutError:
            raise self._reject(flow, "time-out") from None

    def leave(
        self, flow: Flow, width: int, mutating: bool, waited: QueuedRequest | None, *, is_list: bool = False
    ) -> None:
        counters = flow.counters
        counters.executing -= 1
        counters.seats -= width
        if mutating:
            self.mutating -= 1
        else:
            self.reading -= 1
        level = flow.level
        if waited is not None and waited.queue >= 0:
            level.queues.finished(waited, self._clock.monotonic() - waited.started_s)
        if (width > 1 or is_list) and self._next_turn is not None:
            # A LIST is served without a pause, so its seats are returned in the loop's next turn. Otherwise all LISTs
            # that have arrived would be served before anything else.
            self._next_turn(lambda: self._release(level, width))
            return
        level.in_use -= width
        if level.queues.waiting or level.is_entered:
            self._dispatch(level)

    def _release(self, level: Level, width: int) -> None:
        level.in_use -= width
        if level.queues.waiting or level.is_entered:
            self._dispatch(level)

    def _dispatch(self, level: Level) -> None:
        for waiting in level.admitted():
            owner = waiting.owner
            assert isinstance(owner, asyncio.Future)
            if owner.done():  # it was cancelled or timed out, and its task has not run since
                level.in_use -= waiting.width
            else:
                waiting.started_s = self._clock.monotonic()
                owner.set_result(None)
        self._publish(level)

    def _publish(self, level: Level) -> None:
        if self._table is None:
            return
        level.publish()
        if level.queues.waiting:
            self._polled.add(level)
            self._poll_timer = self._poll_timer or self._clock.call_later(POLL_S, self._poll)

    def _poll(self) -> None:
        levels, self._polled, self._poll_timer = self._polled, set(), None
        for level in levels:
            self._dispatch(level)

    def _reject(self, flow: Flow, reason: str) -> TooManyRequests:
        flow.counters.count_rejection(reason)
        retry = self._retry.setdefault(flow.level.name, RetryAfter())
        return TooManyRequests(_REJECTION, retry.rejected(self._clock.monotonic()))

    # Lending and borrowing

    def _short(self) -> None:
        """A request found no seat: divides the seats again, now or when `DIVIDE_EVERY_S` has passed."""
        if self._timer is not None:
            return
        elapsed_s = self._divide(DIVIDE_EVERY_S)
        self._timer = self._clock.call_later(max(DIVIDE_EVERY_S - elapsed_s, 0.0) or DIVIDE_EVERY_S, self._again)

    def _again(self) -> None:
        self._timer = None
        self._divide(DIVIDE_EVERY_S / 2)  # unless another worker has just done it
        if any(level.queues.waiting for level in self.configuration.levels.values()):
            self._timer = self._clock.call_later(DIVIDE_EVERY_S, self._again)

    def _divide(self, after_s: float) -> float:
        """Each level keeps the seats that it needed lately, up to its own share; the rest goes to levels that can use
        them. Returns the time since the last division, and does nothing if that is less than `after_s`."""
        levels = [level for level in self.configuration.levels.values() if not level.exempt]
        elapsed_s = 0.0
        with suppress(BlockingIOError), self._table.lock if self._table is not None else nullcontext():
            now_s = self._clock.monotonic()
            if (elapsed_s := now_s - self._divided_s[0]) < after_s:
                return elapsed_s
            self._divided_s[0] = now_s
            is_recent = elapsed_s <= 10 * DIVIDE_EVERY_S  # older demand is ignored
            demands = [level.demand_of(0.5 ** (elapsed_s / _HALF_LIFE_S) if is_recent else 0.0) for level in levels]
            for level, seats in zip(levels, allocate(self._total, demands), strict=True):
                level.grant(seats)
        for level in levels:
            self._dispatch(level)
        return elapsed_s

    def _changed(self) -> None:
        self._flows.clear()
        known = {(level_name(schema), name_of(schema)) for schema in self.configuration.schemas}
        for key in [key for key, counters in self.schema_counters.items() if key not in known and not counters.busy]:
            del self.schema_counters[key]
        for name in self._retry.keys() - self.configuration.levels.keys():
            del self._retry[name]
        for level in self.configuration.levels.values():
            self._dispatch(level)


def _give_up(owner: Future) -> None:
    if not owner.done():
        owner.set_exception(TimeoutError())


class RetryAfter:
    """How long a client that one priority level has rejected should wait.

    The time doubles up to 32 s while requests are rejected, and is one second less after each calm second, as in
    upstream's tracker of dropped requests."""

    def __init__(self) -> None:
        self.seconds = 1
        self._rejected: deque[tuple[int, int]] = deque(maxlen=RETRY_AFTER_S_MAX)
        self._doubled_s = 0

    def rejected(self, now_s: float) -> int:
        """Counts a rejection; returns how many seconds its client should wait."""
        second = int(now_s)
        if self._rejected and self._rejected[-1][0] == second:
            self._rejected[-1] = (second, self._rejected[-1][1] + 1)
        else:
            self._reconsider(second)
            self._rejected.append((second, 1))
        return self.seconds

    def _reconsider(self, second: int) -> None:
        recent = sum(count for at, count in self._rejected if second - at <= self.seconds)
        if recent >= 3 * self.seconds and second - self._doubled_s >= self.seconds:
            self.seconds = min(2 * self.seconds, RETRY_AFTER_S_MAX)
            self._doubled_s = second
        elif recent < self.seconds and self.seconds > 1:
            self.seconds -= 1

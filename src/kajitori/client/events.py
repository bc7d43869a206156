"""Records events about objects, which `kubectl describe` and `kubectl events` show to users."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable

from kajitori.api.core import EVENT
from kajitori.api.errors import (
    AlreadyExists,
    InternalError,
    NotFound,
    ServiceUnavailable,
    StatusError,
    Timeout,
    TooManyRequests,
)
from kajitori.api.meta import Object, object_reference
from kajitori.client.event_actions import ENDED_AFTER_S, Actions
from kajitori.client.event_series import Correlator, Occurrence, Series, event_object, event_patch
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer

logger = logging.getLogger(__name__)

# Events waiting to be sent, as many as upstream keeps. When the queue is full, the oldest is dropped and a warning
# logged: events inform, nothing depends on them.
QUEUE_MAX = 1000
# A burst of a thousand pods makes a thousand events: too many to send one after the other.
SENT_AT_ONCE = 8
PAUSE_MAX_S = 1.0
WARN_EVERY_S = 60.0
# Upstream tries twelve times, ten seconds apart.
TRIES = 12
BACKOFF = Backoff(initial_s=1.0, max_s=20.0)
_PASSING = (Disconnected, InternalError, ServiceUnavailable, Timeout, TooManyRequests)

NORMAL = "Normal"
WARNING = "Warning"


class EventRecorder:
    """`event` never waits. Queued events are sent by a task that lives only while there is something to send.

    `busy` says whether the component is making more important requests: on average, one event per round trip is sent
    then, as upstream always does, so that they are held up less.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        component: str,
        host: str = "",
        busy: Callable[[], bool] = lambda: False,
    ) -> None:
        self._client = client
        self._clock = clock
        self._component = component
        self._host = host
        self._busy = busy
        self._queue: deque[tuple[Occurrence, Series | None]] = deque()
        """Occurrences. One that stands with a series only brings that series' count up to date."""
        self._dropped = 0
        """Since the start."""
        self._silent_until_s = 0.0
        self._correlator = Correlator()
        self._actions = Actions()
        self._look: Timer | None = None
        self._last_name_ns = 0
        self._sender: asyncio.Task[None] | None = None

    def event(
        self,
        obj: Object,
        type_: str,
        reason: str,
        message: str,
        *,
        field_path: str = "",
        action: str = "",
        related: Object | None = None,
    ) -> None:
        """Record that something happened to `obj`; `type_` is Normal or Warning, `reason` one CamelCase word.

        `field_path` names a part, such as `spec.containers{web}`; `action` names in one word what was being done, and
        `related` is another object that is involved.
        """
        involved = object_reference(obj)
        if field_path:
            involved["fieldPath"] = field_path
        other = object_reference(related) if related else None
        self._put(Occurrence(involved, type_, reason, message, self._clock.now(), action, other))

    def _put(self, event: Occurrence, series: Series | None = None) -> None:
        if len(self._queue) >= QUEUE_MAX:
            self._queue.popleft()
            self._log_drop()
        self._queue.append((event, series))
        if self._sender is None or self._sender.done():
            self._sender = asyncio.get_running_loop().create_task(self._send_all(), name=f"events of {self._component}")

    def _log_drop(self) -> None:
        self._dropped += 1
        if self._clock.monotonic() >= self._silent_until_s:
            self._silent_until_s = self._clock.monotonic() + WARN_EVERY_S
            logger.warning("%s: the event queue is full; dropped: %d", self._component, self._dropped)

    async def flush(self) -> None:
        """Wait until every event recorded so far has been sent or given up."""
        if self._sender is not None:
            await asyncio.shield(self._sender)

    async def close(self) -> None:
        """Drop what has not been sent, and send no more."""
        if self._look is not None:
            self._look.cancel()
        if self._sender is not None:
            self._sender.cancel()
            await asyncio.wait([self._sender])

    async def _send_all(self) -> None:
        while self._queue:
            batch = self._next_batch()
            if len(batch) == 1:
                await self._send(*batch[0])
                continue
            is_busy, began_s = self._busy(), self._clock.monotonic()
            await asyncio.gather(*(self._send(event, series) for event, series in batch))
            # A batch costs half as much per event, and takes about twice as long as a single request.
            pause_s = (self._clock.monotonic() - began_s) * (len(batch) // 2)
            if is_busy and pause_s > 0 and self._queue:
                await self._clock.sleep(min(pause_s, PAUSE_MAX_S))

    def _next_batch(self) -> list[tuple[Occurrence, Series]]:
        """The next series to write, each one once: its count covers all its occurrences until now."""
        batch: list[tuple[Occurrence, Series]] = []
        while self._queue and len(batch) < SENT_AT_ONCE:
            event, series = self._queue.popleft()
            if series is None:
                series = self._actions.take(event) if event.action else self._correlator.take(event)
            if series is not None and all(series is not other for _, other in batch):
                batch.append((event, series))
        if self._look is None and len(self._actions):
            self._look = self._clock.call_later(ENDED_AFTER_S, self._write_counts)
        return batch

    def _write_counts(self) -> None:
        self._look = None
        for event, series in self._actions.due(self._clock.now()):
            self._put(event, series)
        if len(self._actions):
            self._look = self._clock.call_later(ENDED_AFTER_S, self._write_counts)

    async def _send(self, event: Occurrence, series: Series) -> None:
        name, is_taken = self._new_name(event), False
        for attempt in range(1, TRIES + 1):
            try:
                await self._write(event, series, name)
                return
            except AlreadyExists:
                if attempt > 1 and not is_taken:  # an earlier try stored it, and its response got lost
                    series.name = name
                    return
                name, is_taken = self._new_name(event), True  # another component used it in the same instant
            except _PASSING as error:
                if attempt == TRIES:
                    logger.warning("giving up on event %s of %s: %s", event.reason, event.involved["name"], error)
                    return
                await self._clock.sleep(BACKOFF.delay_s(attempt))
            except StatusError as error:
                # This is usual while a namespace is being deleted.
                logger.info("event %s of %s was rejected: %s", event.reason, event.involved["name"], error)
                return

    def _new_name(self, event: Occurrence) -> str:
        """A name made unique by the time, like upstream's: nanoseconds in hexadecimal."""
        self._last_name_ns = max(int(event.at_s * 1e9), self._last_name_ns + 1)
        return f"{event.involved['name']}.{self._last_name_ns:x}"

    async def _write(self, event: Occurrence, series: Series, name: str) -> None:
        if series.name:
            try:
                await self._client.patch(EVENT, series.name, event_patch(event, series), series.namespace)
                return
            except NotFound:
                # Events expire after an hour; the series goes on in a new object.
                series.name = ""
        await self._client.create(EVENT, event_object(event, series, name, self._component, self._host))
        series.name = name

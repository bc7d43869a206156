"""Paces the delivery of events: a few watchers per iteration ("turn") of the event loop, with batching under load.

One change can affect hundreds of watchers, and each costs a TLS record and a system call, 15 us together. Serving them
at once would block every request for milliseconds. So requests run between the turns of a round, and changes that
arrive meanwhile are batched into the records of the remaining watchers. The busier the server, the less an event costs;
with few watchers or few changes, no event is delayed.

A round pauses when the next watcher would get only one line. It pauses at most `PAUSES_MAX` times, which bounds the
delay of its last watchers. It pauses in the middle rather than at the end, so that a client with many watches gets its
events in portions and can react in between.
"""

import asyncio
from collections import deque
from typing import Protocol

from kajitori.kit import shortcuts
from kajitori.kit.clock import Clock

WATCHERS_PER_TURN = 12
"""Watchers that are served in one turn. A request passes through the event loop four times before its response, and
waits for such a turn each time."""
MANY = 50
"""Only a round that follows one with more watchers than this may pause. With fewer, a pause saves nothing: most of them
get different changes."""
PAUSE_S = 0.001
PAUSES_MAX = 6
"""With fewer pauses per round, few changes are batched; with more, a change is delayed for little gain."""
BUSY_S = 0.005
"""A round may pause if it begins this soon after one with more than `MANY` watchers."""


class Sender(Protocol):
    def send(self, limit: int) -> int:
        """Write pending events to at most `limit` watchers, and return to how many.

        A result below `limit` means that the sender has finished its round.
        """

    @property
    def has_single_line(self) -> bool:
        """Whether only a single line waits for the next watcher."""


class Outbox:
    """Delivers the pending events of its senders without blocking the event loop for long.

    A round serves every waiting sender once, `WATCHERS_PER_TURN` watchers in each iteration of the event loop. A sender
    is queued at most twice: in the current round and in the next.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting: list[Sender] = []
        self._round: deque[Sender] = deque()
        self._served = self._pauses_left = 0
        self._busy_until_s = 0.0
        self._scheduled = False

    def add(self, sender: Sender) -> None:
        """Calls the sender's `send` in the next round, which begins soon."""
        self._waiting.append(sender)
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._begin)

    def _begin(self) -> None:
        """Start a round that serves all waiting senders.

        It may pause to batch events only if it closely follows a round with many watchers.
        """
        self._round.extend(self._waiting)
        self._waiting.clear()
        self._served = 0
        is_busy = self._clock.monotonic() < self._busy_until_s
        self._pauses_left = PAUSES_MAX if is_busy else 0
        self._serve_batch()

    def _serve_batch(self) -> None:
        """Serve up to `WATCHERS_PER_TURN` watchers, then let the event loop run other work."""
        senders, limit = self._round, WATCHERS_PER_TURN
        while senders and limit:
            served = senders[0].send(limit)
            # A group that has served fewer watchers than it was allowed to has finished its round.
            if served < limit:
                senders.popleft()
            limit -= served
            self._served += served
        if senders:
            self._yield(with_delay=self._pauses_left > 0 and senders[0].has_single_line)
        else:
            self._end_round()

    def _yield(self, *, with_delay: bool) -> None:
        """Schedule the next batch: for the next event loop iteration, or after `PAUSE_S` so that events accumulate."""
        if with_delay:
            self._pauses_left -= 1
            self._clock.call_later(PAUSE_S, self._serve_batch)
        else:
            asyncio.get_running_loop().call_soon(self._serve_batch)

    def _end_round(self) -> None:
        """Note whether this round was large enough for the next one to pause, and start that one if senders wait."""
        if self._served > MANY and shortcuts.is_on("watch-pauses"):
            self._busy_until_s = self._clock.monotonic() + BUSY_S
        self._scheduled = bool(self._waiting)
        if self._scheduled:
            asyncio.get_running_loop().call_soon(self._begin)

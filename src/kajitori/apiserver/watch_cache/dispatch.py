"""Sends events to watchers: a few watchers in each turn of the event loop, and several changes at once if there are
many.

One change may concern hundreds of watchers, and each costs a TLS record and a system call, 15 us together. Sent in one
go, they would block every request for milliseconds, and take the whole processor when there are many changes. So
requests are served in between, and changes that arrive meanwhile share the records of the watchers that are served
later. The busier the server, the less an event costs; with few watchers or few changes, none waits.

A round pauses ("rests") when only a single line would be sent next. It does so only a few times, so that its last
watchers do not wait for both rests and requests. It rests in the middle rather than at the end: a client with many
watches then gets its events in portions, and answers in between.
"""

import asyncio
from collections import deque
from typing import Protocol

from kajitori.kit.clock import Clock

TOLD_A_TURN = 12
"""Watchers that are served in one turn. A request passes through the event loop four times before its response, and
waits for such a turn each time."""
MANY = 50
"""Only a round that follows one with more watchers than this may rest. With fewer, a rest saves nothing: most of them
get different changes."""
REST_S = 0.001
RESTS_MAX = 6
"""Most rests in a round. With fewer, few changes are sent together; with more, a change is sent later for little gain
(docs/performance.md)."""
BUSY_S = 0.005
"""A round may rest if it begins this soon after one with more than `MANY` watchers."""


class Sender(Protocol):
    def send(self, room: int) -> int:
        """Serves at most `room` watchers; returns how many. If there are fewer, the sender is done."""

    @property
    def lone(self) -> bool:
        """Whether only a single line waits for the next watcher."""


class Outbox:
    """Holds every sender at most twice: in the current round and in the next."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting: list[Sender] = []
        self._round: deque[Sender] = deque()
        self._told = self._rests = 0
        self._busy_until_s = 0.0
        self._scheduled = False

    def add(self, sender: Sender) -> None:
        """Calls the sender's `send` in the next round, which begins soon."""
        self._waiting.append(sender)
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._begin)

    def _begin(self) -> None:
        self._round.extend(self._waiting)
        self._waiting.clear()
        self._told, self._rests = 0, RESTS_MAX if self._clock.monotonic() < self._busy_until_s else 0
        self._turn()

    def _turn(self) -> None:
        senders, room = self._round, TOLD_A_TURN
        while senders and room:
            told = senders[0].send(room)
            if told < room:
                senders.popleft()
            room -= told
            self._told += told
        if senders:
            self._pause(rest=self._rests > 0 and senders[0].lone)
        else:
            self._end_round()

    def _pause(self, *, rest: bool) -> None:
        if rest:
            self._rests -= 1
            self._clock.call_later(REST_S, self._turn)
        else:
            asyncio.get_running_loop().call_soon(self._turn)

    def _end_round(self) -> None:
        if self._told > MANY:
            self._busy_until_s = self._clock.monotonic() + BUSY_S
        self._scheduled = bool(self._waiting)
        if self._scheduled:
            asyncio.get_running_loop().call_soon(self._begin)

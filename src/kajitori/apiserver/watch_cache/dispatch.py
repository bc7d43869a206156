"""Paces the delivery of events: a few watchers per iteration ("turn") of the event loop, with batching under load.

One change can affect hundreds of watchers, and each costs a TLS record and a system call, 15 us together. Serving them
at once would block every request for milliseconds. So requests run between the turns of a round, and changes that
arrive meanwhile are batched into the records of the remaining watchers. The busier the server, the less an event costs;
with few watchers or few changes, no event is delayed.
"""

import asyncio
from collections import deque
from typing import Protocol

WATCHERS_PER_TURN = 12
"""Watchers that are served in one turn. A request passes through the event loop four times before its response, and
waits for such a turn each time."""


class Sender(Protocol):
    def send(self, limit: int) -> int:
        """Write pending events to at most `limit` watchers, and return to how many.

        A result below `limit` means that the sender has finished its round.
        """


class Outbox:
    """Delivers the pending events of its senders without blocking the event loop for long.

    A round serves every waiting sender once, `WATCHERS_PER_TURN` watchers in each iteration of the event loop. A sender
    is queued at most twice: in the current round and in the next.
    """

    def __init__(self) -> None:
        self._waiting: list[Sender] = []
        self._round: deque[Sender] = deque()
        self._scheduled = False

    def add(self, sender: Sender) -> None:
        """Calls the sender's `send` in the next round, which begins soon."""
        self._waiting.append(sender)
        if not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._begin)

    def _begin(self) -> None:
        """Start a round that serves all waiting senders."""
        self._round.extend(self._waiting)
        self._waiting.clear()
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
        if senders:
            asyncio.get_running_loop().call_soon(self._serve_batch)
        elif self._waiting:
            asyncio.get_running_loop().call_soon(self._begin)
        else:
            self._scheduled = False

"""Spreads a burst of writes over several turns of the event loop (decision 16).

A turn's writes are committed and acknowledged together. If hundreds began in one turn, the server, the datastore and
the clients would each wait while one of the others works on all of them.
"""

import asyncio
from collections import deque

WRITES_A_TURN = 32
"""A few milliseconds of work."""


class WriteTurns:
    """Waiting writes begin in the order of their arrival. They have their seats, which bounds their number."""

    def __init__(self) -> None:
        self._begun = 0
        self._waiting: deque[asyncio.Future[None]] = deque()

    def wait(self) -> asyncio.Future[None] | None:
        """None if a write may begin now."""
        if not self._begun:
            asyncio.get_running_loop().call_soon(self._next_turn)
        if self._begun < WRITES_A_TURN:
            self._begun += 1
            return None
        self._waiting.append(asyncio.get_running_loop().create_future())
        return self._waiting[-1]

    def _next_turn(self) -> None:
        self._begun = 0
        while self._waiting and self._begun < WRITES_A_TURN:
            if not (turn := self._waiting.popleft()).cancelled():
                turn.set_result(None)
                self._begun += 1
        if self._begun:
            asyncio.get_running_loop().call_soon(self._next_turn)

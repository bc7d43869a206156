"""Keeps the seats of a list that is rendered while it is sent."""

from collections.abc import AsyncIterator
from contextlib import suppress

from kajitori.api.errors import TooManyRequests
from kajitori.apiserver.flow.control import Flow, FlowControl
from kajitori.apiserver.flow.queues import QueuedRequest
from kajitori.kit.clock import Clock, Timer

SEATED_FROM_BYTES = 64 << 20
"""A smaller list takes little time to render, so it returns its seats at once and a slow reader holds none."""
HOLD_S = 10.0
"""After this long, a stream returns its seats and asks for them again before its next piece. So a client that reads
slowly or not at all keeps nobody waiting for longer, and still gets its whole list."""
RETRY_S = 1.0
"""A response that has begun cannot be rejected, so it asks again after this long."""


class SeatedStream:
    """Takes over the seats of a request, in place of its call of `FlowControl.leave`."""

    def __init__(
        self, control: FlowControl, clock: Clock, flow: Flow, width: int, waited: QueuedRequest | None
    ) -> None:
        self._control = control
        self._clock = clock
        self._flow = flow
        self._width = width
        self._waited = waited
        self._timer: Timer | None = clock.call_later(HOLD_S, self._leave)

    async def over(self, stream: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        try:
            async for piece in stream:
                yield piece
                while self._timer is None:
                    await self._enter()
        finally:
            self._leave()

    async def _enter(self) -> None:
        control, flow, width = self._control, self._flow, self._width
        with suppress(TooManyRequests):
            self._waited = None if control.enter(flow, width, False) else await control.wait(flow, width, False)
            self._timer = self._clock.call_later(HOLD_S, self._leave)
            return
        await self._clock.sleep(RETRY_S)

    def _leave(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._control.leave(self._flow, self._width, False, self._waited)

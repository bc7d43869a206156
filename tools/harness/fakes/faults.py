"""An unreliable connection to the API server, for tests of controllers and operators.

    wire = FaultyWire(ServerWire(plane.server, ADMIN), plane.virtual, random.Random(seed), Faults())
    client = WireClient(wire)

Requests are slow, rejected, or carried out without a response; watches lag, break off, and find that their revision has
expired. All of this happens in real clusters: a client that reacts as the API conventions say reaches the right state.
"""

import asyncio
import random
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass

import orjson

from kajitori.api.errors import (
    Conflict,
    Expired,
    InternalError,
    ServiceUnavailable,
    StatusError,
    Timeout,
    TooManyRequests,
)
from kajitori.client.interface import Disconnected
from kajitori.client.wire import Wire, WireResponse
from kajitori.kit.clock import Clock


@dataclass(frozen=True, slots=True)
class Faults:
    """Fractions of requests or events, between 0 and 1, and maximum delays in seconds."""

    rejected: float = 0.02
    """Requests that get an error response and are not carried out."""
    conflicts: float = 0.01
    """Changes that are rejected as if another client had been faster."""
    lost_responses: float = 0.01
    """Requests that are carried out, but whose connection breaks before the response."""
    slow_s: float = 0.5
    late: float = 0.1
    """Events before which a watch stalls for up to `late_s`."""
    late_s: float = 3.0
    cut: float = 0.01
    """Events before which a watch breaks off."""
    forgotten: float = 0.1
    """Watches whose revision the server no longer has."""


NONE = Faults(0, 0, 0, 0, 0, 0, 0, 0)
_REJECTIONS = (InternalError, ServiceUnavailable, Timeout, TooManyRequests)
_CHANGES = ("PUT", "PATCH")


@dataclass(frozen=True, slots=True)
class Asked:
    at_s: float
    method: str
    target: str


class FaultyWire:
    """`faults` may be replaced at any time. `asked` is called with every request, and may raise to prevent it."""

    def __init__(
        self,
        wire: Wire,
        clock: Clock,
        rng: random.Random,
        faults: Faults,
        asked: Callable[[Asked], None] = lambda _: None,
    ) -> None:
        self.faults = faults
        self._wire = wire
        self._clock = clock
        self._rng = rng
        self._asked = asked

    @property
    def address(self) -> object:
        return self._wire.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        self._asked(Asked(self._clock.now(), method, target))
        await self._wait(self.faults.slow_s)
        if self._happens(self.faults.rejected):
            return _respond(self._rng.choice(_REJECTIONS)("injected fault"))
        if method in _CHANGES and self._happens(self.faults.conflicts):
            return _respond(Conflict("the object has been modified"))
        response = await self._wire.request(method, target, body, headers)
        await self._wait(self.faults.slow_s)
        if self._happens(self.faults.lost_responses):
            raise Disconnected(f"{self.address} closed the connection before it responded")
        return response

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        self._asked(Asked(self._clock.now(), "WATCH", target))
        if self._happens(self.faults.rejected):
            raise Disconnected(f"{self.address} cannot be reached")
        if self._happens(self.faults.forgotten):
            yield Expired.code, _once(_respond(Expired("too old resource version")).body)
            return
        async with self._wire.stream(target, accept) as (status, pieces):
            yield status, self._lagging(pieces)

    async def _lagging(self, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        async for piece in pieces:
            if self._happens(self.faults.cut):
                raise Disconnected(f"{self.address} interrupted the watch")
            if self._happens(self.faults.late):
                await self._wait(self.faults.late_s)
            yield piece

    async def close(self) -> None:
        await self._wire.close()

    async def _wait(self, most_s: float) -> None:
        if most_s:
            await self._clock.sleep(self._rng.uniform(0, most_s))
        else:
            await asyncio.sleep(0)

    def _happens(self, share: float) -> bool:
        return share > 0 and self._rng.random() < share


def _respond(error: StatusError) -> WireResponse:
    return WireResponse(error.code, {"content-type": "application/json"}, orjson.dumps(error.status()))


async def _once(piece: bytes) -> AsyncIterator[bytes]:
    yield piece

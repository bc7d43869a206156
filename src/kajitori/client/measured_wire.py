"""Metrics of a client's requests: rest_client_*, with upstream's names, labels and buckets."""

from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager

from kajitori.client.wire import Wire, WireResponse
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family
from kajitori.kit.series import Counter, Histogram

BUCKETS_S = (0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0)


class MeasuredWire:
    """Wraps another `Wire` and measures its requests."""

    def __init__(self, wire: Wire, clock: Clock) -> None:
        self._wire = wire
        self._clock = clock
        self._host = str(wire.address)
        self._requests = Counter(
            "rest_client_requests_total",
            "Requests by response status; <error> if there was no response.",
            "code method host",
        )
        self._durations = Histogram("rest_client_request_duration_seconds", "Request latency.", "verb host", BUCKETS_S)

    @property
    def address(self) -> object:
        return self._wire.address

    def families(self) -> Iterator[Family]:
        yield self._requests.family
        yield self._durations.family

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        began_s, code = self._clock.monotonic(), "<error>"
        try:
            response = await self._wire.request(method, target, body, headers)
            code = str(response.status)
            return response
        finally:
            self._count(method, code, began_s)

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        began_s, responded = self._clock.monotonic(), False
        try:
            async with self._wire.stream(target, accept) as (status, pieces):
                responded = True
                self._count("GET", str(status), began_s)
                yield status, pieces
        finally:
            # A stream is counted once, when its response begins. A later error does not count again.
            if not responded:
                self._count("GET", "<error>", began_s)

    def _count(self, method: str, code: str, began_s: float) -> None:
        self._requests.add(code, method, self._host)
        self._durations.add(self._clock.monotonic() - began_s, method, self._host)

    async def close(self) -> None:
        await self._wire.close()

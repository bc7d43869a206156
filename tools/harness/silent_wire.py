"""A connection to an API server in memory that can hang, as one to a frozen server does."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager

from kajitori.client.wire import Wire, WireResponse


class SilentWire:
    def __init__(self, wire: Wire) -> None:
        self.address = wire.address
        self.held_requests: list[str] = []
        """The method and path of each request that was sent during a silence."""
        self._wire = wire
        self._responds = asyncio.Event()
        self._responds.set()

    @contextmanager
    def silence(self) -> Iterator[None]:
        """Holds back all requests and events of watches until the context ends."""
        self._responds.clear()
        try:
            yield
        finally:
            self._responds.set()

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        if not self._responds.is_set():
            self.held_requests.append(f"{method} {target.partition('?')[0]}")
            await self._responds.wait()
        return await self._wire.request(method, target, body, headers)

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        await self._responds.wait()
        async with self._wire.stream(target, accept) as (status, pieces):
            yield status, self._held_back(pieces)

    async def _held_back(self, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        async for piece in pieces:
            await self._responds.wait()
            yield piece

    async def close(self) -> None:
        await self._wire.close()

"""The watch cache follows its store again after every kind of failure, and readiness says when it does not."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest

from kajitori.api.registry import Registry
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.kit.clock import VirtualClock
from kajitori.storage.interface import Compacted, Event, Page, Put, Unavailable
from kajitori.storage.memory import MemoryStorage

A, B = "/registry/core/configmaps/default/a", "/registry/core/configmaps/default/b"


class Failing:
    """A store in memory that other servers share. It raises what a test has put into `watch_fails`, once `hang_up` is
    set, and into `scan_fails`, one for each call."""

    def __init__(self) -> None:
        self._store = MemoryStorage()
        self.watch_fails: list[BaseException] = []
        self.scan_fails: list[BaseException] = []
        self.hang_up = asyncio.Event()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def known_revision(self) -> None:
        return None

    async def scan(self, *arguments: Any, **options: Any) -> Page:
        if self.scan_fails:
            raise self.scan_fails.pop(0)
        return await self._store.scan(*arguments, **options)

    async def watch(self, prefix: str, after: int) -> AsyncIterator[Event]:
        if self.watch_fails:
            await self.hang_up.wait()
            raise self.watch_fails.pop(0)
        async for event in self._store.watch(prefix, after):
            yield event


@pytest.mark.parametrize(
    ("watch", "scan"),
    [
        (lambda: Unavailable("no majority"), []),
        (lambda: Compacted(1, 5), []),
        (lambda: Compacted(1, 5), [Unavailable("no majority"), Compacted(1, 9)]),
        (lambda: ValueError("a defect"), [Unavailable("no majority")]),
        (asyncio.CancelledError, []),
    ],
    ids=["unavailable", "compacted", "compacted while the store is away", "defect", "cancelled by nobody here"],
)
async def test_the_cache_follows_the_store_again_after_a_failure(
    watch: Callable[[], BaseException], scan: list[BaseException]
) -> None:
    storage, clock = Failing(), VirtualClock()
    storage.watch_fails = [watch()]
    cache = WatchCache(storage, clock)
    await cache.start()
    storage.scan_fails = list(scan)
    await storage.commit(Put(A, b'{"metadata":{"name":"a"}}'))
    storage.hang_up.set()
    await clock.advance(10)
    assert cache.revision == await storage.revision()
    await storage.commit(Put(B, b'{"metadata":{"name":"b"}}'))
    await clock.advance(1)
    assert cache.revision == await storage.revision()
    await cache.close()


async def test_a_server_that_lags_behind_is_not_ready() -> None:
    storage, clock = Failing(), VirtualClock()
    storage.watch_fails = [Unavailable("cut off")]
    server = ApiServer(storage, Registry(), clock)
    await server.start()

    async def status() -> int:
        asking = asyncio.ensure_future(server.health.respond("/readyz", {}))
        await clock.advance(3)
        response = await asking
        assert response is not None
        return int(response.status)

    assert await status() == 200
    await storage.commit(Put(A, b'{"metadata":{"name":"a"}}'))
    assert await status() == 500
    storage.hang_up.set()
    assert await status() == 200
    await server.stop()

"""A real etcd gives free space back, and takes writes again after its database was full."""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd import maintenance
from kajitori.cluster.etcd.maintenance import Maintenance
from kajitori.kit.clock import SystemClock
from kajitori.storage import etcd_cluster
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Conflict, Delete, Full, Put, StorageError
from tests.support.cluster.etcd_cluster import EtcdCluster
from tests.support.cluster.one_node import in_own_namespaces
from tools.harness.cluster import Wait

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("etcd"),
]

MIB = 1 << 20
QUOTA_BYTES, VALUE = 16 * MIB, b"x" * (MIB // 2)


class Server:
    """One etcd, and its maintenance."""

    def __init__(self, store: EtcdStorage, folder: Path) -> None:
        self.store = store
        self.maintenance = Maintenance(Layout(folder), store, SystemClock())
        self._cluster = etcd_cluster.EtcdCluster(store.calls)

    async def status(self) -> etcd_cluster.MemberStatus:
        own = await self._cluster.own()
        assert own is not None
        return await self._cluster.status(own)

    async def tidy(self) -> None:
        """etcd frees old revisions in the background, and counts them with later writes."""
        await self.store.commit(Put("/registry/configmaps/default/small", b"x"))
        await self.maintenance.run_once()

    async def until(
        self, holds: Callable[[int], bool], deed: Callable[[], Awaitable[None]] = lambda: asyncio.sleep(0)
    ) -> None:
        """Repeat `deed` until the size of the database is as wanted. etcd writes it down a moment later."""
        wait = Wait("a database of the size that is wanted", 30)
        while True:
            await deed()
            if holds((status := await self.status()).size_bytes):
                wait.done()
                return
            wait.go_on(status)
            await asyncio.sleep(0.1)

    async def alarm(self) -> None:
        """etcd may raise its alarm after it has rejected a write."""
        wait = Wait("the NOSPACE alarm", 30)
        while "NOSPACE" not in (await self.status()).fault:
            wait.go_on()
            await asyncio.sleep(0.02)
        wait.done()

    async def overwrite(self, times: int) -> None:
        for _ in range(times):
            await self.store.commit(Put("/registry/configmaps/default/large", VALUE))


@asynccontextmanager
async def server(folder: Path, *options: str) -> AsyncIterator[Server]:
    etcd = EtcdCluster(folder, 1, options=options)
    etcd.start()
    try:
        await asyncio.to_thread(etcd.wait)
        store = await open_storage(etcd.url)
        assert isinstance(store, EtcdStorage)
        (folder / "etcd").mkdir()
        yield Server(store, folder)
        await store.close()
    finally:
        etcd.kill()


def test_free_space_goes_back_to_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(maintenance, "FREE_BYTES_MIN", MIB)

    async def main() -> None:
        async with server(tmp_path) as found:
            await found.overwrite(24)
            await found.until(lambda size_bytes: size_bytes > 8 * MIB)
            await found.maintenance.run_once()
            assert (await found.status()).size_bytes > 8 * MIB, "old revisions are still in use"
            await found.store.compact(await found.store.revision())
            await found.until(lambda size_bytes: size_bytes < 2 * MIB, found.tidy)

    in_own_namespaces(main)


def test_a_full_database_takes_writes_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(maintenance, "KEPT_WHEN_FULL", 2)

    async def main() -> None:
        async with server(tmp_path, f"--quota-backend-bytes={QUOTA_BYTES}") as found:
            with pytest.raises(StorageError, match="full"):
                await found.overwrite(2 * QUOTA_BYTES // len(VALUE))
            await found.alarm()
            await found.maintenance.run_once()
            await found.overwrite(1)
            assert not (await found.status()).fault

    in_own_namespaces(main)


def test_a_write_that_etcd_applies_with_an_error_is_reported_as_applied(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """etcd does this to the write that first exceeds its quota, depending on when it measures its file."""

    async def main() -> None:
        async with server(tmp_path) as found:
            store, send = found.store, found.store.calls.send

            async def applied_but_full(method: str, *arguments: Any) -> Any:
                response = await send(method, *arguments)
                if method != "KV/Txn":
                    return response
                monkeypatch.setattr(store.calls, "send", send)
                await store.commit(Put("/later", b"x"))
                raise Full("full")

            monkeypatch.setattr(store.calls, "send", applied_but_full)
            revision = await store.commit(Put("/a", b"x"))
            record = await store.read("/a")
            assert record is not None
            assert record.modified == revision
            monkeypatch.setattr(store.calls, "send", applied_but_full)
            assert await store.commit(Delete("/a"), revision) == revision + 2

    in_own_namespaces(main)


def test_objects_can_be_deleted_from_a_full_database(tmp_path: Path) -> None:
    async def main() -> None:
        async with server(tmp_path, f"--quota-backend-bytes={QUOTA_BYTES // 4}") as found:
            store, written = found.store, dict[str, int]()
            with pytest.raises(Full):
                for number in range(QUOTA_BYTES // len(VALUE)):
                    written[f"/{number}"] = await store.commit(Put(f"/{number}", VALUE))
            assert await store.read(f"/{len(written)}") is None, "the rejected write was not applied"
            await found.alarm()
            before = await store.revision()
            with pytest.raises(Conflict):
                await store.commit(Delete("/0"), written["/1"])
            for key, revision in written.items():
                assert await store.commit(Delete(key), revision) == await store.revision()
            events = await store.history("/", before, await store.revision(), 1000)
            assert [event.key for event in events] == list(written)
            await found.maintenance.run_once()
            await found.overwrite(1)

    in_own_namespaces(main)

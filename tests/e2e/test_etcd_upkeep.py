"""A real etcd gives free space back, and takes writes again after its database was full."""

import asyncio
import os
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from harness.cluster import Wait
from kajitori.app.etcd import upkeep
from kajitori.app.etcd.upkeep import Upkeep
from kajitori.app.state.layout import Layout
from kajitori.kit.clock import SystemClock
from kajitori.storage import etcd_cluster
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Conflict, Delete, Full, Put, StorageError
from tests.support.cluster.etcd_cluster import EtcdCluster
from tests.support.cluster.one_node import in_own_namespaces

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed"),
]

MIB = 1 << 20
QUOTA_BYTES, VALUE = 16 * MIB, b"x" * (MIB // 2)


class Server:
    """One etcd, and what looks after it."""

    def __init__(self, store: EtcdStorage, folder: Path) -> None:
        self.store = store
        self.upkeep = Upkeep(Layout(folder), store, SystemClock())
        self._cluster = etcd_cluster.EtcdCluster(store.calls)

    async def status(self) -> etcd_cluster.MemberStatus:
        own = await self._cluster.own()
        assert own is not None
        return await self._cluster.status(own)

    async def tidy(self) -> None:
        """etcd frees old revisions in the background, and counts them with later writes."""
        await self.store.commit(Put("/registry/configmaps/default/small", b"x"))
        await self.upkeep.look()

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
    monkeypatch.setattr(upkeep, "FREE_BYTES_MIN", MIB)

    async def main() -> None:
        async with server(tmp_path) as found:
            await found.overwrite(24)
            await found.until(lambda size_bytes: size_bytes > 8 * MIB)
            await found.upkeep.look()
            assert (await found.status()).size_bytes > 8 * MIB, "old revisions are still in use"
            await found.store.compact(await found.store.revision())
            await found.until(lambda size_bytes: size_bytes < 2 * MIB, found.tidy)

    in_own_namespaces(main)


def test_a_full_database_takes_writes_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(upkeep, "KEPT_WHEN_FULL", 2)

    async def main() -> None:
        async with server(tmp_path, f"--quota-backend-bytes={QUOTA_BYTES}") as found:
            with pytest.raises(StorageError, match="full"):
                await found.overwrite(2 * QUOTA_BYTES // len(VALUE))
            assert "NOSPACE" in (await found.status()).fault
            await found.upkeep.look()
            await found.overwrite(1)
            assert not (await found.status()).fault

    in_own_namespaces(main)


def test_objects_can_be_deleted_from_a_full_database(tmp_path: Path) -> None:
    async def main() -> None:
        async with server(tmp_path, f"--quota-backend-bytes={QUOTA_BYTES // 4}") as found:
            store, written = found.store, dict[str, int]()
            with pytest.raises(Full):
                for number in range(QUOTA_BYTES // len(VALUE)):
                    written[f"/{number}"] = await store.commit(Put(f"/{number}", VALUE))
            await found.upkeep.look()
            with pytest.raises(Full):
                await found.overwrite(8)
            before = await store.revision()
            with pytest.raises(Conflict):
                await store.commit(Delete("/0"), written["/1"])
            for key, revision in written.items():
                assert await store.commit(Delete(key), revision) == await store.revision()
            events = await store.history("/", before, await store.revision(), 1000)
            assert [event.key for event in events] == list(written)
            await found.upkeep.look()
            await found.overwrite(1)

    in_own_namespaces(main)

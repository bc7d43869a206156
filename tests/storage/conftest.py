"""Every backend, behind one fixture: a test says what any store must do."""

import asyncio
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.storage.interface import Storage, Unavailable
from kajitori.storage.memory import MemoryStorage
from kajitori.storage.sqlite import SqliteStorage
from tests.support.needed_programs import need_programs
from tests.support.storage.replicas import hosted
from tools.harness.ports import free_port

LIMIT_S = 100.0
"""Long enough for a busy machine, and less than the limit of a fast test."""


class Etcd:
    """A real etcd with one member, on the loopback and in a folder of its own."""

    def __init__(self, folder: Path) -> None:
        client, peer = free_port(), free_port()
        self.address = f"etcd://127.0.0.1:{client}"
        urls = {
            "--listen-client-urls": f"http://127.0.0.1:{client}",
            "--advertise-client-urls": f"http://127.0.0.1:{client}",
            "--listen-peer-urls": f"http://127.0.0.1:{peer}",
            "--initial-advertise-peer-urls": f"http://127.0.0.1:{peer}",
            "--initial-cluster": f"default=http://127.0.0.1:{peer}",
            "--heartbeat-interval": "10",
            "--election-timeout": "100",
            "--data-dir": str(folder / "etcd"),
            "--log-level": "error",
        }
        command = ["etcd", *(part for pair in urls.items() for part in pair)]
        self._command = command
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self._command, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


async def connect(where: str, **options: int) -> Storage:
    from kajitori.storage.etcd import EtcdStorage
    from kajitori.storage.etcd_channel import EtcdAddress

    for _ in range(int(LIMIT_S / 0.05)):
        store = EtcdStorage(EtcdAddress.parse(where), SystemClock(), **options)
        try:
            await store.revision()
            return store
        except Unavailable:
            await store.close()
            await asyncio.sleep(0.05)
    raise AssertionError("etcd did not start")


@pytest.fixture
def etcd(tmp_path: Path):
    need_programs("etcd")
    server = Etcd(tmp_path)
    yield server
    server.stop()


@pytest.fixture
def connected():
    """`await connected(address)` returns a store once the server responds."""
    return connect


@pytest.fixture(params=["memory", "sqlite", "replica", pytest.param("etcd", marks=pytest.mark.slow)])
def backend(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def opened(request: pytest.FixtureRequest, backend: str, tmp_path: Path):
    """Use it as `async with opened() as store`."""
    etcd = request.getfixturevalue("etcd") if backend == "etcd" else None

    @asynccontextmanager
    async def open_(**options: int) -> AsyncIterator[Storage]:
        store: Storage
        if backend == "replica":
            async with hosted(tmp_path / "state.db", **options) as host:
                yield await host.replica()
            return
        if etcd is not None:
            store = await connect(etcd.address, **options)
        elif backend == "memory":
            store = MemoryStorage(**options)
        else:
            store = await SqliteStorage.open(tmp_path / "state.db", **options)
        try:
            yield store
        finally:
            await store.close()

    return open_


@pytest.fixture
async def store(opened):
    """An empty store."""
    async with opened() as empty:
        yield empty

"""A SQLite store with its host and replicas, all in the test's event loop."""

import socket
from contextlib import asynccontextmanager, contextmanager

from kajitori.kit.link import BUFFER_BYTES
from kajitori.storage.replica import ReplicaStorage
from kajitori.storage.replica_host import ReplicaHost
from kajitori.storage.sqlite import SqliteStorage


class Hosted:
    def __init__(self, storage, committed, buffer_bytes):
        self.storage, self.committed = storage, committed
        self.host = ReplicaHost(storage, committed, buffer_bytes)
        self.replicas = []

    async def replica(self):
        near, far = socket.socketpair()
        await self.host.attach(near)
        self.replicas.append(await ReplicaStorage.open(far, self.committed))
        return self.replicas[-1]


@asynccontextmanager
async def hosted(path, committed=None, buffer_bytes=BUFFER_BYTES, **options):
    storage = await SqliteStorage.open(path, **options)
    made = Hosted(storage, memoryview(bytearray(8)).cast("Q") if committed is None else committed, buffer_bytes)
    try:
        yield made
    finally:
        for replica in made.replicas:
            await replica.close()
        await made.host.close()
        await storage.close()


@contextmanager
def stalled(replica):
    """The replica receives nothing meanwhile, like a process that is busy."""
    replica._link._transport.pause_reading()
    try:
        yield
    finally:
        replica._link._transport.resume_reading()

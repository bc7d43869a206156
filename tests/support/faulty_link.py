"""A proxy that behaves like a bad network: connections open late, are refused, crawl, or fall silent."""

import asyncio
import math
import time
from contextlib import asynccontextmanager, suppress

LIMIT_S = 50.0
"""Ends the wait of a failing test. With gRPC's defaults, the waits would take a minute or more."""
_PING = bytes([0, 0, 8, 6, 0, 0, 0, 0, 0])
"""The header of an HTTP/2 ping."""


class FaultyLink:
    """Listens at `address`, and at the Unix socket `path`. Its delays are real, because gRPC has its own clock."""

    def __init__(self, port, path):
        self.path, self.port, self.address = path, 0, ""
        self.opening_s, self.refusals, self.bytes_per_s = 0.0, 0, math.inf
        self.pings = asyncio.Semaphore(0)
        self.connections, self.sent = [], bytearray()
        self._target, self._silent = port, set()

    def silence(self):
        """The open connections stay open, but are no longer read. New ones work."""
        self._silent.update(self.connections)

    async def cut(self):
        for connection in self.connections:
            connection.cancel()
        await asyncio.gather(*self.connections, return_exceptions=True)

    def accept(self, reader, writer):
        if self.refusals:
            self.refusals -= 1
            writer.close()
            return
        self.connections.append(asyncio.ensure_future(self._serve(reader, writer)))
        self.connections[-1].add_done_callback(lambda _: writer.transport.abort())

    async def _serve(self, from_client, to_client):
        await asyncio.sleep(self.opening_s)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self._target)
        own = asyncio.current_task()
        try:
            await asyncio.gather(
                self._copy(from_client, to_server, own, self._record), self._copy(from_server, to_client, own, len)
            )
        finally:
            to_server.transport.abort()

    def _record(self, data):
        self.sent += data
        if _PING in data:
            self.pings.release()

    async def _copy(self, reader, writer, connection, observe):
        due_s = time.monotonic()
        with suppress(OSError):
            while data := await reader.read(1 << 16):
                if connection in self._silent:
                    break
                observe(data)
                writer.write(data)
                await writer.drain()
                due_s += len(data) / self.bytes_per_s  # a schedule, so that a busy machine's delays do not add up
                await asyncio.sleep(due_s - time.monotonic())
        if connection in self._silent:
            await asyncio.Event().wait()
        writer.close()


@asynccontextmanager
async def faulty_link(port, path):
    """A link to a port on loopback."""
    link = FaultyLink(port, path)
    async with (
        await asyncio.start_server(link.accept, "127.0.0.1", 0) as server,
        await asyncio.start_unix_server(link.accept, path),
    ):
        link.port = server.sockets[0].getsockname()[1]
        link.address = f"127.0.0.1:{link.port}"
        try:
            yield link
        finally:
            link.refusals = math.inf
            await link.cut()

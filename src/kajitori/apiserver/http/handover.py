"""Receives the connections that the main process of the server has accepted (`workers/acceptor.py`)."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress


class Handover:
    """`serve` takes a connection over. It may raise OSError for one that has already ended."""

    def __init__(self, channel: socket.socket, serve: Callable[[socket.socket], Awaitable[object]]) -> None:
        self._channel = channel
        self._serve = serve
        self._loop = asyncio.get_running_loop()
        self._tasks: set[asyncio.Task[None]] = set()
        channel.setblocking(False)
        self._loop.add_reader(channel, self._receive)

    def close(self) -> None:
        """Connections that were not confirmed go to other workers."""
        if self._channel.fileno() >= 0:
            self._loop.remove_reader(self._channel)
            self._channel.close()

    def _receive(self) -> None:
        try:
            while True:
                message, descriptors, _, _ = socket.recv_fds(self._channel, 1, 1)
                if not message:
                    raise ConnectionResetError
                for descriptor in descriptors:  # none if this process has too many open files
                    task = self._loop.create_task(self._begin(socket.socket(fileno=descriptor)))
                    self._tasks.add(task)
                    task.add_done_callback(self._tasks.discard)
                self._channel.send(b"k")
        except BlockingIOError:
            return
        except ConnectionError:
            self.close()

    async def _begin(self, connection: socket.socket) -> None:
        connection.set_inheritable(False)
        with suppress(OSError):
            await self._serve(connection)

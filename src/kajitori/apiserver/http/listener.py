"""The listening socket and its connections: start, drain, stop."""

import asyncio
import socket
import ssl
from collections.abc import Sequence
from pathlib import Path
from weakref import WeakSet

from kajitori.apiserver.http import encoding
from kajitori.apiserver.http.handover import Handover
from kajitori.apiserver.http.limits import Limits
from kajitori.apiserver.http.local_connection import CAs, LocalConnection
from kajitori.apiserver.http.protocol import Application, HttpConnection
from kajitori.apiserver.http.sink import SharedChunk
from kajitori.apiserver.http.sockets import BACKLOG, own_socket
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.kit.clock import Clock
from kajitori.kit.streams import FLUSH_MAX_S
from kajitori.kit.system.sockets import is_unix


class HttpServer:
    """Serves an application on one address."""

    def __init__(
        self, application: Application, clock: Clock, limits: Limits | None = None, budget: MemoryBudget | None = None
    ) -> None:
        self.application = application
        self.clock = clock
        self.limits = limits or Limits()
        self.budget = budget or MemoryBudget(clock, self.limits.memory_bytes)
        self.date = encoding.DateHeader(clock.now)
        self.shared_chunk = SharedChunk()
        self.draining = False
        self.user_headers: tuple[str, ...] = ("impersonate-",)
        self._connections: set[HttpConnection] = set()
        self._listener: asyncio.AbstractServer | Handover | None = None
        self._local: asyncio.AbstractServer | None = None
        self._wakeup = asyncio.Event()
        self._accepted = self._made = 0
        self._shaking: WeakSet[HttpConnection] = WeakSet()
        """Connections whose handshake has not ended. The set is weak: a connection whose handshake fails is simply
        freed."""

    async def start(self, host: str | Sequence[str], port: int, tls: ssl.SSLContext | None = None) -> int:
        """Listens on the address; port 0 chooses a free port. Returns the port. Raises OSError if the address is
        taken."""
        loop = asyncio.get_running_loop()
        listener = await loop.create_server(
            self._accept if tls is not None else lambda: HttpConnection(self),
            host,
            port,
            ssl=tls,
            backlog=BACKLOG,
            ssl_handshake_timeout=self.limits.handshake_timeout_s if tls is not None else None,
            ssl_shutdown_timeout=FLUSH_MAX_S if tls is not None else None,
        )
        self._listener = listener
        address = listener.sockets[0].getsockname()
        return int(address[1])

    async def start_locally(self, path: Path, cas: CAs = tuple) -> None:
        """Listens on a Unix socket too. Only the owner of this process can connect to it, so it needs no TLS. Raises
        OSError."""
        loop = asyncio.get_running_loop()
        self._local = await loop.create_unix_server(
            lambda: LocalConnection(self, cas), sock=own_socket(path), backlog=BACKLOG
        )

    def start_handed_over(self, channel: socket.socket, tls: ssl.SSLContext, cas: CAs = tuple) -> None:
        """Serves the connections that another process accepts, on its TCP port and its Unix socket."""
        adopt = asyncio.get_running_loop().connect_accepted_socket

        async def serve(connection: socket.socket) -> None:
            if is_unix(connection):
                await adopt(lambda: LocalConnection(self, cas), connection)
                return
            served = self._accept()
            try:
                await adopt(
                    lambda: served,
                    connection,
                    ssl=tls,
                    ssl_handshake_timeout=self.limits.handshake_timeout_s,
                    ssl_shutdown_timeout=FLUSH_MAX_S,
                )
            except OSError:
                self._shaking.discard(served)  # the error's traceback keeps it alive

        self._listener = Handover(channel, serve)

    def _accept(self) -> HttpConnection:
        connection = HttpConnection(self)
        self._accepted += 1
        self._shaking.add(connection)
        return connection

    @property
    def failed_handshakes(self) -> int:
        return self._accepted - self._made - len(self._shaking)

    def opened(self, connection: HttpConnection) -> bool:
        if connection in self._shaking:
            self._made += 1
            self._shaking.discard(connection)
        if self.draining or len(self._connections) >= self.limits.connections_max:
            return False
        self._connections.add(connection)
        return True

    def closed(self, connection: HttpConnection) -> None:
        self._connections.discard(connection)
        if self.draining and all(c.taken for c in self._connections):
            self._wakeup.set()

    async def drain(self, timeout_s: float, watches_s: float = 0.0) -> None:
        """Accepts no more connections, ends the watches one after the other during `watches_s`, finishes other requests
        within `timeout_s`, then closes all connections."""
        self.draining = True
        for listener in (self._listener, self._local):
            if listener is not None:
                listener.close()
        watches = [connection for connection in self._connections if watches_s and connection.streams]
        for connection in self._connections.difference(watches):
            connection.drain()
        for watch in watches:  # their clients reconnect elsewhere, but not all at the same moment
            await self.clock.sleep(watches_s / len(watches))
            watch.drain()
        timer = self.clock.call_later(timeout_s, self._wakeup.set)
        while any(not connection.taken for connection in self._connections) and not self._wakeup.is_set():
            await self._wakeup.wait()
        timer.cancel()
        for connection in list(self._connections):
            connection.abort()

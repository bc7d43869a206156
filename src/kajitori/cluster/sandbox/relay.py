"""Copies TCP connections and UDP datagrams between two network namespaces."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any

CONNECTIONS_MAX = 4096
"""The limit for TCP connections and UDP clients of one port. Further ones are closed or dropped."""
_PIECE_BYTES = 128 << 10
_UDP_IDLE_S = 60.0
_ACCEPT_PAUSE_S = 0.1

Connect = Callable[[socket.socket], Awaitable[socket.socket]]
"""Opens the other side for an accepted connection. Raises OSError."""


async def connected(unused: socket.socket, *address: object) -> socket.socket:
    """Connect a new socket, or close it. Raises OSError."""
    try:
        unused.setblocking(False)
        await asyncio.get_running_loop().sock_connect(unused, address)
    except BaseException:
        unused.close()
        raise
    return unused


class Tasks:
    """Tasks that end with the listener."""

    def __init__(self) -> None:
        self.running: set[asyncio.Task[None]] = set()

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        self.running.add(task := asyncio.create_task(work))
        task.add_done_callback(self.running.discard)

    def __enter__(self) -> Tasks:
        return self

    def __exit__(self, *_: object) -> None:
        for task in self.running:
            task.cancel()


async def relay_tcp(listener: socket.socket, connect: Connect) -> None:
    """Runs until cancelled, and then closes its connections."""
    loop = asyncio.get_running_loop()
    with Tasks() as tasks:
        while True:
            try:
                client, _ = await loop.sock_accept(listener)
            except OSError:  # such as too many open files
                await asyncio.sleep(_ACCEPT_PAUSE_S)
                continue
            if len(tasks.running) < CONNECTIONS_MAX:
                tasks.start(_relay(client, connect))
            else:
                client.close()


async def _relay(client: socket.socket, connect: Connect) -> None:
    with client, suppress(OSError, ExceptionGroup), await connect(client) as server:
        async with asyncio.TaskGroup() as both:
            both.create_task(_copy(client, server))
            both.create_task(_copy(server, client))


async def _copy(source: socket.socket, target: socket.socket) -> None:
    loop = asyncio.get_running_loop()
    if target.family != socket.AF_UNIX:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while piece := await loop.sock_recv(source, _PIECE_BYTES):
        await loop.sock_sendall(target, piece)
        await asyncio.sleep(0)  # neither call yields while data flows
    target.shutdown(socket.SHUT_WR)


async def relay_udp(listener: socket.socket, open_socket: Callable[[], Awaitable[socket.socket]]) -> None:
    """Each client gets a socket of its own for the responses. Runs until cancelled."""
    loop, servers = asyncio.get_running_loop(), dict[Any, socket.socket]()

    async def respond(client: Any, server: socket.socket) -> None:
        try:
            with server, suppress(OSError):
                while True:
                    listener.sendto(await asyncio.wait_for(loop.sock_recv(server, 65535), _UDP_IDLE_S), client)
        finally:
            del servers[client]

    with Tasks() as tasks:
        while True:
            with suppress(OSError):
                datagram, client = await loop.sock_recvfrom(listener, 65535)
                if client not in servers and len(servers) < CONNECTIONS_MAX:
                    servers[client] = await open_socket()
                    tasks.start(respond(client, servers[client]))
                if client in servers:
                    servers[client].send(datagram)
            await asyncio.sleep(0)

"""Lets pods reach the TCP ports that the user's clusters forward, and nothing else on the host's loopback."""

import asyncio
import socket
from concurrent.futures import Executor
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.sandbox import HOST_ADDRESS
from kajitori.cluster.sandbox.control import connect
from kajitori.cluster.sandbox.network import ADDRESS, redirect
from kajitori.cluster.sandbox.registry import registered
from kajitori.cluster.sandbox.relay import connected, relay_tcp

_PORT = 1
"""No Service or pod is likely to want it."""
_SO_ORIGINAL_DST = 80


def listen() -> socket.socket:
    """The socket that receives all connections to `HOST_ADDRESS`. Raises OSError."""
    redirect("peers", [f"ip daddr {HOST_ADDRESS} meta l4proto tcp dnat to {ADDRESS}:{_PORT}"])
    listener = socket.create_server((ADDRESS, _PORT), backlog=socket.SOMAXCONN)
    listener.setblocking(False)
    return listener


def is_forwarded(port: int, clusters: Path) -> bool:
    """Whether a running cluster holds the port. That of a killed one may belong to another program by now."""
    for files in (Layout(data_dir).sandbox for data_dir in registered(clusters)):
        is_listed = any((each.protocol, each.host_port) == ("TCP", port) for each in files.forwards())
        if is_listed and (connection := connect(files)):
            connection.close()
            return True
    return False


async def serve_peers(listener: socket.socket, host: Executor, clusters: Path) -> None:
    async def to_host(client: socket.socket) -> socket.socket:
        port = int.from_bytes(client.getsockopt(socket.SOL_IP, _SO_ORIGINAL_DST, 16)[2:4])
        if not await asyncio.to_thread(is_forwarded, port, clusters):
            raise ConnectionRefusedError
        return await connected(await asyncio.get_running_loop().run_in_executor(host, socket.socket), "127.0.0.1", port)

    await relay_tcp(listener, to_host)

"""Opens connections from a node's network namespace, for a process outside it.

A NetworkPolicy admits a pod's own node, but not the machine on which that node is a namespace.
"""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor

from kajitori.kubelet.probes.http import Sender, open_socket
from kajitori.network.errors import NetworkError
from kajitori.network.kernel.netns import NETNS_DIRECTORY, join_netns


async def dial_from(netns: str, host: str, port: int, is_tls: bool) -> tuple[asyncio.StreamReader, Sender]:
    """Connect from the named network namespace; "" is this process's own. Raises OSError."""
    if not netns:
        return await open_socket(host, port, is_tls)
    loop = asyncio.get_running_loop()
    family, *_, address = (await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM))[0]
    # The thread stays in the namespace that it has joined, so nothing else may use it.
    with ThreadPoolExecutor(1, "node-socket") as thread:
        connection = await loop.run_in_executor(thread, _new_socket, netns, family)
    try:
        await loop.sock_connect(connection, address)
        return await open_socket(host, port, is_tls, connection)
    except BaseException:
        connection.close()
        raise


def _new_socket(netns: str, family: int) -> socket.socket:
    try:
        join_netns(NETNS_DIRECTORY / netns)
    except NetworkError as error:
        raise OSError(str(error)) from error
    return socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)

"""Socket options and families whose names differ. A `Socket` may also be an event loop's substitute for one."""

import errno
import os
import select
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Socket = Any

HAS_UNIX_SOCKETS = sys.platform != "win32"

if sys.platform == "linux" or sys.platform == "win32" or sys.platform == "emscripten":
    _IDLE = socket.TCP_KEEPIDLE
else:
    _IDLE = socket.TCP_KEEPALIVE
_IP_FREEBIND = 15
"""A Linux option that `socket` lacks (ip(7))."""


def keep_alive(connection: Socket, idle_s: int, interval_s: int, probes: int) -> None:
    """Probe a TCP peer after `idle_s` without traffic. Raises OSError."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    connection.setsockopt(socket.IPPROTO_TCP, _IDLE, idle_s)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, interval_s)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, probes)


def is_unix(connection: Socket) -> bool:
    return connection.family not in (socket.AF_INET, socket.AF_INET6)


def unix_socket(kind: socket.SocketKind = socket.SOCK_STREAM) -> socket.socket:
    """Raises OSError."""
    if sys.platform == "win32":
        raise OSError(errno.EAFNOSUPPORT, "Python has no Unix sockets on Windows")
    else:
        return socket.socket(socket.AF_UNIX, kind)


@contextmanager
def short_path(path: Path) -> Iterator[str]:
    """On Linux, an alias of `path` that fits into the 108 bytes of a socket address. Raises OSError."""
    if sys.platform == "linux":
        directory = os.open(path.parent, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            yield f"/proc/self/fd/{directory}/{path.name}"
        finally:
            os.close(directory)
    else:
        yield str(path)


def bind_like_a_server(probe: socket.socket, address: str, port: int) -> None:
    """Find out whether a server could listen here. Closed connections do not count, and on Linux the address need not
    exist yet. Raises OSError."""
    if sys.platform != "win32" and probe.type == socket.SOCK_STREAM:  # on Windows, it would take a port that is in use
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if sys.platform == "linux":
        probe.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)
    probe.bind((address, port))


def is_readable(connection: Socket) -> bool:
    if sys.platform == "win32":
        return bool(select.select([connection], [], [], 0)[0])
    else:
        poll = select.poll()  # select takes only descriptors below 1,024
        poll.register(connection, select.POLLIN)
        return bool(poll.poll(0))

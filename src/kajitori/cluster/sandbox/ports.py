"""Chooses and binds ports on the host's loopback."""

import errno
import socket
from collections.abc import Collection, Iterator
from contextlib import ExitStack
from dataclasses import dataclass

KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}
_TRIES = 1000
_WITHOUT_IPV6 = (errno.EAFNOSUPPORT, errno.EADDRNOTAVAIL)


@dataclass(frozen=True, slots=True)
class Wanted:
    """A request for a `Forward`. Its port on the host is `preferred`, or else the first free one from `fallback` on;
    0 rules out either. With `port` 0, the port in the sandbox is the same as on the host."""

    name: str
    protocol: str
    address: str
    port: int
    preferred: int
    fallback: int
    host_address: str = ""


def candidates(wanted: Wanted, avoid: Collection[int], last: int = 0) -> Iterator[int]:
    if last and wanted.fallback:
        yield last
    if wanted.preferred:
        yield wanted.preferred
    if wanted.fallback:
        yield from (port for port in range(wanted.fallback, min(wanted.fallback + _TRIES, 65536)) if port not in avoid)


def bind_loopback(wanted: Wanted, avoid: Collection[int], last: int = 0) -> list[socket.socket]:
    """Listening sockets for the first free candidate, or for the port that it had `last`. Raises OSError."""
    failure = OSError(errno.EADDRINUSE, "no port is free")
    for port in candidates(wanted, avoid, last):
        try:
            return _bind(KINDS[wanted.protocol], port, wanted.host_address)
        except OSError as error:
            failure = error
    raise failure


def _bind(kind: socket.SocketKind, port: int, only: str) -> list[socket.socket]:
    """Clients try both addresses for `localhost`, so another user must not be able to take one of them."""
    with ExitStack() as opened:
        found: list[socket.socket] = []
        for address in (only,) if only else ("127.0.0.1", "::1"):
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            try:
                listener = opened.enter_context(socket.socket(family, kind))
                listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, kind == socket.SOCK_STREAM)
                listener.bind((address, port))
            except OSError as error:
                if found and error.errno in _WITHOUT_IPV6:
                    break
                raise
            if kind == socket.SOCK_STREAM:
                listener.listen(socket.SOMAXCONN)
            listener.setblocking(False)
            found.append(listener)
        opened.pop_all()
    return found

"""Reserves TCP ports for child processes that listen on them later, and again after a restart."""

import errno
import secrets
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

PORTS = range(25_000, 30_000)
"""Below the NodePort range and the ephemeral ports. While nobody listens on an ephemeral port, the kernel may give it
to any outgoing connection."""


@contextmanager
def reserve_ports(address: str, count: int) -> Iterator[list[int]]:
    """Yield `count` free TCP ports, which no other caller gets meanwhile, in any process. Raises OSError."""
    with ExitStack() as stack:
        yield [stack.enter_context(_reserve(address)).getsockname()[1] for _ in range(count)]


def _reserve(address: str) -> socket.socket:
    """Bind the UDP port with the number of a free TCP port, as a lock that ends with this process."""
    start = secrets.randbelow(len(PORTS))
    for port in (*PORTS[start:], *PORTS[:start]):
        lock = socket.socket(type=socket.SOCK_DGRAM)
        with suppress(OSError), socket.socket() as probe:
            lock.bind((address, port))
            probe.bind((address, port))
            return lock
        lock.close()
    raise OSError(errno.EADDRINUSE, f"all ports from {PORTS[0]} to {PORTS[-1]} are in use on {address}")

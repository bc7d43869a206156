"""Finds out whether a signal was sent to this process alone, or to its whole process group as Ctrl-C is.

A command in the same group already has a signal of the second kind. A second SIGINT would interrupt its cleanup.
"""

import os
import signal
import socket
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager


@contextmanager
def signal_witness(numbers: Collection[int]) -> Iterator[Callable[[int], bool]]:
    """Yields a function that says whether another member of the group has received this signal since the last call."""
    ours, theirs = socket.socketpair()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
    if not (child := os.fork()):
        try:
            ours.close()
            while query := theirs.recv(1):
                is_pending = query[0] in signal.sigpending()
                if is_pending:
                    signal.sigwait(query)
                theirs.send(bytes([is_pending]))
        finally:
            os._exit(0)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    theirs.close()

    def reached_group(number: int) -> bool:
        try:
            ours.send(bytes([number]))
            return ours.recv(1) == b"\1"
        except OSError:
            return False

    try:
        yield reached_group
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        ours.close()

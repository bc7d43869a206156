"""Numbers in memory that several processes share, and a lock between these processes (Linux)."""

import mmap
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager

from kajitori.kit.linux import memfd_create
from kajitori.kit.system import locks

WAIT_S = 0.5
_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 1e-5, 1e-3
_NUMBER_BYTES = 8


class SharedNumbers:
    """The memory has no name: only a process that inherits `descriptor` can reach it. Each of the `values` is an
    aligned 64-bit word, so it is read and written in one step. It must have only one writer at a time."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self.values = memoryview(mmap.mmap(descriptor, 0)).cast("Q")

    @classmethod
    def create(cls, count: int) -> SharedNumbers:
        """All numbers begin at 0."""
        descriptor = memfd_create("kajitori")
        os.ftruncate(descriptor, count * _NUMBER_BYTES)
        return cls(descriptor)

    @contextmanager
    def lock(self) -> Iterator[None]:
        """Excludes other processes, but not other threads. The kernel releases the lock of a process that dies."""
        import fcntl

        fcntl.lockf(self.descriptor, fcntl.LOCK_EX)
        try:
            yield
        finally:
            fcntl.lockf(self.descriptor, fcntl.LOCK_UN)

    def second_lock(self) -> FileLock:
        """A lock that is independent of `lock`, for which a thread may wait at the same time."""
        return FileLock(os.open(f"/proc/self/fd/{self.descriptor}", os.O_RDONLY))


class FileLock:
    """Excludes all who have opened the file separately. The kernel releases the lock of a process that dies.

    Entering raises BlockingIOError if the holder seems to be stopped: first after `WAIT_S`, and then at once.
    """

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._is_stuck = False

    def __enter__(self) -> None:
        pause_s, waited_s = _FIRST_PAUSE_S, 0.0
        while True:
            try:
                locks.lock(self._descriptor, wait=False)
            except BlockingIOError:
                if self._is_stuck or waited_s >= WAIT_S:
                    self._is_stuck = True
                    raise
                time.sleep(pause_s)
                pause_s, waited_s = min(2 * pause_s, _LONGEST_PAUSE_S), waited_s + pause_s
            else:
                self._is_stuck = False
                return

    def __exit__(self, *_: object) -> None:
        import fcntl

        fcntl.flock(self._descriptor, fcntl.LOCK_UN)

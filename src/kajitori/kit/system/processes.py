"""Identifies and ends processes that need not be children of this one, and ends this one with its parent.

Linux reports these events. On other systems they are polled.
"""

import asyncio
import os
import signal
import sys
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from kajitori.kit.linux import pidfd_open, pidfd_send_signal
from kajitori.kit.system import signals
from kajitori.kit.system.libc import libc

PARENT = "KAJITORI_PARENT_PID"
"""`children.spawn` sets this variable on Windows, where Wine lacks the call behind `os.getppid`."""
_PR_SET_PDEATHSIG = 1
_EXIT_POLL_S, _PARENT_POLL_S = 0.05, 0.5


def start_time(pid: int) -> int | None:
    """A number that differs for a later process with the same pid. None when there is no such process, or only a
    zombie. While a thread of a zombie still ends, it holds its ports."""
    if sys.platform == "linux":
        try:
            stat = Path(f"/proc/{pid}/stat").read_text()
        except FileNotFoundError, ProcessLookupError:
            return None
        fields = stat.rpartition(")")[2].split()
        has_ended = fields[0] in "ZX" and int(fields[17]) <= 1
        return None if has_ended else int(fields[19])
    else:
        import psutil

        with suppress(psutil.Error):  # the pid may now belong to another user's process
            process = psutil.Process(pid)
            if process.status() != psutil.STATUS_ZOMBIE:
                return int(process.create_time())
        return None


def cpu_time_s(pid: int) -> float:
    """The CPU time of all threads of a process; 0 if it has ended, and on other systems than Linux."""
    if sys.platform == "linux":
        with suppress(FileNotFoundError, ProcessLookupError):
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return 0.0


def boot_id() -> str:
    """Differs after a reboot. Empty where `start_time` does not count from the boot."""
    if sys.platform == "linux":
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    else:
        return ""


if sys.platform == "linux":

    async def signal_until_exit(pid: int, numbers: Iterable[int], limit_s: float) -> bool:
        """Send the signals one after the other, and wait up to the limit after each. The signal 0 does nothing. Returns
        whether the process has ended. Raises PermissionError."""
        try:
            descriptor = pidfd_open(pid)
        except ProcessLookupError:
            return True
        loop, gone = asyncio.get_running_loop(), asyncio.Event()
        loop.add_reader(descriptor, gone.set)
        try:
            for number in numbers:
                with suppress(ProcessLookupError):
                    pidfd_send_signal(descriptor, number)
                with suppress(TimeoutError):
                    await asyncio.wait_for(gone.wait(), limit_s)
                    return True
            return False
        finally:
            loop.remove_reader(descriptor)
            os.close(descriptor)

    def end_with_parent(number: int = signal.SIGTERM, *, parent: int | None = None) -> None:
        """Receive a signal when the process that started this one ends for any reason. If its pid is given as `parent`,
        the signal also comes when it has ended already."""
        libc().prctl(_PR_SET_PDEATHSIG, number)
        if parent is not None and os.getppid() != parent:
            signal.raise_signal(number)

else:

    async def signal_until_exit(pid: int, numbers: Iterable[int], limit_s: float) -> bool:
        if (started := start_time(pid)) is None:
            return True
        for number in numbers:
            if number:
                with suppress(ProcessLookupError):
                    signals.send(pid, number)
            with suppress(TimeoutError):
                async with asyncio.timeout(limit_s):
                    while start_time(pid) == started:  # noqa: ASYNC110
                        await asyncio.sleep(_EXIT_POLL_S)
                    return True
        return False

    def end_with_parent(number: int = signal.SIGTERM, *, parent: int | None = None) -> None:
        def watch(pid: int) -> None:
            _await_end_of_parent(pid)
            signals.send(os.getpid(), number)

        threading.Thread(
            target=watch,
            args=(parent or int(os.environ.get(PARENT) or os.getppid()),),
            name="parent watch",
            daemon=True,
        ).start()

    def _await_end_of_parent(pid: int) -> None:
        if sys.platform == "win32":  # an orphan keeps the pid of its parent
            started = start_time(pid)
            while started is not None and start_time(pid) == started:
                time.sleep(_PARENT_POLL_S)
        else:
            while os.getppid() == pid != 1:
                time.sleep(_PARENT_POLL_S)

"""Finds out what another process is doing, without help from its Python code: its state, CPU time and stacks."""

import faulthandler
import os
import signal
import subprocess
import sys
from contextlib import suppress
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.linux import memfd_create
from kajitori.kit.system.processes import cpu_time_s
from kajitori.kit.waiting import PROGRAM_S

_WINDOWS_DUMP_AFTER_S = 20.0


class RunState(Enum):
    RUNNABLE = auto()
    """A thread runs, or waits for a CPU."""
    ASLEEP = auto()
    """All threads wait for something like a lock, a socket or a timer."""
    IN_KERNEL = auto()
    """It waits for a disk or for swapped memory. The freezer of cgroup v1 looks the same."""
    PAUSED = auto()
    """By SIGSTOP, a debugger or the freezer of cgroup v2."""
    UNKNOWN = auto()


class Usage(NamedTuple):
    state: RunState
    cpu_s: float


def state_of_threads(letters: str) -> RunState:
    """Combine the states of all threads, as `ps` prints them, with the main thread first."""
    if letters[0] in "Tt":
        return RunState.PAUSED
    if letters[0] in "DU":
        return RunState.IN_KERNEL
    # A sleeping main thread may wait for the GIL or a lock, and is then as slow as the thread that holds it.
    if "R" in letters:
        return RunState.RUNNABLE
    return RunState.IN_KERNEL if "D" in letters else RunState.ASLEEP


def parse_ps(printed: str) -> Usage:
    """Parse the columns `stat` and `time`. Raises ValueError."""
    state, time = printed.split()
    cpu_s = sum(float(part) * 60.0**place for place, part in enumerate(reversed(time.split(":"))))
    return Usage(state_of_threads(state[0]), cpu_s)


def read_usage(pid: int) -> Usage | None:
    """Return None if the process cannot be inspected, for example because it has ended."""
    with suppress(OSError, ValueError):
        if sys.platform == "linux":
            state = RunState.PAUSED if _is_frozen(pid) else state_of_threads(_thread_letters(pid))
            return Usage(state, cpu_time_s(pid))
        elif sys.platform == "win32":
            import psutil

            with suppress(psutil.Error):
                times = psutil.Process(pid).cpu_times()
                return Usage(RunState.UNKNOWN, times.user + times.system)
        else:
            # On macOS, psutil reports a sleeping process as running. The watchdog could then end no deadlock.
            command = ("/bin/ps", "-o", "stat=", "-o", "time=", "-p", str(pid))
            return parse_ps(
                subprocess.run(command, capture_output=True, text=True, env={"LC_ALL": "C"}, timeout=PROGRAM_S).stdout
            )
    return None


def _thread_letters(pid: int) -> str:
    def read_letter(thread: Path) -> str:
        return (thread / "stat").read_text().rpartition(")")[2].split()[0]

    letters = read_letter(Path(f"/proc/{pid}"))
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            letters += read_letter(thread)
    return letters


def _is_frozen(pid: int) -> bool:
    """Whether cgroup v2 has frozen the process, whose threads then seem to sleep."""
    cgroup = Path(f"/proc/{pid}/cgroup").read_text().partition("0::")[2].strip()
    for root in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified"):
        with suppress(OSError):
            return "frozen 1" in Path(f"{root}{cgroup}/cgroup.events").read_text()
    return False


def open_unnamed_file() -> int:
    """Return the descriptor of a new file to share with a child. On Linux, it needs no disk. Raises OSError."""
    if sys.platform == "linux":
        return memfd_create("kajitori")
    else:
        import tempfile

        with tempfile.TemporaryFile() as file:
            return os.dup(file.fileno())


def offer_stacks(descriptor: int) -> None:
    """Write the stacks of all threads to a file on `request_stacks`, even while C code holds the GIL.

    Call this every few seconds. Windows has no signal for the request, so it writes them when the calls stop.
    """
    if sys.platform == "win32":
        faulthandler.dump_traceback_later(_WINDOWS_DUMP_AFTER_S, file=descriptor)
    else:
        faulthandler.register(signal.SIGURG, descriptor)


def request_stacks(pid: int) -> None:
    """A process that has not called `offer_stacks` ignores this."""
    if sys.platform != "win32":
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGURG)

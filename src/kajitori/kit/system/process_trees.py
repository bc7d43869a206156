"""Ends a process with its descendants. A command that may ask for a password must stay in the terminal's process
group, so it cannot be ended through a group of its own."""

import asyncio
import sys
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

from kajitori.kit.system import signals
from kajitori.kit.system.processes import signal_until_exit, start_time


async def end_tree(pid: int, limit_s: float) -> None:
    """Sends SIGTERM to all, and SIGKILL after the limit. Daemons and other users' processes are out of reach."""
    roots = [pid]
    for number in (signals.SIGTERM, signals.SIGKILL):
        started = {each: start_time(each) for each in _with_descendants(roots)}
        await asyncio.gather(*(_end(each, number, limit_s) for each in started))
        roots = [each for each, time in started.items() if time is not None and start_time(each) == time]


async def _end(pid: int, number: int, limit_s: float) -> None:
    with suppress(PermissionError):
        await signal_until_exit(pid, [number], limit_s)


def _with_descendants(roots: list[int]) -> list[int]:
    """Parents come first, so that a shell ends before it can start its next command."""
    found = list(roots)
    if sys.platform == "linux":
        children = defaultdict(list)
        for path in (each for each in Path("/proc").iterdir() if each.name.isdigit()):
            with suppress(OSError):
                children[int((path / "stat").read_bytes().rpartition(b")")[2].split()[1])].append(int(path.name))
        for pid in found:
            found.extend(children.pop(pid, ()))
    else:
        import psutil

        for pid in roots:
            with suppress(psutil.Error):
                found += [child.pid for child in psutil.Process(pid).children(recursive=True)]
    return found

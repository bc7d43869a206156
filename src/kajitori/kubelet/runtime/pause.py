"""Pauses the containers that can write to a directory, for a few seconds. All functions raise OSError.

Their processes get SIGSTOP. Unlike a cgroup's freezer, this works without root and without cgroups, and a stopped
process can still be killed. One file of the machine lists the stopped processes. Three parties resume them: the
process that has stopped them; a guard, if that process dies or hangs; and the node agent, if both were killed.
"""

import asyncio
import os
import signal
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.clock import Clock
from kajitori.kit.mounts import Place, writable_places
from kajitori.kit.system.locks import open_lock_file, try_lock

PAUSE_MAX_S = 5.0
TURN_LIMIT_S = 120.0
"""The copies of a machine pause containers one at a time. This is the longest wait for that."""
_POLL_S = 0.002
_GUARD = 'trap "" HUP INT TERM PIPE; timeout -s KILL "$1" cat; kill -CONT $(tac "$2"); : >"$2"'
"""Its `cat` ends when the input is closed, which also happens when the other process is killed."""
_PROC = Path("/proc")


class _Process(NamedTuple):
    pid: int
    parent: int
    is_stopped: bool


@dataclass(frozen=True, slots=True)
class _Container:
    processes: list[_Process]
    places: list[Place]

    def writes_to(self, places: Collection[Place]) -> bool:
        return any(place.contains(mounted) for place in places for mounted in self.places)


@dataclass(frozen=True, slots=True)
class Containers:
    """The running containers of all nodes of a machine."""

    record: Path
    """The list of the stopped processes. Whoever has stopped them holds its lock."""
    bundles: Callable[[], Iterable[Path]]
    """Lists containerd's directory of each container."""

    def list_mounts(self) -> list[list[Place]]:
        """Return the places that each container can write to."""
        return [container.places for container in self._find()]

    def have_writer(self, places: Collection[Place]) -> bool:
        return any(container.writes_to(places) for container in self._find())

    def _find(self) -> Iterator[_Container]:
        """A container's processes are those with its root directory, and their descendants."""
        roots = {root for bundle in self.bundles() if (root := _identify(bundle / "rootfs"))}
        if not roots:
            return
        by_root, children = defaultdict(list), defaultdict(list)
        for process in _list_processes():
            if (root := _identify(_PROC / str(process.pid) / "root")) in roots:
                by_root[root].append(process)
            else:
                children[process.parent].append(process)
        for processes in by_root.values():
            places = _read_places(processes)
            for process in processes:  # the list grows
                processes += children[process.pid]
            yield _Container(processes, places)

    @asynccontextmanager
    async def pausing(self, places: Callable[[], Collection[Place]]) -> AsyncIterator[Pause]:
        """Yield a pause of the containers that write to these places. It ends with the context or at its deadline."""

        def find_writers() -> list[_Process]:
            wanted = places()
            return [process for each in self._find() if each.writes_to(wanted) for process in each.processes]

        if not os.access(self.record.parent, os.F_OK):  # no node has started, so no container runs
            yield Pause(self.record, list, asyncio.get_running_loop().time() + PAUSE_MAX_S)
            return
        with os.fdopen(open_lock_file(self.record), "ab", buffering=0) as record:
            await _take_turn(record.fileno())
            _resume(self.record)
            deadline_s = asyncio.get_running_loop().time() + PAUSE_MAX_S
            async with _guarded(record.fileno()):
                try:
                    yield Pause(self.record, find_writers, deadline_s)
                finally:
                    _resume(self.record)

    def resume_abandoned(self) -> None:
        """Resume the processes of a pause whose owner and guard were both killed."""
        with suppress(FileNotFoundError), self.record.open("rb") as record:
            if os.fstat(record.fileno()).st_size and try_lock(record.fileno()):
                _resume(self.record)

    async def await_overlapping_pause(self, clock: Clock, since_s: float) -> bool:
        """Return whether any container was paused between `since_s` and now. If one still is, wait for its end."""
        deadline_s = clock.monotonic() + PAUSE_MAX_S
        try:
            while (status := self.record.stat()).st_size and clock.monotonic() < deadline_s:
                await clock.sleep(0.1)
        except FileNotFoundError:
            return False
        return status.st_mtime >= since_s


@dataclass(frozen=True, slots=True)
class Pause:
    """`deadline_s` is in the time of the event loop."""

    _record: Path
    _find_writers: Callable[[], list[_Process]]
    deadline_s: float

    async def hold(self) -> None:
        """Stop the containers' processes, also those that have started since the last call."""
        signaled: set[int] = set()
        while True:
            found = await asyncio.to_thread(self._find_writers)
            # A process that was stopped before, as by Ctrl-Z, is not ours to resume.
            running = {each.pid: each for each in found if not each.is_stopped and each.pid not in signaled}
            if not running:
                return
            # A shell that sees its child stop would take it for a suspended job. So parents stop first.
            pids = [each.pid for each in running.values() if each.parent not in running]
            with self._record.open("a") as record:
                record.writelines(f"{pid}\n" for pid in pids)
            _signal(pids, signal.SIGSTOP)
            signaled.update(pids)
            while not all(map(_is_at_rest, pids)):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_S)


async def _take_turn(descriptor: int) -> None:
    try:
        async with asyncio.timeout(TURN_LIMIT_S):
            while not try_lock(descriptor):  # noqa: ASYNC110
                await asyncio.sleep(10 * _POLL_S)
    except TimeoutError:
        raise OSError(f"other copies kept pausing containers for {TURN_LIMIT_S:.0f} s: try again later") from None


@asynccontextmanager
async def _guarded(lock: int) -> AsyncIterator[None]:
    guard = await asyncio.create_subprocess_exec(
        *("sh", "-c", _GUARD, "sh", f"{PAUSE_MAX_S:g}", f"/proc/self/fd/{lock}"),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.DEVNULL,
        pass_fds=(lock,),
        start_new_session=True,
    )
    assert guard.stdin is not None
    try:
        yield
    finally:
        guard.stdin.close()
        await guard.wait()


def _resume(record: Path) -> None:
    """Children continue first, for the same reason that parents stop first."""
    if pids := record.read_text().split():
        _signal(map(int, reversed(pids)), signal.SIGCONT)
        os.truncate(record, 0)


def _signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def _identify(directory: Path) -> tuple[int, int] | None:
    try:
        status = directory.stat()
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _list_processes() -> Iterator[_Process]:
    for entry in _PROC.iterdir():
        if entry.name.isdecimal() and (fields := _read_stat(entry)):
            yield _Process(int(entry.name), int(fields[1]), fields[0] == b"T")


def _read_stat(directory: Path) -> list[bytes]:
    """Return the state, the parent and the further fields of proc_pid_stat(5); nothing if the process is gone."""
    try:
        return (directory / "stat").read_bytes().rpartition(b")")[2].split(None, 2)
    except OSError:
        return []


def _read_places(processes: Iterable[_Process]) -> list[Place]:
    for process in processes:
        with suppress(OSError):
            return writable_places(process.pid)
    return []


def _is_at_rest(pid: int) -> bool:
    """A thread that waits for a disk counts as stopped: it stops before it can begin another write."""
    threads = (_PROC / str(pid) / "task").glob("*")
    with suppress(OSError):
        return not any(_read_stat(thread)[:1] in ([b"R"], [b"S"]) for thread in threads)
    return True

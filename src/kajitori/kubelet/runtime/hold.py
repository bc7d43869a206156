"""Holds containers nearly still for a few seconds, by their CPU quota. All functions raise OSError.

A signal or a cgroup's freezer would interrupt system calls, which ends some programs. A quota only delays them. The
smallest one is a millisecond in each second, so a held container still writes now and then.

One file of the machine lists the changed settings. Three parties put them back: the process that has changed them; a
guard, if that process dies or hangs; and the node agent, if both were killed.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.clock import Clock
from kajitori.kit.mounts import Place
from kajitori.kit.system.locks import open_lock_file, try_lock
from kajitori.kubelet.runtime.writers import Container, read_containers

HOLD_MAX_S = 5.0
TURN_LIMIT_S = 120.0
"""The copies of a machine hold containers one at a time. This is the longest wait for that."""
CGROUP_ROOT = Path("/sys/fs/cgroup")
_PROC = Path("/proc")
_POLL_S = 0.02
_QUOTA_US, _PERIOD_US = "1000", "1000000"
"""The kernel's smallest quota, and its longest period."""
_GUARD = """
trap "" HUP INT TERM PIPE
timeout -s KILL "$1" cat
tac "$2" | while IFS='|' read -r held before file; do [ "$(cat "$file")" != "$held" ] || echo "$before" >"$file"; done
: >"$2"
"""
"""Does what `_release` does. Its `cat` ends when the input is closed, also because the other process was killed."""


@dataclass(frozen=True, slots=True)
class Containers:
    """The running containers of all nodes of a machine."""

    record: Path
    """The list of the changed settings. Whoever has changed them holds its lock."""
    bundles: Callable[[], Iterable[Path]]
    """Lists containerd's directory of each container."""

    def list_running(self) -> list[Container]:
        return list(read_containers(self.bundles()))

    def find_writers(self, places: Collection[Place]) -> list[Container]:
        return [each for each in self.list_running() if each.writes_to(places)]

    @asynccontextmanager
    async def holding(self, containers: Iterable[Container]) -> AsyncIterator[Hold]:
        """Hold these containers until the end of the context, but for at most `HOLD_MAX_S`."""
        with os.fdopen(open_lock_file(self.record), "ab", buffering=0) as record:
            await _take_turn(record.fileno())
            _release(self.record)
            hold = Hold(self.record)
            async with _guarded(record.fileno()):
                try:
                    for container in containers:
                        hold.add(container)
                    yield hold
                finally:
                    hold.release()

    def release_abandoned(self) -> None:
        """End a hold whose owner and guard were both killed."""
        with suppress(FileNotFoundError), self.record.open("rb") as record:
            if os.fstat(record.fileno()).st_size and try_lock(record.fileno()):
                _release(self.record)

    async def await_overlapping_hold(self, clock: Clock, since_s: float) -> bool:
        """Return whether any container was held between `since_s` and now. If one still is, wait for its end."""
        deadline_s = clock.monotonic() + HOLD_MAX_S
        try:
            while (status := self.record.stat()).st_size and clock.monotonic() < deadline_s:
                await clock.sleep(0.1)
        except FileNotFoundError:
            return False
        return status.st_mtime >= since_s


class _Change(NamedTuple):
    """One setting of a held container, as a line of the record has it."""

    held: str
    before: str
    file: str

    def overwrite(self, value: str) -> None:
        with suppress(OSError):  # the container may have ended
            if Path(self.file).read_text().strip() == self.held:  # otherwise, it was resized or released meanwhile
                Path(self.file).write_text(value)


class Hold:
    def __init__(self, record: Path) -> None:
        self._record = record
        self._now = asyncio.get_running_loop().time
        self._began_s = self._now()
        self._ended_s = self._began_s + HOLD_MAX_S
        self._changes: list[_Change] = []
        """Also kept here, because the guard may empty the record just before a late write of this process."""
        self.containers: list[Container] = []
        """Those that are or were held."""

    @property
    def is_active(self) -> bool:
        return self._now() < self._ended_s

    @property
    def duration_s(self) -> float:
        return min(self._now(), self._ended_s) - self._began_s

    def add(self, container: Container) -> None:
        # A container that has ended needs no hold. The copy notices the writes of one that cannot be held.
        with suppress(OSError):
            settings = find_quota_settings(container)
            for file, held in settings.items():
                change = _Change(held, file.read_text().strip(), str(file))
                with self._record.open("a") as record:
                    record.write("|".join(change) + "\n")
                self._changes.append(change)
                file.write_text(held)
            if settings:
                self.containers.append(container)

    @contextmanager
    def renewing(self, interval_s: float) -> Iterator[None]:
        """At this interval within the block, writes the low quota again.

        A kernel such as 6.12 can stop a process in the middle of a write, and it then keeps the file's lock. What it
        has used beyond its quota can take the whole hold to pay back. A new quota cancels that debt.
        """
        renewals = asyncio.create_task(self._keep_renewing(interval_s))
        try:
            yield
        finally:
            renewals.cancel()

    async def _keep_renewing(self, interval_s: float) -> None:
        await asyncio.sleep(interval_s)
        while self.is_active:
            for each in self._changes:
                each.overwrite(each.held)
            if self.is_active:
                await asyncio.sleep(interval_s)
        self.release()  # the last renewal may have undone the work of the guard

    def release(self) -> None:
        self._ended_s = min(self._now(), self._ended_s)
        while self._changes:
            change = self._changes.pop()
            change.overwrite(change.before)
        _release(self._record)


def find_quota_settings(container: Container) -> dict[Path, str]:
    """Return the files that hold a container, with their content. It is empty if the container has no cgroup."""
    try:
        memberships = (_PROC / str(container.pid) / "cgroup").read_text()
    except OSError:
        return {}
    for line in memberships.splitlines():
        _, controllers, path = line.split(":", 2)
        # The first process may be in a cgroup below that of its container, as systemd is.
        above, found, below = path.partition(container.id)
        cgroup = f"{above}{found}{below.partition('/')[0]}".lstrip("/")
        if found and "cpu" in controllers.split(","):
            # In this order, the share never exceeds that of the pod, which version 1 would reject.
            directory = CGROUP_ROOT / "cpu" / cgroup
            return {directory / "cpu.cfs_quota_us": _QUOTA_US, directory / "cpu.cfs_period_us": _PERIOD_US}
        if found and not controllers and (file := CGROUP_ROOT / cgroup / "cpu.max").exists():
            return {file: f"{_QUOTA_US} {_PERIOD_US}"}
    return {}


def _release(record: Path) -> None:
    if lines := record.read_text().splitlines():
        for line in reversed(lines):
            with suppress(ValueError):  # its writer may have been killed within the line
                held, before, file = line.split("|", 2)
                _Change(held, before, file).overwrite(before)
        os.truncate(record, 0)


async def _take_turn(descriptor: int) -> None:
    try:
        async with asyncio.timeout(TURN_LIMIT_S):
            while not try_lock(descriptor):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_S)
    except TimeoutError:
        raise OSError(f"other copies kept holding containers for {TURN_LIMIT_S:.0f} s: try again later") from None


@asynccontextmanager
async def _guarded(lock: int) -> AsyncIterator[None]:
    guard = await asyncio.create_subprocess_exec(
        *("sh", "-c", _GUARD, "sh", f"{HOLD_MAX_S:g}", f"/proc/self/fd/{lock}"),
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

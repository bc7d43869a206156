"""Copies directories as they were at one moment, which is what a power failure would have left.

The first pass copies everything while the pods run. If anything has changed by its end, the containers are paused, and
the last pass packs the changes into a temporary file, so that a slow receiver cannot prolong the pause. That pass
counts only if the directory is the same before and after it. So the result is right whoever writes, paused or not.
"""

import asyncio
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import BinaryIO, Protocol

from kajitori.kit import tar
from kajitori.kit.disk_space import NoSpace, describe_size
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.runtime.pause import PAUSE_MAX_S, Containers, Pause
from kajitori.kubelet.volumes.copying.changes import Changes, FirstPass
from kajitori.kubelet.volumes.copying.source import Incomplete, Source, Usage, reject_long_path

ATTEMPTS = 3
"""A container that starts during the pause spoils the last pass. The next attempt stops that one too."""
BUSY_ENTRIES_MAX = 2_000_000
"""More cannot be compared within the pause, and their list would take a gigabyte of memory."""
_INDEX_ENTRY_BYTES = 256
_TICK_S = 0.012
"""Longer than a tick of the clock that sets change times."""
_AT_REST = "stop its pods, and try again"

OpenTemporary = Callable[[int, str], BinaryIO]
"""Opens a file for this many bytes and this purpose. Raises NoSpace."""


class TooBusy(OSError):
    """The containers were paused in vain, and would probably be again."""


class Receiver(Protocol):
    """Takes the copy. Each method gets a tar archive of the directory `.`, and reads it to its end."""

    async def add_files(self, archive: int) -> None:
        """Take the first pass."""

    async def add_changes(self, removed: Sequence[bytes], archive: int) -> None:
        """Take the last pass, if there is one: delete these paths, and then extract the archive over the rest."""


@dataclass(eq=False, slots=True)
class Copy:
    """One directory to copy. `copy_at_one_moment` sets `error` if the receiver's copy must not be used."""

    source: Source
    usage: Usage
    receiver: Receiver
    error: OSError | None = None
    since_s: float = 0.0
    """Afterwards, a file with an earlier change time has the same content in the copy."""


async def copy_at_one_moment(copies: Sequence[Copy], containers: Containers, open_temporary: OpenTemporary) -> None:
    """Copy directories that belong together, such as a database's data and its log. Each fails alone."""
    with ExitStack() as files:
        passes = [_Passes(each, files, open_temporary) for each in copies]
        for each in passes:
            with each.noting_failure():
                await each.copy_all()
        passes = _intact(passes)
        if not any([await each.has_changed() for each in passes]):
            return

        for each in passes:
            with each.noting_failure():
                await each.prepare_last_pass()
        await _pack_changes_in_pause(_intact(passes), containers)
        for each in _intact(passes):
            with each.noting_failure():
                await each.deliver_changes()


def _intact(passes: Sequence[_Passes]) -> list[_Passes]:
    return [each for each in passes if each.copy.error is None]


async def _pack_changes_in_pause(passes: Sequence[_Passes], containers: Containers) -> None:
    # The smallest come first, so that one that runs out of time fails no other.
    waiting = sorted(passes, key=lambda each: each.changes.size_bytes)
    try:
        if waiting:
            async with containers.pausing(lambda: [p for each in passes for p in each.copy.source.places()]) as pause:
                while waiting:
                    with waiting[0].noting_failure():
                        await waiting[0].pack_changes(pause)
                    del waiting[0]
    except OSError as error:
        for each in waiting:
            each.copy.error = error


class _Passes:
    """The steps of one copy, in their order. Its temporary files are closed with `files`."""

    def __init__(self, copy: Copy, files: ExitStack, open_temporary: OpenTemporary) -> None:
        self.copy, self._source = copy, copy.source
        self._files, self._open = files, open_temporary
        self.changes = Changes([], [], 0)

    def _open_temporary(self, size_bytes: int, purpose: str) -> BinaryIO:
        return self._files.enter_context(self._open(size_bytes, purpose))

    @contextmanager
    def noting_failure(self) -> Iterator[None]:
        try:
            yield
        except NoSpace as error:
            self.copy.error = OSError(f"{error}: free some space")
        except OSError as error:
            self.copy.error = error

    async def copy_all(self) -> None:
        self._index = self._open_temporary(self.copy.usage.entries * _INDEX_ENTRY_BYTES, "the list of its files")
        self.copy.since_s = await self._source.mark_changes()
        self._directories = await self._source.list_directories()
        packing = tar.packing(self._source.directory, crosses_mounts=self._source.crosses_mounts, index=self._index)
        async with packing as archive:
            await self.copy.receiver.add_files(archive)

    async def has_changed(self) -> bool:
        try:
            await self._source.flush_image()
            return await self._source.has_changed(self.copy.since_s)
        except OSError:
            return True  # the last pass reports the error, if it persists

    async def prepare_last_pass(self) -> None:
        """Do all that needs no pause, and fail before the pause if the changes so far have no room."""
        if self.copy.usage.entries > BUSY_ENTRIES_MAX:
            raise OSError(f"it is being written, and has more than {BUSY_ENTRIES_MAX:,} files: {_AT_REST}")
        lines: list[bytes] = []
        with suppress(Incomplete):  # what is missing here counts as changed
            await self._source.scan(lines)
        index = tar.read_index(self._index)
        self._first = await in_own_thread(lambda: FirstPass(index, self._directories, self.copy.since_s, lines))
        self.changes = await in_own_thread(lambda: self._first.find_changes(lines))
        self._open_temporary(self.changes.size_bytes, "the last pass over its changed files").close()

    async def pack_changes(self, pause: Pause) -> None:
        try:
            async with asyncio.timeout_at(pause.deadline_s):
                for _ in range(ATTEMPTS):
                    await pause.hold()
                    with suppress(Incomplete):
                        if await self._try_last_pass():
                            return
        except TimeoutError:
            raise TooBusy(
                f"{describe_size(self.changes.size_bytes)} of its files changed during the copy, which could not be "
                f"copied again within a pause of {PAUSE_MAX_S:g} s: {_AT_REST}"
            ) from None
        raise TooBusy("its files keep changing while its pods are paused: stop the other program that writes to them")

    async def _try_last_pass(self) -> bool:
        """Pack the changes. Returns False if the directory changed meanwhile."""
        before: list[bytes] = []
        after: list[bytes] = []
        await self._source.flush_image()
        await self._source.scan(before)
        self.changes = await in_own_thread(lambda: self._first.find_changes(before))
        reject_long_path(max(self.changes.packed, key=len, default=b""))
        self._packed = self._open_temporary(self.changes.size_bytes, "the last pass over its changed files")
        await asyncio.sleep(_TICK_S)  # from now on, a write gives its file another change time than in `before`
        is_whole = await tar.pack_listed(self._source.directory, self.changes.packed or [b"."], self._packed)
        await self._source.scan(after)
        if not is_whole or after != before:
            self._packed.close()
            return False
        return True

    async def deliver_changes(self) -> None:
        os.lseek(self._packed.fileno(), 0, os.SEEK_SET)
        await self.copy.receiver.add_changes(self.changes.removed, self._packed.fileno())

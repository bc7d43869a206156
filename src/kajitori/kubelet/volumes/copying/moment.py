"""Copies directories as they were at one moment, which is what a power failure would have left.

The first pass sends the files to the receiver while the pods run. What changes meanwhile is copied to a temporary
directory, again and again, until a pass finds nothing new. If that does not happen by itself, the containers are held.
The result rests only on that last pass, so it is right whoever writes, held or not.
"""

import asyncio
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from pathlib import Path

from kajitori.kit import tar
from kajitori.kit.disk_space import NoSpace, SpaceLimit
from kajitori.kit.scratch import scratch_directory
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.runtime.hold import HOLD_MAX_S, Containers, Hold, find_quota_settings
from kajitori.kubelet.runtime.writers import Container
from kajitori.kubelet.volumes.copying.changes import TICK_S, Changes
from kajitori.kubelet.volumes.copying.first_pass import ROOT, FirstPass
from kajitori.kubelet.volumes.copying.listings import encode_listings
from kajitori.kubelet.volumes.copying.receivers import Receiver
from kajitori.kubelet.volumes.copying.source import Source, Usage

STAGING = ".pvc-changes"
"""The name of the temporary directories begins with this."""
FREE_PASSES_MIN, FREE_PASSES_MAX = 4, 10
"""The passes without a hold. Between these numbers, they go on while each writes much less than the one before."""
HOLDS_MAX = 3
BUSY_ENTRIES_MAX = 3_000_000
"""The list of more entries would take a gigabyte of memory."""
_SKIPPED_MAX = 500
"""Each is an argument of the program that makes the first pass."""
_SCAN_IN_HOLD_MAX_S = 1.0
_PATIENCE_MIN_S = 0.2
_INDEX_ENTRY_BYTES = 256
_URGENT = -10
"""The niceness of a pass for which containers wait."""


class _Outcome(Enum):
    """The result of one hold."""

    FOUND = auto()
    DISTURBED = auto()
    """Each pass found changes, so another hold may have more luck."""
    TOO_SLOW = auto()
    """Not even one pass fitted into it."""


@dataclass(eq=False, slots=True)
class Copy:
    """One directory to copy. `copy_at_one_moment` sets the last three fields."""

    source: Source
    usage: Usage
    receiver: Receiver
    may_hold: bool = True
    error: OSError | None = None
    """If it is set, the receiver's copy must not be used."""
    why_live: str = ""
    """If it is set, the copy has all files, but from different moments."""
    since_s: float = 0.0
    """A file with an earlier change time has the same content in the copy."""


@dataclass(frozen=True, slots=True)
class Site:
    """The machine on which copies are made."""

    containers: Containers
    space: SpaceLimit
    directories: Sequence[Path]
    """The places for temporary files. The first is on the disk of the volumes, where reflinks may work."""
    report_hold: Callable[[Container, float], None] = lambda *_: None
    """Called after each hold, with its duration."""


async def copy_at_one_moment(copies: Sequence[Copy], site: Site) -> None:
    """Copy directories that belong together, such as a database's data and its log. Each fails alone."""
    with ExitStack() as files:
        passes = [_Passes(each, site, files) for each in copies]
        for each in passes:
            with each.noting_failure():
                await each.copy_all()
        passes = [each for each in passes if each.copy.error is None]
        if all([await each.check_first_pass() for each in passes]):
            return

        for each in passes:
            with each.noting_loss_of_changes():
                await each.begin_changes()
        if why_live := await _find_moment(passes, site):
            for each in passes:
                each.copy.why_live = each.copy.why_live or why_live
        for each in passes:
            with each.noting_failure():
                await each.deliver_changes()


async def _find_moment(passes: Sequence[_Passes], site: Site) -> str | None:
    """Repeat the pass until one finds no change. Returns the reason if none does."""
    if await _repeat_freely(passes):
        return None
    if not all(each.copy.may_hold for each in passes):
        return "its files kept changing, and the claim forbids holding their writers"
    for _ in range(HOLDS_MAX):
        writers = await in_own_thread(partial(_find_writers, passes, site))
        if not writers:
            return "its files kept changing, although no container writes to them"
        if not any(map(find_quota_settings, writers)):
            return "its files kept changing, and a node without cgroups cannot hold their writers"
        try:
            outcome = await _hold_and_repeat(passes, site, writers)
        except OSError as error:
            return str(error)
        if outcome is _Outcome.TOO_SLOW:
            return f"its changed files could not be compared within a hold of {HOLD_MAX_S:g} s"
        # These passes also give the application time to catch up before it is held again.
        if outcome is _Outcome.FOUND or await _repeat_freely(passes):
            return None
    return "its files kept changing while their writers were held"


def _find_writers(passes: Sequence[_Passes], site: Site) -> list[Container]:
    with suppress(OSError):
        return site.containers.find_writers([place for each in passes for place in each.copy.source.places()])
    return []


async def _repeat_freely(passes: Sequence[_Passes]) -> bool:
    """Returns whether a moment was found."""
    before_bytes = 0
    for number in range(1, FREE_PASSES_MAX + 1):
        if not await _refresh(passes) and await _confirm(passes):
            return True
        written_bytes = sum(each.changes.written_bytes for each in passes if each.changes)
        if number >= FREE_PASSES_MIN and written_bytes >= before_bytes * 0.7:
            break
        before_bytes = written_bytes
    return not await _refresh(passes) and await _confirm(passes)


async def _hold_and_repeat(passes: Sequence[_Passes], site: Site, writers: Sequence[Container]) -> _Outcome:
    async with site.containers.holding(writers) as hold:
        try:
            return await _repeat_in_hold(passes, hold)
        finally:
            for container in hold.containers:
                site.report_hold(container, hold.duration_s)


async def _repeat_in_hold(passes: Sequence[_Passes], hold: Hold) -> _Outcome:
    usual_pass_s = sum(each.refresh_s for each in passes)
    usual_scan_s = sum(each.scan_s for each in passes)

    def unblocking(usual_s: float) -> AbstractContextManager[None]:
        """A step that takes much longer than without a hold waits for a lock of a held writer."""
        return hold.renewing(max(2 * usual_s, _PATIENCE_MIN_S))

    with unblocking(usual_pass_s):
        for each in passes:
            with each.noting_loss_of_changes():
                await each.copy.source.flush_image()
        await _refresh(passes, is_urgent=True)
    outcome = _Outcome.DISTURBED if hold.is_active else _Outcome.TOO_SLOW
    while hold.is_active:
        with unblocking(usual_pass_s):
            if await _refresh(passes, is_urgent=True):
                continue
        # The scan of many files is slow, and it only has to show that the quiet ones have stayed so.
        if usual_scan_s > _SCAN_IN_HOLD_MAX_S:
            hold.release()
        with unblocking(usual_scan_s):
            if await _confirm(passes):
                return _Outcome.FOUND
    return outcome


async def _refresh(passes: Sequence[_Passes], *, is_urgent: bool = False) -> bool:
    """Make one pass. Returns whether it found any change."""

    def refresh_all() -> bool:
        if is_urgent:
            with suppress(PermissionError):  # the thread ends with the pass
                os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), _URGENT)
        has_changed = False
        for each in passes:
            began_s = time.monotonic()
            with each.noting_loss_of_changes():
                has_changed |= each.changes is not None and each.changes.refresh()
            each.refresh_s = time.monotonic() - began_s
        return has_changed

    await asyncio.sleep(TICK_S)  # what was written just now would have to be read again
    return await in_own_thread(refresh_all)


async def _confirm(passes: Sequence[_Passes]) -> bool:
    is_confirmed = True
    for each in passes:
        with each.noting_loss_of_changes():
            is_confirmed &= each.changes is None or await each.changes.confirm()
    return is_confirmed


class _Passes:
    """The steps of one copy, in their order. Its temporary files are deleted with `files`."""

    def __init__(self, copy: Copy, site: Site, files: ExitStack) -> None:
        self.copy, self._source, self._site, self._files = copy, copy.source, site, files
        self.changes: Changes | None = None
        """None if they cannot be followed."""
        self.scan_s = 0.0
        self.refresh_s = 0.0
        """The duration of the latest pass."""

    @contextmanager
    def noting_failure(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            self.copy.error = error

    @contextmanager
    def noting_loss_of_changes(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            self.changes, self.copy.why_live = None, str(error)

    def _choose_staging(self) -> tuple[Path, int]:
        """Return the place for the changed files, and its room."""
        rooms = {each: self._site.space.room_bytes(each) for each in self._site.directories if os.access(each, os.W_OK)}
        if not rooms:
            raise NoSpace(f"{self._site.directories[0]} is not writable")
        place = max(rooms, key=lambda each: min(rooms[each], self.copy.usage.disk_bytes))
        return place, rooms[place]

    async def _select_skipped(self) -> list[bytes]:
        """Return the files that only the later passes copy. Those that will change anyway would be there twice."""
        usage = self.copy.usage
        sizes = dict(await self.copy.receiver.select_unsuitable(self._source, usage))
        writers = await in_own_thread(partial(_find_writers, [self], self._site)) if usage.busy else []
        if writers:
            sizes |= usage.busy
        # The receiver may need as much again on the same disk.
        if sizes and 3 * sum(sizes.values()) > self._choose_staging()[1]:
            sizes = {path: size for path, size in sizes.items() if not size}
        return sorted(sizes, key=sizes.__getitem__, reverse=True)[:_SKIPPED_MAX]

    async def copy_all(self) -> None:
        index_bytes = self.copy.usage.entries * _INDEX_ENTRY_BYTES
        index = self._site.space.temporary_file(self._site.directories, index_bytes, "the list of its files")
        self._index = self._files.enter_context(index)
        self._skipped = await self._select_skipped()
        self.copy.since_s = await self._source.mark_changes()
        self._directories = await self._source.list_directories()
        is_whole = await self.copy.receiver.add_files(self._source, self._skipped, self._index)
        self._is_complete = is_whole and not self._skipped

    async def check_first_pass(self) -> bool:
        """Return whether the first pass has all files as they are now."""
        try:
            await self._source.flush_image()
            self._is_complete = self._is_complete and not await self._source.has_changed(self.copy.since_s)
        except OSError:
            self._is_complete = False  # the next pass reports the error, if it persists
        return self._is_complete

    async def begin_changes(self) -> None:
        if self.copy.usage.entries > BUSY_ENTRIES_MAX:
            raise OSError(f"it is being written, and has more than {BUSY_ENTRIES_MAX:,} files")

        def read_index() -> FirstPass:
            stored = None if self._is_complete else self.copy.receiver.list_files(self._index)
            return FirstPass(self.copy.since_s, self._directories, stored)

        first = await in_own_thread(read_index)
        began_s = time.monotonic()
        async for lines in self._source.scan():
            first.add_scan(lines)
        first.end_scan()
        self.scan_s = time.monotonic() - began_s
        staging = self._files.enter_context(scratch_directory(self._choose_staging()[0], STAGING))
        require_room = partial(self._site.space.require, staging, purpose="the copy of its changed files")
        self.changes = Changes(self._source, first, staging, require_room)

    async def deliver_changes(self) -> None:
        receiver = self.copy.receiver
        if self.changes is not None and self.changes.is_empty and not self.copy.why_live:
            return
        tree = None
        if self.changes is not None and not self.changes.is_empty:
            with self.noting_loss_of_changes():
                tree = await in_own_thread(self.changes.build_tree)
        if self.changes is not None and tree is not None:
            async with tar.packing(tree) as archive:
                await receiver.add_changes(self.changes.encode_listings(), archive)
        elif not self._is_complete and (self._skipped or not receiver.is_confined):
            # The first pass is no use alone, so a second one replaces all of it.
            async with tar.packing(self._source.directory, crosses_mounts=self._source.crosses_mounts) as archive:
                await receiver.add_changes(encode_listings({ROOT: ()}), archive)

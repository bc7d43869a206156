"""Reads the state of a directory that pods may be writing to, with the host's find. All functions raise OSError."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.kit.mounts import Place, current_mounts_under, find_image_mount, place_of
from kajitori.kit.tar import PATH_BYTES_MAX
from kajitori.kubelet.command import run
from kajitori.kubelet.volumes.copying.changes import LINE_FORMAT

_MARGIN_S = 0.1
"""A file's change time comes from a coarse clock, and is set when a write begins."""
_CHUNK_BYTES = 1 << 18
_PACKED_HEADER_BYTES = 128


class Incomplete(OSError):
    """find could not read everything, perhaps only because entries vanished meanwhile."""


@dataclass(frozen=True, slots=True)
class Usage:
    disk_bytes: int
    entries: int
    content_bytes: int = 0
    """Without holes, and without the unused ends of blocks."""

    @property
    def packed_bytes(self) -> int:
        """The size in a compressed archive, if the content does not shrink."""
        return self.content_bytes + self.entries * _PACKED_HEADER_BYTES


@dataclass(frozen=True, slots=True)
class Source:
    directory: Path
    crosses_mounts: bool = True
    """Whether file systems that are mounted inside belong to it, as they do for the pods of a claim."""
    image: Path | None = None
    """A disk image in the directory, whose file system pods use instead of the directory."""

    def places(self) -> list[Place]:
        """Return what the containers that write here have mounted."""
        return [place_of(each) for each in (*self._image_mounts(), self.directory)]

    def _image_mounts(self) -> list[Path]:
        point = self.image and find_image_mount(self.image)
        return [point] if point else []

    async def measure(self) -> Usage:
        """Also rejects a directory that is missing, or that could not be extracted again."""
        if not await asyncio.to_thread(self.directory.is_dir):
            raise OSError(f"its directory {self.directory} is missing")
        disk_bytes = content_bytes = entries = 0
        longest = b""
        with suppress(Incomplete):  # the copy reports what it cannot read
            async for lines in self._find("-printf", "%b %s %p\\0"):
                for blocks, size, path in (line.split(b" ", 2) for line in lines):
                    disk_bytes += int(blocks) * 512
                    content_bytes += min(int(size), int(blocks) * 512)
                    longest = path if len(path) > len(longest) else longest
                entries += len(lines)
        reject_long_path(longest)
        return Usage(disk_bytes, entries, content_bytes)

    async def flush_image(self) -> None:
        """Write what the file system in the image has in memory to the image."""
        await _flush(self._image_mounts())

    async def mark_changes(self) -> float:
        """Return a time that the change time of every file exceeds once the file is written again."""
        if self._image_mounts():
            await self.flush_image()
            await asyncio.sleep(2 * _MARGIN_S)  # or that flush would count as a change of the whole image
        mounts = current_mounts_under(self.directory) if self.crosses_mounts else []
        since_s = time.time() - _MARGIN_S
        # A write through a memory mapping updates the change time only if its page was clean.
        await _flush([self.directory, *map(Path, mounts)])
        return since_s

    async def list_directories(self) -> dict[bytes, bytes]:
        """Return the inode of each directory, by its path."""
        inodes = {}
        with suppress(Incomplete):  # a directory that is missing here counts as changed
            async for lines in self._find("-type", "d", "-printf", "%D:%i %p\\0"):
                for inode, _, path in (line.partition(b" ") for line in lines):
                    inodes[path] = inode
        return inodes

    async def has_changed(self, since_s: float) -> bool:
        try:
            return bool([lines async for lines in self._find("-newerct", f"@{since_s:.3f}", "-print0", "-quit")])
        except Incomplete:
            return True

    async def scan(self, lines: list[bytes]) -> None:
        """Add a line for each entry to the list (`changes.Entry`). After `Incomplete`, it has those that were read."""
        async for some in self._find("-printf", LINE_FORMAT):
            lines += some

    async def _find(self, *words: str) -> AsyncIterator[list[bytes]]:
        """Yield the output in lists of lines. Sockets are left out, as tar does."""
        scope = () if self.crosses_mounts else ("-xdev",)
        process = await asyncio.create_subprocess_exec(
            *("find", ".", *scope, "!", "-type", "s", *words),
            cwd=self.directory,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.DEVNULL,
            limit=_CHUNK_BYTES,
        )
        assert process.stdout is not None
        try:
            rest = b""
            while chunk := await process.stdout.read(_CHUNK_BYTES):
                *lines, rest = (rest + chunk).split(b"\0")
                if lines:
                    yield lines
            if await process.wait():
                raise Incomplete(f"find cannot read all of {self.directory} (exit status {process.returncode})")
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    process.kill()
                await process.communicate()


def reject_long_path(path: bytes) -> None:
    if len(path) > PATH_BYTES_MAX:
        raise OSError(
            f"it has a path of more than {PATH_BYTES_MAX} bytes ({path[2:62].decode(errors='replace')!r}...), which "
            "could not be extracted: shorten or delete it"
        )


async def _flush(directories: list[Path]) -> None:
    if not directories:
        return
    status, output = await run("sync", "--file-system", *map(str, directories))
    if status:
        raise OSError(f"sync failed with exit status {status} ({output}): check the node's disk")

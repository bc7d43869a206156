"""Finds what a copy of a directory lacks, after its files have changed during the copy. Nothing here does any I/O.

Paths are bytes, as find and tar print them: `.`, `./a`, `./a/b`.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

LINE_FORMAT = "%y %n %b %D:%i %C@ %T@ %p\\0"
"""For find. Any change of an entry changes its line, because the line has the inode's change time."""
ENTRY_BYTES = 2048
"""The most that an archive adds to a file of ordinary name and attributes."""


class Entry(NamedTuple):
    kind: bytes
    links: bytes
    blocks: bytes
    inode: bytes
    changed_s: bytes
    modified_s: bytes
    path: bytes

    @classmethod
    def parse(cls, line: bytes) -> Entry:
        return cls._make(line.split(b" ", 6))

    @property
    def is_directory(self) -> bool:
        return self.kind == b"d"


@dataclass(frozen=True, slots=True)
class Changes:
    """Turns the copy into the directory: first delete `removed`, and then extract `packed` over the rest."""

    removed: list[bytes]
    packed: list[bytes]
    """Each directory comes before its entries."""
    size_bytes: int


class FirstPass:
    """What the first pass has copied correctly. This is computed while the pods run, so that the pause is short."""

    def __init__(
        self,
        index: Iterable[tuple[bytes, bool, bytes]],
        directories: Mapping[bytes, bytes],
        since_s: float,
        scan: Iterable[bytes],
    ) -> None:
        """`index` has the packed entries (`tar.read_index`), and `directories` the inode of each directory from before
        the pass, which began at `since_s`. `scan` has the lines of a later time, each directory before its entries."""
        packed: dict[bytes, bytes] = {}
        self._directories: set[bytes] = set()
        for path, is_directory, modified_s in index:
            packed[path] = modified_s
            if is_directory:
                self._directories.add(path)

        self._correct: set[bytes] = set()
        moved: set[bytes] = set()
        for line in scan:
            entry = Entry.parse(line)
            # A renamed directory brings entries to a new path, without changing their own times.
            is_moved = bool(moved) and _parent_of(entry.path) in moved
            if entry.is_directory and (is_moved or directories.get(entry.path) != entry.inode):
                moved.add(entry.path)
            # A directory that was moved away and back has its inode, but the pass has missed its entries.
            elif not is_moved and float(entry.changed_s) < since_s and packed.get(entry.path) == entry.modified_s:
                self._correct.add(line)
                del packed[entry.path]
        self._outdated = set(packed)

    def find_changes(self, scan: Collection[bytes]) -> Changes:
        """Compare the copy with these lines of the directory."""
        present = set(scan)
        stale = list(map(Entry.parse, present - self._correct))
        # All names of a file must be in one archive, or they become separate files.
        if linked := {each.inode for each in stale if each.links != b"1" and not each.is_directory}:
            stale += (each for each in map(Entry.parse, present & self._correct) if each.inode in linked)

        outdated = self._outdated | {Entry.parse(line).path for line in self._correct - present}
        outdated.update(each.path for each in stale)
        # A directory stays, because it may have correct entries. Its wrong ones are removed one by one.
        kept = self._directories.intersection(each.path for each in stale if each.is_directory)
        # The extraction changes the times of the parents, so they are packed too.
        packed = _with_parents(each.path for each in stale)
        size_bytes = sum(int(each.blocks) * 512 for each in stale) + len(packed) * ENTRY_BYTES
        return Changes(sorted(outdated - kept), sorted(packed, key=lambda path: path.split(b"/")), size_bytes)


def _parent_of(path: bytes) -> bytes:
    return path.rpartition(b"/")[0]


def _with_parents(paths: Iterable[bytes]) -> set[bytes]:
    found: set[bytes] = set()
    for path in paths:
        while path and path not in found:
            found.add(path)
            path = _parent_of(path)
    return found

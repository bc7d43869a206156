"""Remembers the digests of files between builds, as git's index does, so that unchanged files are not read again."""

import hashlib
import json
import os
from pathlib import Path

from kajitori.kit.files import replace_file

SETTLED_S = 3.0
"""Some file systems round times to 2 s, so a file that changed more recently could change again unnoticed."""


class FileDigests:
    """`index` has the digests of one build's files, by their status."""

    def __init__(self, index: Path, now_s: float) -> None:
        self._index, self._now_s = index, now_s
        self._used: dict[str, str] = {}
        try:
            self._known: dict[str, str] = json.loads(index.read_bytes())
        except OSError, ValueError:
            self._known = {}

    def get(self, path: str, status: os.stat_result) -> str:
        """Return a file's SHA-256. Raises OSError."""
        # Programs can restore a file's mtime, but not its ctime.
        key = f"{status.st_ino} {status.st_size} {status.st_mtime_ns} {status.st_ctime_ns} {path}"
        digest = self._known.get(key) or _compute_digest(Path(path))
        if status.st_ctime < self._now_s - SETTLED_S:
            self._used[key] = digest
        return digest

    def save(self) -> None:
        if self._used != self._known:
            replace_file(self._index, json.dumps(self._used).encode())


def _compute_digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()

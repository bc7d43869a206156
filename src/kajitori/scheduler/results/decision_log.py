"""Writes every decision record to a file, one JSON object per line."""

import logging
import os
from pathlib import Path

import orjson

from kajitori.kit.clock import Clock
from kajitori.scheduler.results.records import DecisionRecord

logger = logging.getLogger("kajitori.scheduler")

FILE_MAX_BYTES = 512 * 1024**2
"""A larger file is renamed to FILE.1, which replaces the previous FILE.1."""
_FLUSH_AFTER_S = 0.1
_BUFFERED_MAX = 1000


class DecisionLog:
    """A listener for `DecisionRecords`. Creating it raises OSError; later write errors are logged once."""

    def __init__(self, path: Path, clock: Clock, max_bytes: int = FILE_MAX_BYTES) -> None:
        self._path = path
        self._clock = clock
        self._max_bytes = max_bytes
        self._lines: list[bytes] = []
        self._failing = False
        self._append(b"")

    def __call__(self, record: DecisionRecord) -> None:
        self._lines.append(orjson.dumps(record.document(), option=orjson.OPT_APPEND_NEWLINE))
        if len(self._lines) == 1:
            self._clock.call_later(_FLUSH_AFTER_S, self.flush)
        elif len(self._lines) >= _BUFFERED_MAX:
            self.flush()

    def flush(self) -> None:
        lines, self._lines = self._lines, []
        try:
            if lines:
                self._append(b"".join(lines))
                self._failing = False
        except OSError as error:
            if not self._failing:
                logger.error("failed to write the decision log %s, records are lost: %s", self._path, error.strerror)
            self._failing = True

    def _append(self, data: bytes) -> None:
        """The file is opened each time, so that logrotate may move it."""
        if self._path.is_file() and self._path.stat().st_size >= self._max_bytes:
            self._path.replace(f"{self._path}.1")
        with os.fdopen(os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "wb") as file:
            file.write(data)

"""The log of one run of a container."""

import asyncio
import re
from collections import deque
from collections.abc import AsyncGenerator
from itertools import islice

from kajitori.api.times import micro_timestamp
from kajitori.kit.clock import Clock
from kajitori.kubelet.runtime.log_lines import LogEntry
from kajitori.learn.shell.filesystem import encode

BYTES_MAX, ENTRIES_MAX = 256 << 10, 5000
"""Older lines are dropped, as by a rotation."""


class Log:
    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.entries: deque[LogEntry] = deque()
        self._bytes = self._written = 0
        self._changed = asyncio.Event()
        self._is_closed = False

    def write(self, stream: bytes, text: str) -> None:
        time = micro_timestamp(self._clock.now()).replace("Z", "000Z").encode()
        for line in re.findall(rb"[^\n]*\n|[^\n]+", encode(text[-BYTES_MAX:])[-BYTES_MAX:])[-ENTRIES_MAX:]:
            self.entries.append(LogEntry(time, stream, line))
            self._bytes += len(line)
            self._written += 1
        while self._bytes > BYTES_MAX or len(self.entries) > ENTRIES_MAX:
            self._bytes -= len(self.entries.popleft().content)
        self._changed.set()

    def close(self) -> None:
        self._is_closed = True
        self._changed.set()

    def _entries_of_last(self, lines: int) -> int:
        for count, entry in enumerate(reversed(self.entries)):
            lines -= entry.content.endswith(b"\n") or not count
            if lines < 0:
                return count
        return len(self.entries)

    async def read(self, tail_lines: int | None, *, follow: bool) -> AsyncGenerator[list[LogEntry]]:
        position = 0 if tail_lines is None else self._written - self._entries_of_last(tail_lines)
        while True:
            count, position = self._written - position, self._written
            yield list(islice(reversed(self.entries), count))[::-1]
            while follow and position == self._written and not self._is_closed:
                self._changed.clear()
                await self._changed.wait()
            if not follow or position == self._written:
                return

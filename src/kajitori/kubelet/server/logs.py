"""Container logs: turns the runtime's files into the output of `kubectl logs`."""

import asyncio
import os
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, aclosing, closing, nullcontext, suppress
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path

from kajitori.api.times import log_timestamp, parse_timestamp
from kajitori.kit.clock import Clock, within
from kajitori.kit.http_messages import Request
from kajitori.kit.inotify import DirectoryWatch
from kajitori.kit.numbers import parse_unsigned
from kajitori.kubelet.runtime.log_lines import LogEntry, parse_line

LINES_AT_ONCE = 1000
CHUNK_BYTES = 64 * 1024
POLL_S = 0.25
"""The polling interval when inotify is unavailable."""

Subscribe = Callable[[Callable[[], None]], Callable[[], None]]
"""Takes a function to call upon a change, and returns one that ends the subscription."""


@dataclass(frozen=True, slots=True)
class LogOptions:
    follow: bool = False
    timestamps: bool = False
    tail_lines: int | None = None
    since_s: float | None = None
    limit_bytes: int | None = None
    stream: bytes = b""
    """`stdout` or `stderr`; both when empty."""

    @classmethod
    def of(cls, request: Request, now_s: float) -> LogOptions:
        """Raises ValueError."""
        since_s = None
        if seconds := request.value("sinceSeconds"):
            since_s = now_s - int(seconds)
        elif time := request.value("sinceTime"):
            since_s = parse_timestamp(time)
        tail, limit = request.value("tailLines"), request.value("limitBytes")
        stream = request.value("stream").lower()
        return cls(
            follow=request.flag("follow"),
            timestamps=request.flag("timestamps"),
            tail_lines=parse_unsigned(tail, sys.maxsize) if tail else None,
            since_s=since_s,
            limit_bytes=int(limit) if limit else None,
            stream=b"" if stream in ("", "all") else stream.encode(),
        )


class Renderer:
    """Turns log entries into bytes, until the byte limit is reached."""

    def __init__(self, options: LogOptions) -> None:
        self._options = options
        self._left = options.limit_bytes
        self._mid_line = False

    @property
    def full(self) -> bool:
        return self._left is not None and self._left <= 0

    def render(self, entry: LogEntry) -> bytes:
        options = self._options
        if options.stream and entry.stream != options.stream:
            return b""
        begins_line = not self._mid_line
        self._mid_line = entry.content[-1:] not in (b"", b"\n")
        if options.since_s is not None and parse_timestamp(entry.timestamp.decode()) < options.since_s:
            return b""
        text = entry.content
        if options.timestamps and begins_line:
            text = log_timestamp(entry.timestamp.decode()).encode() + b" " + text
        if self._left is not None:
            text = text[: self._left]
            self._left -= len(text)
        return text


async def render_log(log: AsyncGenerator[list[LogEntry]], options: LogOptions) -> AsyncGenerator[bytes]:
    """For a log that is not a file of the runtime."""
    renderer = Renderer(options)
    async with aclosing(log):
        async for entries in log:
            if chunk := b"".join(map(renderer.render, entries)):
                yield chunk
            if renderer.full:
                return


class _File:
    """Reads the entries of a log file, and follows a rotation to the new file of the same name."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._file = path.open("rb")
        self._rest = b""

    def seek_tail(self, lines: int) -> None:
        """Moves to the last lines of the file. As in upstream, each part of a long line counts."""
        end = self._file.seek(0, os.SEEK_END)
        while end:
            start = self._file.seek(max(0, end - CHUNK_BYTES))
            block = self._file.read(end - start)
            if (found := block.count(b"\n")) > lines:
                self._file.seek(start + len(block.rsplit(b"\n", lines + 1)[0]) + 1)
                return
            lines -= found
            end = start
        self._file.seek(0)

    def entries(self) -> Iterator[LogEntry]:
        """The entries of whole lines. An unfinished one is kept for later."""
        while data := self._file.read(CHUNK_BYTES):
            *whole, self._rest = (self._rest + data).split(b"\n")
            yield from filter(None, map(parse_line, whole))

    def all_entries(self) -> Iterator[LogEntry]:
        """Includes an unfinished last line."""
        yield from self.entries()
        if last := parse_line(self._rest):
            yield replace(last, content=last.content.removesuffix(b"\n"))

    def is_rotated(self) -> bool:
        """Whether the runtime writes to a new file. It creates that file before it leaves the old one."""
        try:
            named = self._path.stat()
        except FileNotFoundError:
            return False
        return named.st_size > 0 and named.st_ino != os.fstat(self._file.fileno()).st_ino

    def reopen(self) -> None:
        with suppress(FileNotFoundError):  # it has been rotated again, and the next file will appear
            new = self._path.open("rb")
            self._file.close()
            self._file, self._rest = new, b""

    def close(self) -> None:
        self._file.close()


class _Poll:
    """Replaces a `DirectoryWatch`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._woken = asyncio.Event()

    def wake(self) -> None:
        self._woken.set()

    async def wait(self) -> None:
        with suppress(TimeoutError):
            await within(self._clock, POLL_S, self._woken.wait())
        self._woken.clear()


def _watch_or_poll(directory: Path, clock: Clock) -> AbstractContextManager[DirectoryWatch | _Poll]:
    """Polls only if the user has no inotify instance or watch left."""
    try:
        return DirectoryWatch(directory)
    except OSError:
        return nullcontext(_Poll(clock))


async def read_log(
    path: Path, options: LogOptions, is_over: Callable[[], bool], on_change: Subscribe, clock: Clock
) -> AsyncGenerator[bytes]:
    """`is_over` returns whether the container will write no more; `on_change(wake)` subscribes `wake` to changes of
    that."""
    renderer = Renderer(options)
    with ExitStack() as stack:
        file = stack.enter_context(closing(_File(path)))
        if options.tail_lines is not None:
            file.seek_tail(options.tail_lines)
        if not options.follow:
            async for chunk in _drain(islice(file.all_entries(), options.tail_lines), renderer):
                yield chunk
            return
        watch = stack.enter_context(_watch_or_poll(path.parent, clock))
        stack.callback(on_change(watch.wake))
        while True:
            # Both are checked before reading, because the file can grow while a chunk waits for the client.
            over, rotated = is_over(), file.is_rotated()
            async for chunk in _drain(file.entries(), renderer):
                yield chunk
            if renderer.full or (over and not rotated):
                return
            if rotated:
                file.reopen()
            else:
                await watch.wait()


async def _drain(entries: Iterator[LogEntry], renderer: Renderer) -> AsyncIterator[bytes]:
    pending = bytearray()
    for number, entry in enumerate(entries, 1):
        if number % LINES_AT_ONCE == 0:
            await asyncio.sleep(0)  # lines that are filtered out, or sent to a fast client, cause no other wait
        pending += renderer.render(entry)
        if renderer.full:
            break
        if len(pending) >= CHUNK_BYTES:
            yield bytes(pending)
            pending.clear()
    if pending:
        yield bytes(pending)

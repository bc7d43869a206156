"""Selects one component's records from the log files of its processes, for `kubectl logs`."""

import asyncio
import heapq
import re
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from itertools import islice, takewhile
from operator import attrgetter
from pathlib import Path

from kajitori.api.times import micro_timestamp
from kajitori.cluster.host.log_reader import LogReader
from kajitori.kit.clock import Clock
from kajitori.kubelet.pods.component_pods import LogQuery
from kajitori.kubelet.runtime.log_lines import LogEntry

POLL_S = 0.25
BATCH_LINES = 1000
_TAIL_MAX = 1 << 30
_RECORD = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z) [A-Z] (\S+): ")
_by_time = attrgetter("timestamp")


def _entries(lines: Iterable[str], loggers: str) -> Iterator[LogEntry]:
    """A line without a time, such as one of a traceback, belongs to the record before it."""
    time = b""
    for line in lines:
        if record := _RECORD.match(line):
            time = record[1].encode() if re.match(loggers, record[2]) else b""
        if time:
            yield LogEntry(time, b"stderr", line.encode())


async def read_component_log(
    files: Sequence[Path], loggers: str, clock: Clock, query: LogQuery
) -> AsyncGenerator[list[LogEntry]]:
    """`loggers` is a pattern for the beginning of their names. The files are read in a thread."""
    readers = [LogReader(file) for file in files]
    entries: Iterator[LogEntry] = iter(
        heapq.merge(*(_entries(each.existing(), loggers) for each in readers), key=_by_time)
    )
    if query.before_s is not None:
        end = micro_timestamp(query.before_s).encode()
        entries = takewhile(lambda entry: entry.timestamp < end, entries)
    if query.tail_lines is not None and 0 <= query.tail_lines < _TAIL_MAX:
        tail: deque[LogEntry] = deque(maxlen=query.tail_lines)
        await asyncio.to_thread(tail.extend, entries)
        entries = iter(tail)
    while True:
        while batch := await asyncio.to_thread(list[LogEntry], islice(entries, BATCH_LINES)):
            yield batch
        if not query.follow:
            return
        await clock.sleep(POLL_S)
        entries = iter(heapq.merge(*(_entries(each.new(), loggers) for each in readers), key=_by_time))

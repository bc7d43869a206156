"""Reads the times in a log, and applies `sinceSeconds` to that of a dump. Pure."""

import re
from bisect import bisect_left
from contextlib import suppress
from datetime import UTC, datetime
from itertools import accumulate

_DATED = re.compile(rb"(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d):(\d\d):(\d\d)(?:\.\d+)?([+-]\d\d:?\d\d)?")
_KLOG = re.compile(rb"[IWEF](\d\d)(\d\d) (\d\d):(\d\d):(\d\d)")
_EPOCH = re.compile(rb'"(?:ts|time)":(1\d{9})')
_OF_RUNTIME = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}(?:Z|[+-]\d\d:\d\d)) ")
"""What `kubectl logs --timestamps` adds."""
_DAY_S = 86400


def split_time(line: str) -> tuple[float | None, str]:
    """Return the time at which the runtime received a line, if it is given, and the program's own text."""
    with suppress(ValueError):
        if match := _OF_RUNTIME.match(line):
            return datetime.fromisoformat(match[1]).timestamp(), line[match.end() :]
    return None, line


def select_lines(lines: list[bytes], since_s: float, now_s: float) -> list[bytes]:
    """A line without a time is selected by that of the line before it. A log without any is kept as it is.

    Each line gets a prefix with the latest time at which it may have been written."""
    times = [_read_time(line, now_s) for line in lines]
    time_s = next(filter(None, times), None)
    if time_s is None:
        return lines
    # A time that goes back is part of a message, such as the expiry of a certificate, or is in another zone.
    reached = list(accumulate((each or 0 for each in times), max))
    dated = [index for index, each in enumerate(times) if each] + [len(lines) - 1]
    kept = []
    for index, line in enumerate(lines):
        time_s = times[index] or time_s
        if time_s >= since_s:
            latest = datetime.fromtimestamp(min(reached[dated[bisect_left(dated, index)]], now_s), UTC)
            stamp = latest.strftime("%Y-%m-%dT%H:%M:%S.000000000Z ").encode()
            kept.append(line if _OF_RUNTIME.match(line.decode(errors="replace")) else stamp + line)
    return kept


def _read_time(line: bytes, now_s: float) -> float | None:
    with suppress(ValueError):
        if match := _KLOG.match(line):  # it has no year
            year = datetime.fromtimestamp(now_s, UTC).year
            time_s = _to_seconds(b"%d" % year, *match.groups(), b"Z")
            return time_s if time_s < now_s + _DAY_S else time_s - 365 * _DAY_S
        if match := _DATED.search(line, 0, 200):
            return _to_seconds(*match.groups(b"Z"))
    return float(match[1]) if (match := _EPOCH.search(line)) else None


def _to_seconds(*parts: bytes) -> float:
    return datetime.fromisoformat((b"%s-%s-%sT%s:%s:%s%s" % parts).decode()).timestamp()

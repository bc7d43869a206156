"""Timestamps as the API writes them: RFC 3339 in UTC, to the second (metav1.Time) or the microsecond (MicroTime)."""

from datetime import UTC, datetime, timedelta
from functools import lru_cache

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def utc_text(moment: datetime, precision: str) -> str:
    """`precision` is "seconds" or "microseconds"."""
    # strftime writes the year 1 as "1", which no RFC 3339 parser reads.
    return moment.replace(tzinfo=None).isoformat(timespec=precision) + "Z"


def exact_timestamp(seconds: int, nanoseconds: int, precision: str) -> str | None:
    """The timestamp for whole seconds or microseconds, in any year; None for Go's zero time. Raises OverflowError
    beyond the year 9999."""
    moment = _EPOCH + timedelta(seconds=seconds, microseconds=nanoseconds // 1000 if precision == "microseconds" else 0)
    return None if moment == _ZERO else utc_text(moment, precision)


_ZERO = datetime(1, 1, 1, tzinfo=UTC)


def timestamp(seconds: float) -> str:
    return _timestamp(int(seconds))


@lru_cache(maxsize=8)
def _timestamp(second: int) -> str:
    """The last text is kept, because all events within a second have the same one."""
    return utc_text(datetime.fromtimestamp(second, UTC), "seconds")


def micro_timestamp(seconds: float) -> str:
    return utc_text(datetime.fromtimestamp(seconds, UTC), "microseconds")


def log_timestamp(text: str) -> str:
    """Pads an RFC 3339 time to nine fractional digits. Programs that read logs rely on that width."""
    zone = "Z" if text.endswith("Z") else text[-len("+00:00") :]
    seconds, _, fraction = text.removesuffix(zone).partition(".")
    return f"{seconds}.{fraction:0<9}{zone}"


def parse_timestamp(text: str) -> float:
    """Seconds since the epoch; raises ValueError for anything that is not RFC 3339."""
    moment = datetime.fromisoformat(text)
    if moment.tzinfo is None:
        raise ValueError(f"{text!r} has no time zone")
    return moment.timestamp()

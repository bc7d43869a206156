"""Computes the moments of cron schedules in a time zone. Pure.

When clocks go forward, moments that do not exist are skipped. When clocks go back, a schedule for a time of day runs
once although that time comes twice, but a repeating one (`*/15 * * * *`) runs in both hours.
"""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from kajitori.api.values.cron import CronSchedule, Interval, Schedule

_MINUTE_S = 60
_LOOK_AHEAD_S = 3 * 3600
"""Longer than any clock is ever set back."""


class UnknownTimeZone(ValueError):
    """The message names the zone."""


def next_after(schedule: Schedule, moment_s: float, zone: ZoneInfo) -> float | None:
    """The first scheduled moment after `moment_s` (epoch seconds); None if the schedule never comes."""
    if isinstance(schedule, Interval):
        return int(moment_s) + schedule.length.total_seconds()
    # The search by local time below cannot tell the two occurrences of a repeated hour apart.
    if schedule.is_rhythm and _clocks_go_back(moment_s, zone):
        soon_s = _next_minute(schedule, moment_s, zone)
        if soon_s is not None:
            return soon_s
    local: datetime | None = datetime.fromtimestamp(moment_s, zone).replace(tzinfo=None)
    while local is not None and (local := schedule.next_after(local)) is not None:
        found = local.replace(tzinfo=zone)
        # A local time that is skipped when the clocks go forward changes in a round trip through UTC.
        exists = found.astimezone(UTC).astimezone(zone).replace(tzinfo=None) == local
        if exists and found.timestamp() > moment_s:
            return found.timestamp()
    return None


def _clocks_go_back(moment_s: float, zone: ZoneInfo) -> bool:
    """Whether clocks go back soon, or have just done so."""
    now, soon = datetime.fromtimestamp(moment_s, zone), datetime.fromtimestamp(moment_s + _LOOK_AHEAD_S, zone)
    is_repeated_hour = bool(now.fold)
    return is_repeated_hour or (soon.utcoffset() or timedelta()) < (now.utcoffset() or timedelta())


def _next_minute(schedule: CronSchedule, moment_s: float, zone: ZoneInfo) -> float | None:
    """Return the first minute in the next three hours that matches the schedule, or None.

    It steps through epoch seconds, so an hour that repeats when the clocks go back is searched twice.
    """
    first_s = (int(moment_s) // _MINUTE_S + 1) * _MINUTE_S
    for minute_s in range(first_s, first_s + _LOOK_AHEAD_S, _MINUTE_S):
        if schedule.matches(datetime.fromtimestamp(minute_s, zone)):
            return float(minute_s)
    return None


def zone_of(name: str | None) -> ZoneInfo:
    """The named time zone; UTC when none is named. Raises UnknownTimeZone."""
    try:
        return ZoneInfo(name or "UTC")
    except (KeyError, ValueError, OSError) as error:
        raise UnknownTimeZone(f"unknown time zone {name}") from error

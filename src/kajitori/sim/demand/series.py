"""A value over time, and its written forms: a constant, steps or a sine."""

import math
from bisect import bisect_right
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from kajitori.configuration.section import Section, long_duration_s

Floats = NDArray[np.float64]
ReadLevel = Callable[[Section, str, Any], float]
"""Converts the value that stands at a place in a section. Raises BadConfiguration."""

SHAPES = ("constant", "steps", "sine")
TIME_MAX_S = 10 * 365 * 86400.0
_SINE_STEP_S = 15.0
_SINE_STEPS_MIN = 60
_SINE_STEPS_MAX = 50_000


class Series:
    """Each level lasts from its start until the next one. The first start is 0. After `period_s` the series repeats."""

    def __init__(self, starts_s: ArrayLike, levels: ArrayLike, period_s: float = math.inf) -> None:
        starts = np.asarray(starts_s, float)
        values = np.asarray(levels, float)
        # Lists, because the model looks up single values, for which arrays are ten times slower.
        self.starts_s: list[float] = starts.tolist()
        self.levels: list[float] = values.tolist()
        self.period_s = period_s
        areas = values[:-1] * np.diff(starts)
        self._totals: list[float] = np.append(0, np.cumsum(areas)).tolist()
        """The integral from 0 to each start."""

    @staticmethod
    def constant(level: float) -> Series:
        """Return a series that never changes."""
        return Series([0.0], [level])

    def at(self, time_s: float) -> float:
        """Return the level at this time."""
        return self.levels[bisect_right(self.starts_s, time_s % self.period_s) - 1]

    def next_change_s(self, time_s: float) -> float:
        """Return the start of the level after the one at this time; infinity if there is none."""
        within_s = time_s % self.period_s
        following = bisect_right(self.starts_s, within_s)
        change_s = self.starts_s[following] if following < len(self.starts_s) else self.period_s
        return time_s - within_s + change_s

    def pieces(self, length_s: float) -> Iterator[tuple[float, float, float]]:
        """Yield the start, the end and the value of each level, from 0 to this time."""
        ends_s = [*self.starts_s[1:], self.period_s]
        offset_s = 0.0
        while offset_s < length_s:
            for start_s, end_s, level in zip(self.starts_s, ends_s, self.levels, strict=True):
                if offset_s + start_s >= length_s:
                    return
                yield offset_s + start_s, min(offset_s + end_s, length_s), level
            offset_s += self.period_s

    def mean(self, from_s: float, until_s: float) -> float:
        """Return the mean level between two times."""
        if until_s <= self.next_change_s(from_s):
            return self.at(from_s)
        return max(0.0, (self._total(until_s) - self._total(from_s)) / (until_s - from_s))

    def _total(self, time_s: float) -> float:
        """Return the integral from 0 to this time."""
        periods, within_s = divmod(time_s, self.period_s)
        of_whole_periods = periods * self._total_within(self.period_s) if periods else 0.0
        return of_whole_periods + self._total_within(within_s)

    def _total_within(self, time_s: float) -> float:
        """Return the integral from 0 to a time within the first period."""
        step = bisect_right(self.starts_s, time_s) - 1
        return self._totals[step] + self.levels[step] * (time_s - self.starts_s[step])


def seconds(section: Section, place: str, given: Any) -> float:
    """Return a duration, which may have days, in seconds. Raises BadConfiguration."""
    found = long_duration_s(str(given)) if isinstance(given, str | int) else None
    if found is None or found > TIME_MAX_S:
        raise section.error(
            place, f"{given!r}: must be a duration with a unit, such as 90s, 5m or 1d (10 years at most)"
        )
    return found


def read_shape(spec: Section, read: ReadLevel) -> Series:
    """Return the series of a mapping with one of SHAPES. Raises BadConfiguration."""
    named = [shape for shape in SHAPES if spec.has(shape)]
    if len(named) != 1:
        raise spec.error("", f"must be a value, or a mapping with exactly one of {', '.join(SHAPES)}")
    if spec.has("constant"):
        return Series.constant(read(spec, "constant", spec.fields["constant"]))
    return _steps(spec, read) if spec.has("steps") else _sine(spec.section("sine"), read)


def _steps(spec: Section, read: ReadLevel) -> Series:
    """Return the series of `steps`, which is 0 before the first one. Raises BadConfiguration."""
    if not isinstance(spec.fields["steps"], dict) or not spec.fields["steps"]:
        raise spec.error("steps", "must map times to values, such as {0s: 10, 5m: 200}")
    steps = spec.section("steps")
    levels: dict[float, float] = {}
    for time, given in steps.fields.items():
        start_s = seconds(steps, str(time), time)
        if start_s in levels:
            raise steps.error(str(time), "another step has the same time: keep one of them")
        levels[start_s] = read(steps, str(time), given)
    levels.setdefault(0.0, 0.0)
    starts_s = sorted(levels)
    return Series(starts_s, [levels[start_s] for start_s in starts_s])


def _sine(sine: Section, read: ReadLevel) -> Series:
    """Return a wave in small steps, which begins at its lowest level. Raises BadConfiguration."""
    names = ("min", "max", "period")
    sine.only(*names)
    if not all(map(sine.has, names)):
        raise sine.error("", "needs min, max and period, such as {min: 10, max: 200, period: 1h}")
    least = read(sine, "min", sine.fields["min"])
    most = read(sine, "max", sine.fields["max"])
    period_s = seconds(sine, "period", sine.fields["period"])
    if least > most:
        raise sine.error("min", "must not be more than max")
    if period_s < 1:
        raise sine.error("period", "must be 1s or more")
    count = int(np.clip(period_s // _SINE_STEP_S, _SINE_STEPS_MIN, _SINE_STEPS_MAX))
    heights = (1 - np.cos(2 * np.pi * (np.arange(count) + 0.5) / count)) / 2
    return Series(np.arange(count) * period_s / count, least + (most - least) * heights, period_s)

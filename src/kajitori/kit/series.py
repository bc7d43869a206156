"""Counters and histograms with labels whose values are not known in advance.

Each holds at most `SERIES_MAX` series; when it is full the oldest is dropped, as if the server had restarted.
"""

from bisect import bisect_left
from collections.abc import Sequence

from kajitori.kit.exposition import Distribution, Family, Labels

SERIES_MAX = 4096


class _Series[T]:
    def __init__(self, name: str, help: str, labels: str) -> None:
        """`labels` are the names of the labels, separated by spaces."""
        self.name = name
        self.help = help
        self._labels = labels.split()
        self._kept: dict[tuple[str, ...], T] = {}

    def _put(self, values: tuple[str, ...], first: T) -> None:
        if len(self._kept) >= SERIES_MAX:
            del self._kept[next(iter(self._kept))]
        self._kept[values] = first

    def remove(self, **labels: str) -> None:
        """Drop every series that has these labels, because their subject was deleted."""
        found = list(self._kept)
        for label, value in labels.items():
            position = self._labels.index(label)
            found = [values for values in found if values[position] == value]
        for values in found:
            del self._kept[values]

    def _named(self, values: tuple[str, ...]) -> Labels:
        return dict(zip(self._labels, values, strict=True))


class Counter(_Series[int]):
    def start(self, *values: str) -> None:
        """Publish a series as zero, so that its first increase can be seen."""
        self._put(values, 0)

    def add(self, *values: str, times: int = 1) -> None:
        """Count one more with these labels, or `times` more."""
        if values in self._kept:
            self._kept[values] += times
        else:
            self._put(values, times)

    @property
    def family(self) -> Family:
        return Family(
            self.name,
            "counter",
            self.help,
            lambda: [(self._named(values), count) for values, count in self._kept.items()],
        )


class Durations:
    """Observations by bucket: `counts` has one more entry than there are bounds, for observations above them all."""

    __slots__ = ("counts", "sum_s")

    def __init__(self, bounds: int) -> None:
        self.counts = [0] * (bounds + 1)
        self.sum_s = 0.0

    def add(self, duration_s: float, bounds_s: Sequence[float], times: int = 1) -> None:
        self.counts[bisect_left(bounds_s, duration_s)] += times
        self.sum_s += duration_s * times


class Histogram(_Series[Durations]):
    def __init__(self, name: str, help: str, labels: str, bounds_s: Sequence[float]) -> None:
        super().__init__(name, help, labels)
        self._bounds_s = bounds_s

    def add(self, duration_s: float, *values: str, times: int = 1) -> None:
        """Add an observation with these labels; it counts `times` times."""
        found = self._kept.get(values)
        if found is None:
            self._put(values, found := Durations(len(self._bounds_s)))
        found.counts[bisect_left(self._bounds_s, duration_s)] += times
        found.sum_s += duration_s * times

    @property
    def family(self) -> Family:
        return Family(
            self.name,
            "histogram",
            self.help,
            lambda: [
                (self._named(values), Distribution(self._bounds_s, found.counts, found.sum_s))
                for values, found in self._kept.items()
            ],
        )

"""Metrics in Prometheus' text format, or in OpenMetrics when the scraper asks for that.

prometheus_client would append `_total` to every counter, which renames some of upstream's metrics.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

Labels = dict[str, str]
TEXT = "text/plain; version=0.0.4; charset=utf-8"
OPEN_METRICS = "application/openmetrics-text; version=1.0.0; charset=utf-8"


@dataclass(frozen=True, slots=True)
class Distribution:
    """`counts[i]` observations were at most `bounds[i]` and above the bound before it; the last count is of those above
    every bound."""

    bounds: Sequence[float]
    counts: Sequence[int]
    sum: float


@dataclass(frozen=True, slots=True)
class Timed:
    """A value measured at `at_s`, in seconds since the epoch, rather than now."""

    value: float
    at_s: float


Sample = tuple[Labels, float | Distribution | Timed]


@dataclass(frozen=True, slots=True)
class Family:
    """A metric, and the function that reads its values at each scrape. Counters are named `..._total`, except for some
    of upstream's oldest, which get that suffix only in OpenMetrics."""

    name: str
    kind: Literal["counter", "gauge", "histogram"]
    help: str
    read: Callable[[], Iterable[Sample]]


class Metrics:
    """Metric families by name; their values are read at each scrape."""

    def __init__(self) -> None:
        self._families: dict[str, Family] = {}

    def register(self, *families: Family) -> None:
        """Add these families; one of the same name is replaced."""
        self._families.update((family.name, family) for family in families)

    def __iter__(self) -> Iterator[Family]:
        """In the order of their names."""
        return iter(sorted(self._families.values(), key=lambda family: family.name))

    def gauge(self, name: str, help: str, read: Callable[[], Iterable[Sample]]) -> None:
        self.register(Family(name, "gauge", help, read))

    def counter(self, name: str, help: str, read: Callable[[], Iterable[Sample]]) -> None:
        self.register(Family(name, "counter", help, read))

    def exposed(self, accept: str = "") -> tuple[bytes, str]:
        """The text and its content type, in the format that the scraper accepts."""
        return exposed(self, accept)


def exposed(families: Iterable[Family], accept: str) -> tuple[bytes, str]:
    """The text and its content type, in the format that the scraper accepts."""
    open_metrics = "application/openmetrics-text" in accept
    return exposition(families, open_metrics), OPEN_METRICS if open_metrics else TEXT


def exposition(families: Iterable[Family], open_metrics: bool) -> bytes:
    """Families without a value are left out, as upstream does."""
    lines: list[str] = []
    for family in families:
        samples = list(family.read())
        if samples:
            name = shown = family.name
            if open_metrics and family.kind == "counter":
                name = name.removesuffix("_total")
                shown = f"{name}_total"
            lines += [f"# HELP {name} {_escaped(family.help)}", f"# TYPE {name} {family.kind}"]
            for labels, value in samples:
                if isinstance(value, Distribution):
                    lines += _histogram(family.name, labels, value, open_metrics)
                elif isinstance(value, Timed):
                    moment = f"{value.at_s:.3f}" if open_metrics else str(int(value.at_s * 1000))
                    lines.append(f"{shown}{_braces(labels)} {_number(value.value)} {moment}")
                else:
                    lines.append(f"{shown}{_braces(labels)} {_number(value)}")
    if open_metrics:
        lines.append("# EOF")
    return ("\n".join(lines) + "\n").encode()


def _histogram(name: str, labels: Labels, found: Distribution, open_metrics: bool) -> list[str]:
    lines, running = [], 0
    for bound, count in zip((*found.bounds, None), found.counts, strict=True):
        running += count
        le = "+Inf" if bound is None else str(float(bound)) if open_metrics else f"{bound:.15g}"
        lines.append(f"{name}_bucket{_braces({**labels, 'le': le})} {running}")
    return [*lines, f"{name}_sum{_braces(labels)} {_number(found.sum)}", f"{name}_count{_braces(labels)} {running}"]


def _number(value: float) -> str:
    return str(value) if isinstance(value, int) else f"{value:.15g}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace("\n", "\\n")


def _braces(labels: Labels) -> str:
    if not labels:
        return ""
    quoted = (f'{name}="{_escaped(value).replace(chr(34), chr(92) + chr(34))}"' for name, value in labels.items())
    return "{" + ",".join(quoted) + "}"

"""Turns the totals of each service into a timeline and metrics."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any

import numpy as np

from kajitori.api.meta import ObjectKey
from kajitori.lab.output.job_results import HOUR_S
from kajitori.lab.output.run_result import Columns, RunResult
from kajitori.lab.services.meter import Meter
from kajitori.lab.services.service import Service
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.latency import percentiles_s, time_grid
from kajitori.sim.demand.model import STEP_S
from kajitori.sim.demand.series import Floats

ROWS_MAX = 240
"""The most rows of a timeline for one service, apart from those at the ends of the window."""
_PERCENTS = (50, 95, 99)
_GIB = 2**30
_SUMMED = (
    *("requests", "served", "failed", "pods_s", "cpu_used_s", "cpu_requested_s"),
    *("memory_used_s", "memory_requested_s", "memory_exceeded_s"),
)


class _Sums:
    """The totals of several periods or services. `slower` counts the requests that took longer than each time of the
    grid."""

    def __init__(self, grid_s: Floats) -> None:
        self._grid_s = grid_s
        self.amounts: defaultdict[str, float] = defaultdict(float)
        self.slower: Floats = np.zeros(len(grid_s))

    @staticmethod
    def of(totals: Totals, grid_s: Floats, slo_s: float) -> "_Sums":
        sums, slower = _Sums(grid_s), totals.slower_than(np.append(grid_s, slo_s))
        sums.amounts.update({name: getattr(totals, name) for name in _SUMMED})
        sums.amounts.update(late=float(slower[-1]), latency_s=totals.responses.total_s if totals.responses else 0.0)
        sums.slower = slower[:-1]
        return sums

    def add(self, other: "_Sums") -> None:
        for name, amount in other.amounts.items():
            self.amounts[name] += amount
        self.slower = self.slower + other.slower

    def quality(self) -> dict[str, float]:
        """The violations and latencies. NaN without requests."""
        sums = self.amounts
        found_s = percentiles_s(self._grid_s, self.slower, sums["served"], _PERCENTS)
        return {
            "violations_percent": 100 * _ratio(sums["late"] + sums["failed"], sums["requests"]),
            "late_percent": 100 * _ratio(sums["late"], sums["requests"]),
            "failed_percent": 100 * _ratio(sums["failed"], sums["requests"]),
            "latency_mean_ms": 1000 * _ratio(sums["latency_s"], sums["served"]),
            **{f"latency_p{percent}_ms": 1000 * each for percent, each in zip(_PERCENTS, found_s, strict=True)},
        }

    def metrics(self) -> dict[str, float]:
        sums = self.amounts
        return {
            "requests": sums["requests"],
            **self.quality(),
            "pod_hours": sums["pods_s"] / HOUR_S,
            "cpu_requested_hours": sums["cpu_requested_s"] / HOUR_S,
            "cpu_used_hours": sums["cpu_used_s"] / HOUR_S,
            "memory_requested_gib_hours": sums["memory_requested_s"] / _GIB / HOUR_S,
            "memory_used_gib_hours": sums["memory_used_s"] / _GIB / HOUR_S,
            "memory_exceeded_percent": 100 * _ratio(sums["memory_exceeded_s"], sums["pods_s"]),
            "scalings": sums["scalings"],
        }


class Recorder:
    """The timeline covers the whole run; the metrics cover the window."""

    def __init__(
        self, services: Sequence[Service], meter: Meter, duration_s: float, window_s: tuple[float, float]
    ) -> None:
        self._services, self._meter, self._window_s = services, meter, window_s
        row_s = STEP_S * max(1, math.ceil(duration_s / STEP_S / ROWS_MAX))
        ends_s = {*np.arange(0, duration_s, row_s).tolist(), duration_s, *window_s}
        self._periods = list(pairwise(sorted(ends_s)))[::-1]
        """Those that are still to be recorded, the next one last."""
        self._grid_s = time_grid([service.load for service in services])
        self._sums = {service.key: _Sums(self._grid_s) for service in services}
        self._rows: list[dict[str, Any]] = []

    @property
    def next_s(self) -> float:
        """The end of the next row."""
        return self._periods[-1][1] if self._periods else math.inf

    def record_until(self, now_s: float) -> None:
        while self.next_s <= now_s:
            from_s, until_s = self._periods.pop()
            for service in self._services:
                self._record(service, from_s, until_s)

    def _record(self, service: Service, from_s: float, until_s: float) -> None:
        totals, span_s = self._meter.totals(service.key, from_s, until_s), until_s - from_s
        sums = _Sums.of(totals, self._grid_s, service.slo_s)
        if self._window_s[0] <= from_s < self._window_s[1]:
            self._sums[service.key].add(sums)
        self._rows.append(
            {
                "time_s": from_s,
                "length_s": span_s,
                "service": service.key.name,
                "requests_per_second": totals.requests / span_s,
                "pods": totals.pods_s / span_s,
                "ready": totals.endpoints_s / span_s,
                "cpu_requested": totals.cpu_requested_s / span_s,
                "cpu_used": totals.cpu_used_s / span_s,
                "backlog": totals.backlog,
                **sums.quality(),
            }
        )

    def add_results(self, run: RunResult, scalings: Counter[ObjectKey]) -> None:
        together = _Sums(self._grid_s)
        for key, sums in self._sums.items():
            sums.amounts["scalings"] = scalings[key]
            together.add(sums)
        run.metrics |= together.metrics()
        run.services = _columns({"service": key.name, **sums.metrics()} for key, sums in self._sums.items())
        run.requests = _columns(self._rows)


def _ratio(part: float, whole: float) -> float:
    return part / whole if whole else math.nan


def _columns(rows: Iterable[Mapping[str, Any]]) -> Columns:
    columns = defaultdict[str, list[Any]](list)
    for row in rows:
        for name, value in row.items():
            columns[name].append(value)
    return {name: np.array(values, object if name == "service" else float) for name, values in columns.items()}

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
from kajitori.sim.demand.flows import count_unanswered
from kajitori.sim.demand.formulas import STEP_S
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.latency import time_grid
from kajitori.sim.demand.responses import FINE_GRID_S, percentiles_s
from kajitori.sim.demand.series import Floats

ROWS_MAX = 240
"""The most rows of a timeline for one service, apart from those at the ends of the window."""
_PERCENTS = (50, 95, 99)
_GIB = 2**30
_SUMMED = (
    *("requests", "served", "failed", "ended", "pods_s", "cpu_used_s", "cpu_requested_s"),
    *("memory_used_s", "memory_requested_s", "memory_exceeded_s", "queued_s", "computing_s", "retries", "timeouts"),
    *("waited_s", "rejected", "overdue_change", "cpu_limit_s", "wakeups"),
)
UNFINISHED_SHARE_MAX = 0.01
"""A warning reports more unfinished requests than this, if there are at least `_FEW`. Some are always in flight."""
_FEW = 5
OUTSIDE = ""
"""The caller of the requests that come from outside the cluster."""


class _Sums:
    """The totals of several periods or services. `slower` counts the requests that took longer than each time of the
    grid."""

    def __init__(self, grid_s: Floats) -> None:
        self._grid_s = grid_s
        self.amounts: defaultdict[str, float] = defaultdict(float)
        self.slower: Floats = np.zeros(len(grid_s))

    @staticmethod
    def of(totals: Totals, grid_s: Floats, slo_s: float) -> _Sums:
        sums, slower = _Sums(grid_s), totals.slower_than(np.append(grid_s, slo_s))
        sums.amounts.update({name: getattr(totals, name) for name in _SUMMED})
        sums.amounts.update(late=float(slower[-1]), latency_s=totals.responses.total_s if totals.responses else 0.0)
        sums.amounts["busiest"] = max(totals.by_pod.values(), default=0.0)
        sums.slower = slower[:-1]
        return sums

    def add(self, other: _Sums) -> None:
        for name, amount in other.amounts.items():
            self.amounts[name] += amount
        self.slower = self.slower + other.slower

    def quality(self) -> dict[str, float]:
        """The violations and latencies. NaN without requests to measure.

        A request that is unfinished and older than the SLO is a violation already, whatever becomes of it.
        """
        sums = self.amounts
        unanswered = count_unanswered(sums["overdue_change"])
        decided = sums["ended"] + unanswered
        found_s = percentiles_s(self._grid_s, self.slower, sums["served"], _PERCENTS)
        return {
            "violations_percent": 100 * _ratio(sums["late"] + sums["failed"] + unanswered, decided),
            "late_percent": 100 * _ratio(sums["late"], sums["ended"]),
            "failed_percent": 100 * _ratio(sums["failed"], sums["ended"]),
            "latency_mean_ms": 1000 * _ratio(sums["latency_s"], sums["served"]),
            **{f"latency_p{percent}_ms": 1000 * each for percent, each in zip(_PERCENTS, found_s, strict=True)},
            "unanswered_percent": 100 * _ratio(unanswered, decided),
        }

    def times(self) -> dict[str, float]:
        """Where the mean response time was spent."""
        sums = self.amounts
        calling_s = max(0.0, sums["latency_s"] - sums["queued_s"] - sums["computing_s"] - sums["waited_s"])
        return {
            "queue_ms": 1000 * _ratio(sums["queued_s"], sums["served"]),
            "cpu_ms": 1000 * _ratio(sums["computing_s"], sums["served"]),
            "calls_ms": 1000 * _ratio(calling_s, sums["served"]),
            "wait_ms": 1000 * _ratio(sums["waited_s"], sums["served"]),
        }

    def breakdown(self) -> dict[str, float]:
        """The same, and how evenly the pods were used."""
        return self.times() | {"busiest_pod_percent": 100 * _ratio(self.amounts["busiest"], self.amounts["requests"])}

    def of_calls(self) -> dict[str, float]:
        sums = self.amounts
        counts = {"calls": sums["requests"], "retries": sums["retries"], "timeouts": sums["timeouts"]}
        return {**counts, **self.quality(), "rejected": sums["rejected"]}

    def of_operation(self, clients: _Sums) -> dict[str, float]:
        return {
            "requests": self.amounts["requests"],
            **self.quality(),
            **self.times(),
            "client_requests": clients.amounts["requests"],
            **{f"client_{name}": value for name, value in clients.quality().items()},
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
            "unfinished_requests": sums["unfinished"],
        }


class Recorder:
    """The timeline covers the whole run; the metrics cover the window. `is_measured` if the meter follows single
    requests, which gives further columns."""

    def __init__(
        self,
        services: Sequence[Service],
        meter: Meter,
        duration_s: float,
        window_s: tuple[float, float],
        *,
        is_measured: bool,
    ) -> None:
        self._is_measured = is_measured
        self._slos_s = {service.key.name: service.slo_s for service in services}
        self._services, self._meter, self._window_s = services, meter, window_s
        row_s = STEP_S * max(1, math.ceil(duration_s / STEP_S / ROWS_MAX))
        ends_s = {*np.arange(0, duration_s, row_s).tolist(), duration_s, *window_s}
        self._periods = list(pairwise(sorted(ends_s)))[::-1]
        """Those that are still to be recorded, the next one last."""
        self._grid_s = FINE_GRID_S if is_measured else time_grid([service.load for service in services])
        self._sums = {service.key: _Sums(self._grid_s) for service in services}
        self._calls: defaultdict[tuple[str, str], _Sums] = defaultdict(lambda: _Sums(self._grid_s))
        """By the caller and the service that it calls."""
        self._operations: defaultdict[tuple[str, str], _Sums] = defaultdict(lambda: _Sums(self._grid_s))
        self._client_operations: defaultdict[tuple[str, str], _Sums] = defaultdict(lambda: _Sums(self._grid_s))
        """By the service and its operation: as the service sees it, and as its clients outside the cluster do."""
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
        clients = _Sums.of(totals.clients, self._grid_s, service.slo_s) if totals.clients else sums
        if self._window_s[0] <= from_s < self._window_s[1]:
            self._add_to_window(service, totals, sums, clients)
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
        if self._is_measured:
            self._rows[-1] |= {
                **sums.breakdown(),
                "idle_pods": sum(not requests for requests in totals.by_pod.values()),
                "client_requests_per_second": clients.amounts["requests"] / span_s,
                **{f"client_{name}": value for name, value in clients.quality().items()},
            }

    def _add_to_window(self, service: Service, totals: Totals, sums: _Sums, clients: _Sums) -> None:
        name = service.key.name
        self._sums[service.key].add(sums)
        self._sums[service.key].amounts["unfinished"] = totals.unfinished
        if service.load.requests or service.load.users:
            self._calls[OUTSIDE, name].add(clients)
            self._calls[OUTSIDE, name].amounts["unfinished"] = (totals.clients or totals).unfinished
        for target, calls in totals.calls.items():
            self._calls[name, target].add(_Sums.of(calls, self._grid_s, self._slos_s[target]))
        for by_operation, seen in ((self._operations, totals), (self._client_operations, totals.clients or Totals())):
            for operation, each in seen.operations.items():
                by_operation[name, operation].add(_Sums.of(each, self._grid_s, service.slo_s))

    def add_results(self, run: RunResult, scalings: Counter[ObjectKey]) -> None:
        """The summary has the pods of all services, and the requests as the clients outside see them."""
        together, clients = _Sums(self._grid_s), _Sums(self._grid_s)
        for key, sums in self._sums.items():
            sums.amounts["scalings"] = scalings[key]
            together.add(sums)
            if (OUTSIDE, key.name) in self._calls:
                own = self._calls[OUTSIDE, key.name]
                # A backlog that shrinks in one service must not hide the requests that hang in another.
                own.amounts["overdue_change"] = count_unanswered(own.amounts["overdue_change"])
                clients.add(own)
        run.metrics |= together.metrics() | clients.quality()
        run.metrics.update(requests=clients.amounts["requests"], unfinished_requests=clients.amounts["unfinished"])
        run.services = _columns({"service": key.name, **sums.metrics()} for key, sums in self._sums.items())
        if self._is_measured:
            run.metrics["retries"] = sum(sums.amounts["retries"] for sums in self._calls.values())
            run.services |= _columns(sums.breakdown() for sums in self._sums.values())
            run.services |= _columns(map(self._measure_strain, self._sums))
            if any(service.load.wakeup_s for service in self._services):
                run.services |= _columns({"wakeups": sums.amounts["wakeups"]} for sums in self._sums.values())
            run.warnings += self._about_rejections()
            run.calls = _columns(
                {"caller": caller, "service": name, **sums.of_calls()} for (caller, name), sums in self._calls.items()
            )
            run.operations = _columns(
                {"service": name, "operation": operation, **sums.of_operation(self._client_operations[name, operation])}
                for (name, operation), sums in self._operations.items()
            )
        run.requests = _columns(self._rows)
        run.warnings += _about_unfinished(clients.amounts["unfinished"], clients.amounts["ended"])

    def _measure_strain(self, key: ObjectKey) -> dict[str, float]:
        """Return a service's CPU use against its limit, and the share of the calls to it that have failed."""
        own = self._sums[key].amounts
        limit_s = own["cpu_limit_s"] if math.isfinite(own["cpu_limit_s"]) else 0.0
        calls = [sums.amounts for (_, target), sums in self._calls.items() if target == key.name]
        failed = sum(each["failed"] for each in calls)
        return {
            "cpu_limit_percent": 100 * _ratio(own["cpu_used_s"], limit_s),
            "failed_calls_percent": 100 * _ratio(failed, sum(each["ended"] for each in calls)),
        }

    def _about_rejections(self) -> list[str]:
        rejected = {pair: sums.amounts["rejected"] for pair, sums in self._calls.items() if sums.amounts["rejected"]}
        if not rejected:
            return []
        services = ", ".join(sorted({target for _, target in rejected}))
        return [
            f"the balancer rejected {sum(rejected.values()):,.0f} calls to {services} without trying a pod, as a "
            "client library's circuit breaker does. A mesh avoids only the failing pods: for that, use `ejection`"
        ]


def _about_unfinished(unfinished: float, ended: float) -> list[str]:
    """A warning if the latencies omit a notable part of the requests."""
    if unfinished < max(_FEW, UNFINISHED_SHARE_MAX * (ended + unfinished)):
        return []
    return [
        f"{unfinished:,.0f} of {ended + unfinished:,.0f} requests had no response at the end, so the latencies omit "
        "them: raise `duration`, or set a `client` timeout"
    ]


def _ratio(part: float, whole: float) -> float:
    return part / whole if whole else math.nan


def _columns(rows: Iterable[Mapping[str, Any]]) -> Columns:
    columns = defaultdict[str, list[Any]](list)
    for row in rows:
        for name, value in row.items():
            columns[name].append(value)
    texts = ("service", "caller", "operation")
    return {name: np.array(values, object if name in texts else float) for name, values in columns.items()}

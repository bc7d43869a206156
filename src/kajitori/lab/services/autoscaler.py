"""The interface of a user's own autoscaler."""

import copy
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from kajitori.lab.services.service import Resources, Service
from kajitori.sim.demand.flows import count_unanswered
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.latency import time_grid
from kajitori.sim.demand.responses import FINE_GRID_S, MeasuredResponses, percentiles_s


class ServiceState:
    """A service as an autoscaler sees it. Measurements are means over the time since its previous decision."""

    def __init__(
        self,
        service: Service,
        now_s: float,
        replicas: int,
        size: Resources,
        totals: Totals,
        rates: Sequence[float],
        read_services: Callable[[], Mapping[str, ServiceState]] = dict,
    ) -> None:
        self._read_services = read_services
        self._pod_totals = totals
        self._operation_costs_s = service.operation_costs_s
        self._load, self._totals = service.load, totals
        self.name = service.key.name
        """Its name in the experiment."""
        self.now_s = now_s
        """The seconds since the start of the run."""
        self.period_s = totals.span_s
        """The time since the previous decision."""
        self.replicas = replicas
        """The present number of pods, with those that are pending or starting."""
        self.ready = totals.endpoints_s / totals.span_s
        """The mean number of pods that got requests."""
        self.rate = totals.requests / totals.span_s
        """The requests per second."""
        self.rates = rates
        """The `rate` at every decision so far, with the present one last."""
        self.backlog = totals.backlog
        """The requests that wait in the queues of its pods."""
        self.slo_s = service.slo_s
        """The response time above which a request is late."""
        self.cpu_milli = size.cpu_milli
        """The CPU request that its pods should have. One on a full node may still have an earlier one."""
        self.memory_bytes = size.memory_bytes
        """The memory request of a pod."""
        self.cpu_used_milli = 1000 * totals.cpu_used_s / totals.pods_s if totals.pods_s else 0.0
        """The CPU usage of a running pod."""
        self.memory_used_bytes = totals.memory_used_s / totals.pods_s if totals.pods_s else 0.0
        """The memory that a running pod needs, even above its limit."""
        self.calls = {name: (each.requests + each.retries) / totals.span_s for name, each in totals.calls.items()}
        """The requests per second that it sent to each service that it calls."""

    @cached_property
    def services(self) -> Mapping[str, ServiceState]:
        """All running services by name, over the same period, as they were before any class decided at this time."""
        return self._read_services()

    @cached_property
    def end_to_end(self) -> ServiceState:
        """The same service with the `rate`, latency, `late` and `failed` of its clients outside the cluster."""
        state = copy.copy(self)
        vars(state).pop("late", None)
        state._totals = self._totals.clients or self._totals
        state.rate = state._totals.requests / state._totals.span_s
        return state

    @property
    def capacity(self) -> float:
        """The requests per second at which a pod uses exactly its CPU request, without any wake-ups."""
        return self.cpu_milli / 1000 / self._mean_cost_s()

    def _mean_cost_s(self) -> float:
        """With operations, it follows the mix that the service has got."""
        totals = self._pod_totals
        if not totals.operations or not totals.requests:
            return self._load.cost.mean_s
        costs_s = self._operation_costs_s
        return sum(each.requests * costs_s[name] for name, each in totals.operations.items()) / totals.requests

    @property
    def utilization(self) -> float:
        """The CPU usage as a share of the requests that the nodes have granted: 0.5 for 50 %."""
        totals = self._pod_totals
        return totals.cpu_used_s / totals.cpu_requested_s if totals.cpu_requested_s else 0.0

    @property
    def failed(self) -> float:
        """The share of the ended requests that failed."""
        return self._totals.failed / self._totals.ended if self._totals.ended else 0.0

    @cached_property
    def late(self) -> float:
        """The share of the ended requests that were served, but took longer than `slo_s`."""
        totals = self._totals
        return float(totals.slower_than(np.array([self.slo_s]))[0]) / totals.ended if totals.ended else 0.0

    @property
    def unanswered(self) -> float:
        """The share of the requests that have missed `slo_s` during the period, and still have no response."""
        overdue = count_unanswered(self._totals.overdue_change)
        return overdue / (self._totals.ended + overdue) if overdue else 0.0

    @property
    def violations(self) -> float:
        """`late` plus `failed`, or else `unanswered` if that is more, as when requests hang."""
        return max(self.late + self.failed, self.unanswered)

    @property
    def latency_s(self) -> float:
        """The mean response time. If no request was served, it is 0 for an idle service. In an outage, it is the
        service's `timeout`, and at least twice `slo_s`."""
        return self._or_substitute_s(self._totals.latency_mean_s)

    def percentile_s(self, percent: float) -> float:
        """A percentile of the response time, such as 95. If no request was served, it is `latency_s`."""
        if not 0 < percent < 100:
            raise ValueError(f"percentile_s() got {percent!r}: pass a number between 0 and 100, such as 95")
        grid_s = FINE_GRID_S if isinstance(self._totals.responses, MeasuredResponses) else time_grid([self._load])
        [found_s] = percentiles_s(grid_s, self._totals.slower_than(grid_s), self._totals.served, [percent])
        return self._or_substitute_s(found_s)

    def _or_substitute_s(self, measured_s: float) -> float:
        """An outage must read as slow. The value is finite, because autoscalers compute replicas from it."""
        if self._totals.is_outage:
            return max(self._load.timeout_s, 2 * self.slo_s)
        return 0.0 if math.isnan(measured_s) else measured_s


@dataclass(frozen=True, kw_only=True)
class Scale:
    """An autoscaler's decision. A field that is None changes nothing."""

    replicas: int | None = None
    """The number of pods."""
    cpu_milli: float | None = None
    """The CPU request of each pod. Pods are resized in place, and the limit keeps its ratio to the request."""
    memory_bytes: float | None = None
    """The same for memory."""
    metrics: Mapping[str, float] = field(default_factory=dict)
    """External metrics by name, for the HorizontalPodAutoscalers of the service's namespace."""


class Autoscaler:
    """The base of autoscalers. A new instance is made for each run and service."""

    def decide(self, service: ServiceState) -> int | Scale | None:
        """Return the number of replicas, a `Scale`, or None for no change. Called once per period. Override it."""
        raise NotImplementedError("define the method decide(self, service)")

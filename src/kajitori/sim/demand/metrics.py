"""The custom and external metrics of the model, averaged over its window."""

import math
from collections.abc import Callable, Collection

from kajitori.api.meta import ObjectKey
from kajitori.api.selectors import LabelSelector
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.model import WINDOW_S, Demand, RunningPod

RATE, BACKLOG = POD_METRICS = ("requests_per_second", "backlog")
SERVICE_METRICS: dict[str, Callable[[Totals], float]] = {
    RATE: lambda totals: totals.requests / totals.span_s,
    BACKLOG: lambda totals: totals.backlog,
    "failures_per_second": lambda totals: totals.failed / totals.span_s,
    "latency_seconds": lambda totals: 0.0 if math.isnan(totals.latency_mean_s) else totals.latency_mean_s,
}


def service_metric(demand: Demand, key: ObjectKey, name: str) -> float | None:
    """None for an unknown metric, and for a Service without a load."""
    if name not in SERVICE_METRICS or key not in demand.loads:
        return None
    totals = demand.totals(key)
    return SERVICE_METRICS[name](totals) if totals.span_s else 0.0


def external_metric(demand: Demand, namespace: str, name: str, selector: LabelSelector) -> float | None:
    """A published metric, or the sum of a Service metric, whose label `service` is the Service's name."""
    if (published := demand.published.get(ObjectKey(namespace, name))) is not None:
        return published
    keys = [key for key in demand.loads if key.namespace == namespace and selector.matches({"service": key.name})]
    values = [value for key in keys if (value := service_metric(demand, key, name)) is not None]
    return sum(values) if values else None


def pod_metric(demand: Demand, name: str, keys: Collection[ObjectKey]) -> Callable[[RunningPod], float | None]:
    """A function for the metric of a pod, from these loads. It returns None for an unknown metric or without a load."""
    by_slot: dict[int, float] = {}
    recent = list(demand.recent())
    for interval in recent if name == RATE else ():
        share = (interval.until_s - max(interval.from_s, demand.time_s - WINDOW_S)) / WINDOW_S
        for key in filter(interval.rates.__contains__, keys):
            rate, endpoints = interval.rates[key], interval.members[key].endpoints.tolist()
            for slot in endpoints:
                by_slot[slot] = by_slot.get(slot, 0.0) + share * rate / len(endpoints)
    for members in filter(None, map(recent[-1].members.get, keys)) if name == BACKLOG and recent else ():
        waiting = recent[-1].backlog[members.serving] / members.load.cost.mean_s
        by_slot.update(zip(members.serving.tolist(), waiting.tolist(), strict=True))

    def value_of(pod: RunningPod) -> float | None:
        return sum(by_slot.get(slot, 0.0) for slot in pod.slots) if name in POD_METRICS and pod.loads else None

    return value_of


def thousandths(value: float) -> int:
    """The value as the metrics APIs serve it, and as autoscalers compute with it."""
    return round(1000 * value)

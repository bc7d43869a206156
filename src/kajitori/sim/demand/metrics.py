"""The custom and external metrics of the model, averaged over its window."""

import math
from collections.abc import Callable

from kajitori.api.meta import ObjectKey
from kajitori.api.selectors import LabelSelector
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.layout import RunningPod
from kajitori.sim.demand.model import Demand

RATE = "requests_per_second"
BACKLOG = "backlog"
POD_METRICS = (RATE, BACKLOG)
LATENCY = "latency_seconds"
NO_LATENCY = f"{LATENCY} has no value while requests fail or wait and none is served"


def _latency_s(totals: Totals) -> float | None:
    """Return 0 for an idle service, and None in an outage: an HPA then keeps its replicas."""
    if totals.is_outage:
        return None
    return 0.0 if math.isnan(totals.latency_mean_s) else totals.latency_mean_s


SERVICE_METRICS: dict[str, Callable[[Totals], float | None]] = {
    RATE: lambda totals: totals.requests / totals.span_s,
    BACKLOG: lambda totals: totals.backlog,
    "failures_per_second": lambda totals: totals.failed / totals.span_s,
    LATENCY: _latency_s,
}


def service_metric(demand: Demand, key: ObjectKey, name: str) -> float | None:
    """Return a metric of a Service; None if it is unknown or has no value, and for a Service without a load."""
    if name not in SERVICE_METRICS or key not in demand.loads:
        return None
    totals = demand.totals(key)
    return SERVICE_METRICS[name](totals) if totals.span_s else 0.0


def external_metric(demand: Demand, namespace: str, name: str, selector: LabelSelector) -> float | None:
    """Return a published metric, or the sum of a Service metric, whose label `service` is the Service's name.

    None if any of the Services has no value, since the sum of the others would be too low.
    """
    published = demand.published.get(ObjectKey(namespace, name))
    if published is not None:
        return published
    keys = [key for key in demand.loads if key.namespace == namespace and selector.matches({"service": key.name})]
    if not keys or name not in SERVICE_METRICS:
        return None
    values = [service_metric(demand, key, name) for key in keys]
    return None if None in values else sum(value or 0.0 for value in values)


def pod_metric(demand: Demand, name: str, pod: RunningPod) -> float | None:
    """Return a metric of a pod; None for an unknown metric, and for a pod without a load."""
    if name not in POD_METRICS or not pod.loads:
        return None
    received = 0.0
    backlog = 0.0
    for interval in demand.recent():
        if interval.from_s < pod.started_s:  # its slots may have had other containers
            continue
        share = interval.share_after(demand.measured_s - demand.window_s)
        received += share * sum(map(interval.activity.received.item, pod.slots))
        backlog = sum(map(interval.activity.backlog.item, pod.slots))
    return received / demand.window_s if name == RATE else backlog


def thousandths(value: float) -> int:
    """Return the value as the metrics APIs serve it, and as autoscalers compute with it."""
    return round(1000 * value)

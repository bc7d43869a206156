"""Serves the model's metrics as custom.metrics.k8s.io/v1beta2 and external.metrics.k8s.io/v1beta1.

The groups are not in discovery and have no APIService, so that a chart can install an adapter in their place.
"""

from collections.abc import Mapping

from kajitori.api.errors import NotFound
from kajitori.api.meta import Object, ObjectKey, labels_of, name_of, namespace_of
from kajitori.api.selectors import parse_label_selector
from kajitori.api.times import timestamp
from kajitori.apiserver.extension import ANY_RESOURCE
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Handler, HandlerKey, RequestContext
from kajitori.apiserver.rest.unstored import only, respond
from kajitori.controllers.autoscaling.sources import CUSTOM, EXTERNAL
from kajitori.kit.clock import Clock
from kajitori.sim.demand.load import LOAD
from kajitori.sim.demand.metrics import (
    LATENCY,
    NO_LATENCY,
    POD_METRICS,
    SERVICE_METRICS,
    external_metric,
    pod_metric,
    service_metric,
    thousandths,
)
from kajitori.sim.demand.model import WINDOW_S
from kajitori.sim.usage import ClusterDemand


class MetricsApi:
    def __init__(self, demand: ClusterDemand, clock: Clock) -> None:
        self._demand, self._clock = demand, clock

    def handlers(self) -> Mapping[HandlerKey, Handler]:
        return {(CUSTOM, ANY_RESOURCE, ""): self._custom, (EXTERNAL, ANY_RESOURCE, ""): self._external}

    async def _custom(self, context: RequestContext) -> Response:
        only(context, "GET")
        resource, metric = context.attributes.resource, context.attributes.subresource
        if resource == "pods":
            kind, values = "Pod", self._of_pods(context, metric)
        else:
            key = ObjectKey(context.namespace, context.name)
            value = service_metric(self._demand.model, key, metric) if resource == "services" else None
            kind, values = "Service", {} if value is None else {context.name: value}
        if not values:
            raise _unknown(metric, resource)
        items = [
            {
                "describedObject": {"kind": kind, "apiVersion": "/v1", "namespace": context.namespace, "name": name},
                "metric": {"name": metric, "selector": None},
                "windowSeconds": int(WINDOW_S),
                **self._sample(value),
            }
            for name, value in sorted(values.items())
        ]
        return respond(context, _list("MetricValueList", f"{CUSTOM}/v1beta2", items))

    def _of_pods(self, context: RequestContext, metric: str) -> dict[str, float]:
        model, selector = self._demand.model, parse_label_selector(context.query.get("labelSelector"))
        values = {}
        for pod in model.measured(model.pods.values()):
            document = pod.document
            is_named = namespace_of(document) == context.namespace and context.name in ("*", name_of(document))
            is_asked = is_named and selector.matches(labels_of(document))
            if is_asked and (value := pod_metric(model, metric, pod)) is not None:
                values[name_of(document)] = value
        return values

    async def _external(self, context: RequestContext) -> Response:
        only(context, "GET")
        metric, selector = context.attributes.resource, parse_label_selector(context.query.get("labelSelector"))
        value = external_metric(self._demand.model, context.namespace, metric, selector)
        if value is None:
            raise _unknown(metric, f"the namespace {context.namespace}")
        item = {"metricName": metric, "metricLabels": {}, "window": int(WINDOW_S), **self._sample(value)}
        return respond(context, _list("ExternalMetricValueList", f"{EXTERNAL}/v1beta1", [item]))

    def _sample(self, value: float) -> Object:
        return {"timestamp": timestamp(self._clock.now()), "value": f"{thousandths(value)}m"}


def _list(kind: str, api_version: str, items: list[Object]) -> Object:
    return {"kind": kind, "apiVersion": api_version, "metadata": {}, "items": items}


def _unknown(metric: str, subject: str) -> NotFound:
    return NotFound(
        f"the server could not find the metric {metric} for {subject}: a Service with the annotation {LOAD} has "
        f"{', '.join(SERVICE_METRICS)}, and its pods have {' and '.join(POD_METRICS)}"
        + (f"; {NO_LATENCY}" if metric == LATENCY else "")
    )

"""The APIs that serve metrics: metrics.k8s.io for CPU and memory, and custom.metrics.k8s.io and
external.metrics.k8s.io, which adapters serve through aggregation (KEDA, prometheus-adapter).
"""

from contextlib import suppress
from typing import Any, Protocol
from urllib.parse import quote, unquote, urlencode

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.api.times import parse_timestamp
from kajitori.api.values import quantity
from kajitori.api.values.go_durations import duration_ns
from kajitori.client.interface import Client, Disconnected
from kajitori.controllers.autoscaling.replicas import NoMetrics, Sample
from kajitori.kit.clock import Clock

CUSTOM, EXTERNAL = "custom.metrics.k8s.io", "external.metrics.k8s.io"
_CUSTOM_VERSIONS = ("v1beta2", "v1beta1")
_VERSION_LIFE_S = 30.0
_REASONS = {
    403: "the controllers are not permitted to read it",
    404: "the server could not find the requested resource",
    503: "the server is currently unable to handle the request",
}
"""Messages for responses that have none."""
_WINDOW_S = 60
"""The window of a metric whose server does not report one."""
_RESOURCE_WINDOW_MIN_S = 10.0
"""metrics-server reports nothing about a younger container, but the built-in API does. Timestamps have whole seconds,
so with a shorter window, a sample of a pod's startup could pass for one that was taken after it became ready."""


class Sources(Protocol):
    """The metrics of an autoscaler, as `MetricSources` describes them. Every method raises NoMetrics."""

    async def of_pods(self, namespace: str, selector: str, resource: str, container: str) -> dict[str, Sample]: ...

    async def custom_of_pods(
        self, namespace: str, selector: str, name: str, metric_selector: str
    ) -> dict[str, Sample]: ...

    async def custom_of_object(
        self, namespace: str, resource: str, object_name: str, name: str, metric_selector: str
    ) -> int: ...

    async def external(self, namespace: str, name: str, metric_selector: str) -> int: ...


class MetricSources:
    """Reads metrics from those APIs. Every method raises NoMetrics, with upstream's reasons."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._custom_version = ("", 0.0)
        """The adapter's version, and until when it is trusted: an adapter may be installed or replaced."""

    async def of_pods(self, namespace: str, selector: str, resource: str, container: str) -> dict[str, Sample]:
        """Each pod's usage of a resource, or that of the named container. Pods that do not report it are left out."""
        path = f"/apis/metrics.k8s.io/v1beta1/namespaces/{namespace}/pods"
        items = (await self._read("resource", path, labelSelector=selector)).get("items")
        if not items:
            raise NoMetrics("no metrics returned from resource metrics API")
        samples = {}
        for item in items:
            found = [c["usage"].get(resource) for c in item.get("containers") or () if container in ("", c["name"])]
            # A sum without one of the containers would be too low.
            if found and None not in found:
                at_s = parse_timestamp(item["timestamp"])
                window_s = max(duration_ns(item.get("window") or "0s") / 1e9, _RESOURCE_WINDOW_MIN_S)
                samples[item["metadata"]["name"]] = Sample(sum(map(quantity.milli, found)), at_s, window_s)
        return samples

    async def custom_of_pods(self, namespace: str, selector: str, name: str, metric_selector: str) -> dict[str, Sample]:
        path = f"namespaces/{namespace}/pods/%2A/{quote(name, safe='')}"
        items = await self._custom(path, labelSelector=selector, metricLabelSelector=metric_selector)
        if not items:
            raise NoMetrics("no metrics returned from custom metrics API")
        return {
            item["describedObject"]["name"]: Sample(
                quantity.milli(item["value"]),
                parse_timestamp(item["timestamp"]),
                float(item["windowSeconds"] if item.get("windowSeconds") is not None else _WINDOW_S),
            )
            for item in items
        }

    async def custom_of_object(
        self, namespace: str, resource: str, object_name: str, name: str, metric_selector: str
    ) -> int:
        """Read the custom metric `name` of one object, whose `resource` is given as `plural.group`.

        For the resource "namespaces", the metric is that of `namespace` itself.
        """
        of = "metrics" if resource == "namespaces" else f"{resource}/{quote(object_name, safe='')}"
        path = f"namespaces/{namespace}/{of}/{quote(name, safe='')}"
        items = await self._custom(path, metricLabelSelector=metric_selector)
        if len(items) != 1:
            why = f"the custom metrics API server returned {len(items)} results when we asked for exactly one"
            raise NoMetrics(f"unable to fetch metrics from custom metrics API: {why}")
        return quantity.milli(items[0]["value"])

    async def external(self, namespace: str, name: str, metric_selector: str) -> int:
        """The sum of all values that the selector finds."""
        path = f"/apis/{EXTERNAL}/v1beta1/namespaces/{namespace}/{quote(name, safe='')}"
        items = (await self._read("external", path, labelSelector=metric_selector)).get("items")
        if not items:
            raise NoMetrics("no metrics returned from external metrics API")
        return sum(quantity.milli(item["value"]) for item in items)

    async def _custom(self, path: str, **query: str) -> list[Object]:
        """Return the items at `path` in the custom metrics API, in the version that the adapter serves."""
        version = await self._version()
        if version:
            return (await self._read("custom", f"/apis/{CUSTOM}/{version}/{path}", **query)).get("items") or []
        # A test cluster serves its simulated metrics without an adapter.
        with suppress(NoMetrics):
            if items := (await self._read("custom", f"/apis/{CUSTOM}/v1beta2/{path}", **query)).get("items"):
                return list(items)
        raise NoMetrics(f"unable to fetch metrics from custom metrics API: no custom metrics API ({CUSTOM}) registered")

    async def _version(self) -> str:
        """The newest version that the adapter serves and this client knows; empty without an adapter."""
        version, until_s = self._custom_version
        now_s = self._clock.monotonic()
        if now_s >= until_s:
            groups = (await self._read("custom", "/apis")).get("groups") or ()
            group = next((group for group in groups if group["name"] == CUSTOM), None)
            if group is None:
                return ""
            served = {each["version"] for each in group["versions"]}
            version = next((known for known in _CUSTOM_VERSIONS if known in served), _CUSTOM_VERSIONS[0])
            self._custom_version = (version, now_s + _VERSION_LIFE_S)
        return version

    async def _read(self, api: str, path: str, **query: str) -> Object:
        """Request a path of a metrics API and return the JSON. `api` names the API in the message of NoMetrics."""
        text = urlencode({key: value for key, value in query.items() if value})
        try:
            status, _, body = await self._client.raw(
                "GET", f"{path}?{text}" if text else path, headers={"accept": "application/json"}
            )
        except Disconnected as error:
            raise NoMetrics(f"unable to fetch metrics from {api} metrics API: {error}") from None
        if status != 200:
            raise NoMetrics(f"unable to fetch metrics from {api} metrics API: {_why(status, body, _subject(path))}")
        document: Object = orjson.loads(body)
        return document


def _why(status: int, body: bytes, subject: str) -> str:
    """Return the message of a failed response: that of its Status object, or else one for the HTTP status code."""
    try:
        document: Any = orjson.loads(body)
        if isinstance(document, dict) and document.get("message"):
            return str(StatusError.from_status(document))
    except ValueError:
        pass
    return f"{_REASONS.get(status, f'it answered {status}')} (get {subject})"


def _subject(path: str) -> str:
    """The requested object as upstream's client names it: `pods.metrics.k8s.io`, followed by the object's name."""
    # The path is /apis/GROUP/VERSION/namespaces/NAMESPACE/KIND/NAME. The padding makes missing segments empty.
    segments = path.split("/") + [""] * 8
    group, kind, name = segments[2], segments[6], segments[7]
    if not kind:
        return path
    return f"{kind}.{group} {unquote(name)}" if name else f"{kind}.{group}"

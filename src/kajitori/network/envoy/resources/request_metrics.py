"""How Envoy counts and times the requests of each route. `process/request_series.py` turns that into Prometheus series.

A route's name carries its labels, so Envoy needs no further configuration for a route, and no memory before its first
request.
"""

from typing import Any, NamedTuple
from urllib.parse import quote, unquote

from kajitori.network.envoy.resources.clusters import BORROWED_FROM
from kajitori.network.envoy.resources.scripts import STATE

Resource = dict[str, Any]

PREFIX, REQUESTS, DURATION, TAG = "by_route", "requests", "duration", "key"
BUCKETS_MS = (5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000)
"""Those of ingress-nginx."""
_SCOPE = {
    "prefix": PREFIX,
    "sharing_name": PREFIX,
    "enable_eviction": True,
    "max_counters": 100_000,
    "max_histograms": 20_000,
}
"""All filter chains share the metrics. Beyond these limits, Envoy creates no new ones until it has evicted others."""
_PATH_LENGTH_MAX = 256
_METHODS = "GET|POST|HEAD|PUT|DELETE|PATCH|OPTIONS|CONNECT|TRACE|PROPFIND|PROPPATCH|MKCOL|COPY|MOVE|LOCK|UNLOCK|REPORT"
"""Those of HTTP and WebDAV. Others are not counted, or a client could create any number of series."""
_KEY = f"%ROUTE_NAME% %UPSTREAM_CLUSTER% %UPSTREAM_METADATA({STATE}:{BORROWED_FROM})% %RESPONSE_CODE% %REQ(:METHOD)%"


class RouteLabels(NamedTuple):
    """The object that a route belongs to. Only the rule of an Ingress has the last four."""

    kind: str
    namespace: str
    name: str
    service: str = ""
    port: str = ""
    host: str = ""
    path: str = ""

    @property
    def route_name(self) -> str:
        path = quote(self.path[:_PATH_LENGTH_MAX], errors="replace")
        return "/".join((self.kind, self.namespace, quote(self.name), self.service, self.port, self.host, path))


def labels_of(route_name: str) -> RouteLabels:
    return RouteLabels(*map(unquote, route_name.split("/", len(RouteLabels._fields) - 1)))


def request_counter() -> Resource:
    """An entry of Envoy's `access_log`."""
    is_known = {"name": ":method", "string_match": {"safe_regex": {"regex": _METHODS}}}
    # One tag with all values costs less for each request than a tag for each.
    tags = [{"name": TAG, "value_format": _KEY}]
    settings = {
        "@type": "type.googleapis.com/envoy.extensions.access_loggers.stats.v3.Config",
        "stats_scope": _SCOPE,
        "counters": [{"stat": {"name": REQUESTS, "tags": tags}, "value_fixed": 1}],
        "histograms": [
            {"stat": {"name": DURATION, "tags": tags}, "unit": "Milliseconds", "value_format": "%DURATION%"}
        ],
    }
    return {"name": "stats", "filter": {"header_filter": {"header": is_known}}, "typed_config": settings}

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
_PATH_LENGTH_MAX = 256
_METHODS = {"safe_regex": {"regex": "GET|POST|HEAD|PUT|DELETE|PATCH|OPTIONS|CONNECT|TRACE"}}
"""All other methods are counted together, or a client could create any number of series."""
_KEY = f"%ROUTE_NAME% %UPSTREAM_CLUSTER% %UPSTREAM_METADATA({STATE}:{BORROWED_FROM})% %RESPONSE_CODE%"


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


def request_counters() -> list[Resource]:
    """Entries of Envoy's `access_log`. Each request meets the condition of exactly one."""
    is_known = {"name": ":method", "string_match": _METHODS}
    is_other = is_known | {"invert_match": True}
    return [_counter(is_known, "%REQ(:METHOD)%"), _counter(is_other, "OTHER")]


def _counter(condition: Resource, method: str) -> Resource:
    # One tag with all values costs less for each request than a tag for each.
    tags = [{"name": TAG, "value_format": f"{_KEY} {method}"}]
    settings = {
        "@type": "type.googleapis.com/envoy.extensions.access_loggers.stats.v3.Config",
        "stat_prefix": PREFIX,
        "counters": [{"stat": {"name": REQUESTS, "tags": tags}, "value_fixed": 1}],
        "histograms": [
            {"stat": {"name": DURATION, "tags": tags}, "unit": "Milliseconds", "value_format": "%DURATION%"}
        ],
    }
    return {"name": "stats", "filter": {"header_filter": {"header": condition}}, "typed_config": settings}

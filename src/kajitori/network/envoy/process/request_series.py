"""Rewrites Envoy's request metrics as series with the labels of Ingresses and routes.

Those of Ingresses have the names and labels of ingress-nginx, which Flagger and existing dashboards query.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Set
from dataclasses import dataclass, field

from kajitori.api.kinds.networking import INGRESS
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.resources.request_metrics import BUCKETS_MS, DURATION, PREFIX, REQUESTS, TAG, labels_of

_OF_ENVOY = f"envoy_{PREFIX}_"
_SAMPLE = re.compile(rf'{_OF_ENVOY}(\w+){{{TAG}="([^"]*)"(?:,le="([^"]*)")?}} (\S+)')
_BUCKETS = {str(ms): f"{ms / 1000:g}" for ms in BUCKETS_MS} | {"+Inf": "+Inf"}
"""The bound of each bucket in seconds."""
_CLIENT_CLOSED = "499"
"""nginx's status for a request whose client left before the response. Envoy has 0."""

_INGRESS_REQUESTS = "nginx_ingress_controller_requests"
_INGRESS_DURATION = "nginx_ingress_controller_request_duration_seconds"
_INGRESS_BACKEND_DURATION = "nginx_ingress_controller_response_duration_seconds"
_ROUTE_REQUESTS = "kajitori_gateway_requests_total"
_ROUTE_DURATION = "kajitori_gateway_request_duration_seconds"
_FAMILIES = {
    _INGRESS_REQUESTS: ("counter", "Requests to the rules of Ingresses."),
    _INGRESS_DURATION: ("histogram", "The time from the start of a request to the end of its response."),
    _INGRESS_BACKEND_DURATION: ("histogram", "The same for the requests of rules that lead to a backend."),
    _ROUTE_REQUESTS: ("counter", "Requests to HTTPRoutes and GRPCRoutes."),
    _ROUTE_DURATION: ("histogram", "The time from the start of a request to the end of its response."),
}


@dataclass(frozen=True, slots=True)
class _Series:
    """The names and labels under which one of Envoy's keys is shown."""

    counter: str
    histograms: tuple[str, ...]
    labels: str


@dataclass(slots=True)
class _Samples:
    """Values by family and by the text before the value. Several of Envoy's keys can have the same labels."""

    values: dict[str, dict[str, float]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(float)))

    def add(self, series: _Series, name: str, bound: str | None, value: float) -> None:
        if name == REQUESTS:
            self.values[series.counter][f"{series.counter}{{{series.labels}}}"] += value
            return
        if bound is not None and bound not in _BUCKETS:
            return
        suffix = name.removeprefix(DURATION)
        labels = f'{series.labels},le="{_BUCKETS[bound]}"' if bound else series.labels
        for family in series.histograms:
            self.values[family][f"{family}{suffix}{{{labels}}}"] += value / 1000 if suffix == "_sum" else value

    def lines(self) -> Iterator[str]:
        for family, samples in sorted(self.values.items()):
            kind, description = _FAMILIES[family]
            yield f"# HELP {family} {description}"
            yield f"# TYPE {family} {kind}"
            yield from (f"{sample} {value:.15g}" for sample, value in samples.items())


def route_names(resources: EnvoyResources) -> set[str]:
    configurations = (resources.routes, *resources.more_routes.values())
    hosts = (host for configuration in configurations for host in configuration["virtual_hosts"])
    return {route["name"] for host in hosts for route in host["routes"] if "name" in route}


def with_request_series(text: str, routes: Set[str], node_name: str) -> str:
    """Envoy's metrics, with the request metrics rewritten. Only those of the present `routes` are kept."""
    kept, samples = [], _Samples()
    known: dict[str, _Series | None] = {}
    for line in text.splitlines():
        if not line.removeprefix("# TYPE ").startswith(_OF_ENVOY):
            kept.append(line)
        elif found := _SAMPLE.fullmatch(line):
            name, key, bound, value = found.groups()
            if key not in known:
                known[key] = _series_of(key, node_name) if key.partition(" ")[0] in routes else None
            if series := known[key]:
                samples.add(series, name, bound, float(value))
    return "\n".join([*kept, *samples.lines(), ""])


def _series_of(key: str, node_name: str) -> _Series:
    route_name, cluster, borrowed_from, status, method = key.split(" ")
    route = labels_of(route_name)
    backend = borrowed_from or cluster
    # The name of a cluster begins with its Service port.
    namespace, service, port = [*backend.split("/"), "", ""][:3]
    labels = {"namespace": route.namespace, "method": method, "status": _CLIENT_CLOSED if status == "0" else status}
    if route.kind != INGRESS.kind:
        labels |= {"kind": route.kind, "route": route.name, "service": service}
        return _Series(_ROUTE_REQUESTS, (_ROUTE_DURATION,), _format_labels(labels))
    is_canary = bool(service) and (service, port) != (route.service, route.port)
    labels |= {
        "ingress": route.name,
        "service": route.service,
        "canary": f"{namespace}-{service}-{port}" if is_canary else "",
        "host": route.host or "_",
        "path": route.path,
        "controller_class": "kajitori.io/ingress",
        "controller_namespace": "kube-system",
        "controller_pod": f"kajitori-ingress-{node_name}",
    }
    histograms = (_INGRESS_DURATION, _INGRESS_BACKEND_DURATION) if service else (_INGRESS_DURATION,)
    return _Series(_INGRESS_REQUESTS, histograms, _format_labels(labels))


def _format_labels(labels: dict[str, str]) -> str:
    return ",".join(f'{name}="{_escape(value)}"' for name, value in sorted(labels.items()))


def _escape(value: str) -> str:
    return value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")

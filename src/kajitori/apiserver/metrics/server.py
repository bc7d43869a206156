"""Registers the API server's metrics, with upstream's names."""

from collections.abc import Callable, Iterator

from kajitori.apiserver.flow import metrics as flow_metrics
from kajitori.apiserver.flow.control import FlowControl
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.metrics.requests import ServerMetrics
from kajitori.apiserver.store.size import StoreSize
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.apiserver.watch_cache.kind_cache import HISTORY_EVENTS, KindCache, WatchEvents
from kajitori.kit import process_metrics
from kajitori.kit.exposition import Distribution, Family, Labels
from kajitori.kit.version import build_info
from kajitori.upstream.features import active, enabled
from kajitori.upstream.gate_support import MISSING
from kajitori.upstream.gates import gates


def _gates() -> list[tuple[dict[str, str], int]]:
    return [
        (
            {"name": name, "stage": "" if gate.stage == "GA" else gate.stage.upper()},
            int(enabled(name) and name not in MISSING),
        )
        for name, gate in gates(active().minor).items()
    ]


def measure(
    metrics: ServerMetrics, flow: FlowControl, cache: WatchCache, size: StoreSize, version: dict[str, str]
) -> None:
    for family in (*flow_metrics.families(flow), *process_metrics.families()):
        metrics.register(family)
    metrics.gauge("apiserver_storage_size_bytes", "Size of the datastore on disk.", size.gauge)
    metrics.gauge(
        "apiserver_current_inflight_requests",
        "In-flight requests, excluding watches and streams.",
        lambda: [({"request_kind": "mutating"}, flow.mutating), ({"request_kind": "readOnly"}, flow.reading)],
    )
    metrics.gauge(
        "apiserver_storage_objects",
        "Objects by resource.",
        lambda: [({"resource": f"{plural}.{group}" if group else plural}, n) for group, plural, n in _objects(cache)],
    )
    metrics.gauge(
        "apiserver_resource_objects",
        "Objects by group and resource.",
        lambda: [({"group": group, "resource": plural}, count) for group, plural, count in _objects(cache)],
    )
    metrics.gauge(
        "apiserver_resource_size_estimate_bytes",
        "Bytes of the objects by group and resource.",
        lambda: [(_labels(kind), kind.size_bytes) for kind in cache.kinds()],
    )
    metrics.gauge("apiserver_longrunning_requests", "Open watches.", lambda: _watches(cache))
    _measure_cache(metrics, cache)
    metrics.counter("apiserver_audit_event_total", "Audit events sent to the backends.", lambda: [({}, 0)])
    metrics.counter(
        "apiserver_audit_requests_rejected_total",
        "Requests rejected because their audit event could not be stored.",
        lambda: [({}, 0)],
    )
    metrics.register(build_info(version["gitVersion"]))
    metrics.register(Family("kubernetes_feature_enabled", "gauge", "Whether a feature gate is on.", _gates))
    spoken = {
        "binary": version["gitVersion"].lstrip("v").partition("+")[0],
        "component": "kube",
        "emulation": f"{version['emulationMajor']}.{version['emulationMinor']}",
        "min_compat": f"{version['minCompatibilityMajor']}.{version['minCompatibilityMinor']}",
    }
    metrics.gauge("version_info", "The versions of the server; always 1.", lambda: [(spoken, 1)])


def measure_budget(metrics: ServerMetrics, budget: MemoryBudget) -> None:
    metrics.gauge("kajitori_watch_history_bytes", "The watch history of all kinds.", lambda: [({}, budget.history)])
    metrics.gauge("kajitori_request_memory_limit_bytes", "The memory budget for clients.", lambda: [({}, budget.limit)])
    metrics.gauge(
        "kajitori_request_memory_bytes",
        "Memory in use for clients, by purpose.",
        lambda: [
            ({"use": "requests"}, budget.incoming),
            ({"use": "responses"}, budget.outgoing),
            ({"use": "processing"}, budget.reserved),
        ],
    )
    metrics.counter(
        "kajitori_request_memory_exceeded_total",
        "Requests rejected and connections evicted because the memory budget was exceeded.",
        lambda: [({"action": "rejected"}, budget.rejected), ({"action": "evicted"}, budget.evicted)],
    )


def _measure_cache(metrics: ServerMetrics, cache: WatchCache) -> None:
    def kinds(value: Callable[[KindCache], float]) -> Callable[[], list[tuple[Labels, float]]]:
        return lambda: [(_labels(kind), found) for kind in cache.kinds() if (found := value(kind))]

    received = kinds(lambda kind: kind.received)
    metrics.counter("apiserver_watch_cache_events_received_total", "Changes that the cache received.", received)
    metrics.counter(
        "apiserver_watch_cache_events_dispatched_total", "Changes that the cache sent to watchers.", received
    )
    metrics.counter("apiserver_storage_events_received_total", "Changes that the store sent.", received)
    metrics.counter("apiserver_watch_cache_initializations_total", "Kinds that the cache holds.", kinds(lambda _: 1))
    metrics.gauge("watch_cache_capacity", "Capacity of the watch cache, in events.", kinds(lambda _: HISTORY_EVENTS))
    metrics.gauge(
        "apiserver_watch_cache_resource_version",
        "The revision that the cache has seen.",
        lambda: [(_labels(kind), cache.revision) for kind in cache.kinds()],
    )

    def sent() -> Iterator[tuple[Labels, WatchEvents, int]]:
        for kind in cache.kinds():
            if kind.resource is not None and (count := sum(kind.sent.sizes)):
                yield {**_labels(kind), "version": kind.resource.version}, kind.sent, count

    metrics.counter(
        "apiserver_watch_events_total",
        "Events sent to watchers, excluding initial events.",
        lambda: [(labels, count) for labels, _, count in sent()],
    )
    metrics.register(
        Family(
            "apiserver_watch_events_sizes",
            "histogram",
            "Bytes of the objects in events sent to watchers.",
            lambda: [
                (labels, Distribution(WatchEvents.BUCKETS, found.sizes, found.bytes)) for labels, found, _ in sent()
            ],
        )
    )


def _labels(kind: KindCache) -> Labels:
    _, _, group, plural, *_ = kind.prefix.split("/")
    return {"group": "" if group == "core" else group, "resource": plural}


def _objects(cache: WatchCache) -> Iterator[tuple[str, str, int]]:
    """Group, plural and number of objects of each kind."""
    for kind in cache.kinds():
        _, _, group, plural, *_ = kind.prefix.split("/")
        yield "" if group == "core" else group, plural, len(kind)


def _watches(cache: WatchCache) -> list[tuple[Labels, float]]:
    """Running watches, by kind and by scope: one object, a namespace, or all."""
    counts: dict[tuple[str, ...], int] = {}
    for kind in cache.kinds():
        of = _labels(kind)
        version = kind.resource.version if kind.resource is not None else ""
        for watcher in kind.watchers():
            chosen = watcher.selection
            name = chosen.name or chosen.fields.required("metadata.name")
            scope = "resource" if name else "namespace" if chosen.namespace else "cluster"
            key = (of["group"], version, of["resource"], scope)
            counts[key] = counts.get(key, 0) + watcher.count
    names = ("group", "version", "resource", "scope")
    rest = {"verb": "WATCH", "subresource": "", "component": "apiserver"}
    return [({**rest, **dict(zip(names, key, strict=True))}, count) for key, count in counts.items() if count]

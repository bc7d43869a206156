"""What `kajitori usage` and the dashboard show, as JSON documents. All raise the errors of `read_record`."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import reduce
from typing import Any

from kajitori.api.errors import Forbidden
from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.objects.usage.durations import percentile_ms
from kajitori.api.objects.usage.series import (
    OF_NODES,
    Container,
    ContainerUsage,
    Lookups,
    NodeUsage,
    Requests,
    Series,
)
from kajitori.api.resource import Resource
from kajitori.api.times import micro_timestamp, parse_timestamp
from kajitori.client.interface import Client
from kajitori.history import reading
from kajitori.history.objects import is_status_update
from kajitori.history.usage.reading import Record, read_record
from kajitori.history.usage.workloads import (
    NAME_KEPT,
    Metrics,
    Owners,
    Workload,
    metrics_between,
    timeline,
    workloads_of,
)

WORKLOADS = (apps.DEPLOYMENT, apps.STATEFUL_SET, apps.DAEMON_SET, batch.CRON_JOB)
OVERVIEW_STEPS = 12
"""An overview shows only sums. With this many steps, an hour is read from the record's blocks of five minutes, which
is ten times as fast as from its samples."""
_ROWS_MAX = 10
_CHANGES_MAX = 500
_STEPS_S = (15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 14_400)


@dataclass(frozen=True, slots=True)
class Period:
    """The times are those of `read_record`."""

    since_s: float = -3600.0
    until_s: float | None = None
    step_s: int = 0

    def in_steps(self, most: int, now_s: float) -> Period:
        """Return the period with a round step that gives at most about this many intervals, unless it has a step."""
        since_s, until_s = (each + now_s if each < 0 else each for each in (self.since_s, self.until_s or now_s))
        step_s = next((each for each in _STEPS_S if each * most >= until_s - since_s), _STEPS_S[-1])
        return replace(self, step_s=self.step_s or step_s)


async def overview(client: Client, namespace: str, period: Period) -> Object:
    """Return the metrics of each workload over the whole period, the worst first."""
    record = await _read(client, namespace, period, kinds=("containers", "requests"))
    workloads = workloads_of(
        record, _selected(await list_workloads(client, namespace), await _services(client, record))
    )
    rows = [(each, metrics_between(record, each, record.since_s, record.until_s)) for each in workloads]
    rows.sort(key=lambda row: (_badness(row[1]), row[0].namespace, row[0].owner))
    items = [{"namespace": each.namespace, "owner": each.owner, **_total(metrics)} for each, metrics in rows]
    return _about(record) | {"items": items}


async def detail(client: Client, namespace: str, kind: str, name: str, period: Period) -> Object:
    """Return the metrics of one object in each interval, its changes, and its failures and peers.

    It is a workload, a pod, a Service, an Ingress or a route; or a node, or all nodes if the name is empty."""
    if kind == core.NODE.kind:
        return await _of_nodes(client, name, period)
    subject = f"{kind}/{name}"
    owner = subject if any(kind == each.kind for each in WORKLOADS) else ""
    backends = name[:NAME_KEPT] if owner else ""
    kinds = ("containers", "requests", "connections", "lookups")
    record = await _read(client, namespace, period, owner=owner, kinds=kinds, backends=backends)
    present = await list_workloads(client, namespace)
    workloads = workloads_of(record, _selected(present, await _services(client, record)))
    found = _part_of(workloads, namespace, kind, name)
    related = {subject, *(each.key.owner for each in found.requests)}
    related |= {f"Service/{each.key.service}" for each in found.requests}
    related |= {each for obj in present if f"{obj['kind']}/{name_of(obj)}" == subject for each in _settings_of(obj)}
    return _over_time(record, found) | {
        "changes": await _changes(client, namespace, record, related),
        "failures": list(_failures(found))[:_ROWS_MAX],
        "slowest_paths": _slowest_paths(found),
        "connections": _connections(found),
        "dns": _dns(found),
    }


async def list_workloads(client: Client, namespace: str) -> list[Object]:
    """Return those of the present workloads that the user may list."""
    return [each for resource in WORKLOADS for each in await list_permitted(client, resource, namespace)]


async def list_permitted(client: Client, resource: Resource, namespace: str) -> list[Object]:
    with suppress(Forbidden):
        return (await client.list(resource, namespace or None)).items
    return []


def template_of(workload: Object) -> Object:
    spec = workload["spec"]
    template: Object = (spec["jobTemplate"]["spec"] if "jobTemplate" in spec else spec)["template"]
    return template


async def _read(client: Client, namespace: str, period: Period, **selection: Any) -> Record:
    return await read_record(client, namespace, **asdict(period), **selection)


async def _services(client: Client, record: Record) -> list[Object]:
    """Only a request that reached no pod needs the selector of its Service."""
    namespaces = {each.namespace for each in record.requests if not each.key.pod}
    return [each for namespace in sorted(namespaces) for each in await list_permitted(client, core.SERVICE, namespace)]


def _selected(workloads: Iterable[Object], services: Iterable[Object]) -> Owners:
    return {
        (namespace_of(service), name_of(service)): [
            f"{each['kind']}/{name_of(each)}"
            for each in workloads
            if namespace_of(each) == namespace_of(service)
            and selector.items() <= ((template_of(each).get("metadata") or {}).get("labels") or {}).items()
        ]
        for service in services
        if (selector := service["spec"].get("selector"))
    }


def _badness(metrics: Metrics) -> tuple[float, ...]:
    """Errors come first, and then restarts, latency and CPU."""
    errors = (metrics.errors or 0) / (metrics.requests or 1)
    return -errors, -(metrics.restarts or 0) - (metrics.oom_kills or 0), -(metrics.p95_ms or 0), -(metrics.cpu or 0)


def _part_of(workloads: list[Workload], namespace: str, kind: str, name: str) -> Workload:
    subject = f"{kind}/{name}"
    for each in workloads:
        if each.owner == subject and (each.containers or any(kind == resource.kind for resource in WORKLOADS)):
            return each
    behind = {each.owner for each in workloads if any(route.key.service == name for route in each.requests)}

    def has(key: Any) -> bool:
        if kind == core.SERVICE.kind:
            return bool(key.service == name if hasattr(key, "service") else key.owner in behind)
        if kind in (apps.REPLICA_SET.kind, batch.JOB.kind):
            return bool(key.pod.rpartition("-")[0] == name)
        return bool(key.pod == name if kind == core.POD.kind else key.owner == subject)

    def chosen(of: Callable[[Workload], list[Any]]) -> list[Any]:
        # Workloads that share a Service share the requests that reached no pod.
        return list({id(series): series for each in workloads for series in of(each) if has(series.key)}.values())

    return Workload(
        namespace,
        subject,
        chosen(lambda each: each.containers),
        chosen(lambda each: each.requests),
        chosen(lambda each: each.connections),
        chosen(lambda each: each.lookups),
    )


async def _of_nodes(client: Client, name: str, period: Period) -> Object:
    record = await _read(client, "", period, kinds=OF_NODES)
    nodes = [each for each in record.nodes if name in ("", each.key.name)]
    key = Container("", "", "")
    # The nodes of one machine share its capacity, so the sum of all has no limit.
    series = [
        Series(
            "", each.node, key, {at: _as_container(value, has_limits=bool(name)) for at, value in each.points.items()}
        )
        for each in nodes
    ]
    disks = {each.key.node: space._asdict() for each in record.disks if (space := each.total())}
    rows = [
        {"name": each.key.name, "pressure": _pressure(total), "disk": disks.get(each.key.name)}
        for each in nodes
        if (total := each.total())
    ]
    return _over_time(record, Workload("", f"Node/{name}", series)) | {"nodes": rows}


def _as_container(node: NodeUsage, *, has_limits: bool) -> ContainerUsage:
    return ContainerUsage(
        measured_s=node.measured_s,
        cpu_s=node.cpu_s,
        memory_byte_s=node.memory_byte_s,
        memory_peak_bytes=node.memory_peak_bytes,
        cpu_limit=node.cores if has_limits else 0,
        memory_limit_bytes=node.memory_total_bytes if has_limits else 0,
    )


def _pressure(node: NodeUsage) -> Object:
    """The share of the time in which some task waited."""
    waited_s = {"cpu": node.cpu_waiting_s, "memory": node.memory_waiting_s, "io": node.io_waiting_s}
    return {kind: each / node.measured_s for kind, each in waited_s.items()}


def _about(record: Record) -> Object:
    return {
        "since_s": record.since_s,
        "until_s": record.until_s,
        "step_s": record.step_s,
        "unread_nodes": list(record.unread),
        "is_incomplete": bool(record.incomplete),
        "shows_paths": record.shows_paths,
    }


def _total(metrics: Metrics) -> Object:
    return {name: value for name, value in asdict(metrics).items() if name != "time_s"}


def _over_time(record: Record, workload: Workload) -> Object:
    """The lists are those of an object without requests."""
    points = timeline(record, workload)
    # The newest interval has no sample until it has ended.
    if points and points[-1] == Metrics(time_s=points[-1].time_s) and record.until_s >= record.now_s:
        points.pop()
    return _about(record) | {
        "namespace": workload.namespace,
        "owner": workload.owner,
        "total": _total(metrics_between(record, workload, record.since_s, record.until_s)),
        "points": [asdict(each) for each in points],
        **{name: [] for name in ("changes", "failures", "slowest_paths", "connections", "nodes")},
        "dns": None,
    }


def _settings_of(workload: Object) -> Iterator[str]:
    kinds = {core.CONFIG_MAP.plural: core.CONFIG_MAP.kind, core.SECRET.plural: core.SECRET.kind}
    for plural, _, name in targets_of_pod({"metadata": workload["metadata"], "spec": template_of(workload)["spec"]}):
        if plural in kinds:
            yield f"{kinds[plural]}/{name}"


async def _changes(client: Client, namespace: str, record: Record, related: set[str]) -> list[Object]:
    """Return the changes that users have made to these objects, the oldest first."""
    since, until = micro_timestamp(record.since_s), micro_timestamp(record.until_s)
    with suppress(reading.NoJournal, Forbidden):
        page = await reading.changes(
            client, namespace, limit=_CHANGES_MAX, actor="user", since_time=since, until_time=until
        )
        return [
            {
                "time_s": parse_timestamp(change["time"]),
                "revision": change["revision"],
                "object": f"{change['kind']}/{change['name']}",
                "type": change["type"],
                "user": change["actor"]["name"],
                "fields": [each["path"] for each in change.get("changes") or () if not _is_implied(each["path"])],
            }
            for change in reversed(page["items"])
            if f"{change['kind']}/{change['name']}" in related and not is_status_update(change)
        ]
    return []


def _is_implied(path: str) -> bool:
    return path == "metadata.generation" or "last-applied-configuration" in path


def _failures(workload: Workload) -> Iterator[Object]:
    """Yield the responses from 400 by their status and reason, the most frequent first."""
    found: defaultdict[tuple[int, str], Requests] = defaultdict(Requests)
    for series in workload.requests:
        if series.key.status >= 400 and (total := series.total()):
            found[series.key.status, series.key.reason] = found[series.key.status, series.key.reason].plus(total)
    for (status, reason), total in sorted(found.items(), key=lambda pair: (pair[0][0] < 500, -pair[1].requests)):
        paths = sorted(total.paths, key=lambda path: -total.paths[path][0])[:3]
        yield {"status": status, "reason": reason, "requests": total.requests, "paths": paths}


def _slowest_paths(workload: Workload) -> list[Object]:
    totals = (total for each in workload.requests if each.key.status >= 200 and (total := each.total()))
    paths = reduce(Requests.plus, totals, Requests()).worst_paths
    rows: list[Object] = [
        {"path": path, "mean_ms": each.total_ms / each.requests, "longest_ms": each.longest_ms}
        for path, each in paths.items()
    ]
    return sorted(rows, key=lambda row: -row["mean_ms"])[:3]


def _connections(workload: Workload) -> list[Object]:
    """`open` is the most that its pods had together in one interval."""
    opened: defaultdict[tuple[str, int], defaultdict[int, int]] = defaultdict(lambda: defaultdict(int))
    failed: defaultdict[tuple[str, int], int] = defaultdict(int)
    for series in workload.connections:
        peer = series.key.peer, series.key.port
        for time_s, value in series.points.items():
            opened[peer][time_s] += value.open
            failed[peer] += value.failed
    rows: list[Object] = [
        {"peer": peer, "port": port, "open": max(counts.values()), "failed": failed[peer, port]}
        for (peer, port), counts in opened.items()
    ]
    return sorted(rows, key=lambda row: (-row["failed"], -row["open"]))[:_ROWS_MAX]


def _dns(workload: Workload) -> Object | None:
    total = reduce(Lookups.plus, filter(None, (each.total() for each in workload.lookups)), Lookups())
    counts = {"queries": total.queries, "not_found": total.not_found, "failed": total.failed}
    return counts | {"p99_ms": percentile_ms(total.durations, 0.99)} if total.queries else None

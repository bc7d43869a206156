"""Reads one metric of an autoscaler, computes a replica proposal, and describes it for the status as upstream does."""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.selectors import from_label_selector
from kajitori.api.values import quantity
from kajitori.controllers.autoscaling.replicas import (
    NoMetrics,
    Proposal,
    ReplicaInputs,
    by_average,
    by_utilization,
    by_value,
    by_value_per_pod,
)
from kajitori.controllers.autoscaling.sources import Sources

FindKind = Callable[[str, str], Resource | None]
"""Finds a kind by its group and name."""


@dataclass(frozen=True, slots=True)
class MetricQuery:
    """The pods to measure. `selector` finds the target's pods; `running` is the number that the target reports."""

    namespace: str
    selector: str
    running: int
    inputs: ReplicaInputs


@dataclass(frozen=True, slots=True)
class Measured:
    """The result of one metric: the replicas it proposes, its MetricStatus, and its `name` for messages."""

    proposal: Proposal
    status: Object
    name: str


@dataclass(frozen=True, slots=True)
class MetricUnavailable(Exception):
    """A metric could not be read.

    `reason` and `why` are the reason and message of the event and the condition. `summary` also names the metric, for
    the event that reports on all metrics together.
    """

    reason: str
    why: str
    summary: str


@dataclass(frozen=True, slots=True)
class Evaluation:
    """The result of all metrics. `best` has the largest proposal; it is None if the size must stay because of the
    `failures`. `statuses` has one MetricStatus for each metric."""

    best: Measured | None
    failures: list[MetricUnavailable]
    statuses: list[Object]


@dataclass(frozen=True, slots=True)
class MetricEvaluator:
    sources: Sources
    find_kind: FindKind
    _kinds: dict[str, tuple[str, Callable[[MetricQuery, Object], Awaitable[Measured]]]] = field(init=False)

    def __post_init__(self) -> None:
        kinds = {
            "Resource": ("FailedGetResourceMetric", self._resource),
            "ContainerResource": ("FailedGetContainerResourceMetric", self._resource),
            "Pods": ("FailedGetPodsMetric", self._pods),
            "Object": ("FailedGetObjectMetric", self._object),
            "External": ("FailedGetExternalMetric", self._external),
        }
        object.__setattr__(self, "_kinds", kinds)

    async def measure_all(self, query: MetricQuery, metrics: Iterable[Object]) -> Evaluation:
        """Read all metrics, and choose the one that asks for the most replicas.

        If a metric fails, a scale-down is not chosen, because that metric might have asked for more.
        """
        best: Measured | None = None
        failures, statuses = [], []
        for metric in metrics:
            try:
                measured = await self.measure(query, metric)
            except MetricUnavailable as error:
                failures.append(error)
                # An empty entry keeps each status at the index of its metric in the spec.
                statuses.append({"type": ""})
                continue
            statuses.append(measured.status)
            if best is None or measured.proposal.replicas > best.proposal.replicas:
                best = measured
        if best and failures and best.proposal.replicas < query.inputs.current:
            best = None
        return Evaluation(best, failures, statuses)

    async def measure(self, query: MetricQuery, metric: Object) -> Measured:
        """Read the metric that a MetricSpec describes, and compute its proposal. Raises MetricUnavailable."""
        reason, read = self._kinds[metric["type"]]
        try:
            return await read(query, metric)
        except (NoMetrics, BadRequest) as error:
            raise MetricUnavailable(reason, str(error), f"failed to get {_summary(metric)}: {error}") from None

    async def _resource(self, query: MetricQuery, metric: Object) -> Measured:
        """Measure a Resource or ContainerResource metric, such as CPU, against its target value or utilization."""
        source = metric.get("resource") or metric["containerResource"]
        resource, container, target = source["name"], source.get("container", ""), source["target"]
        average = target.get("averageValue")
        # Each of the two handlers adds a prefix, so that the message equals upstream's.
        try:
            try:
                samples = await self.sources.of_pods(query.namespace, query.selector, resource, container)
            except NoMetrics as error:
                raise NoMetrics(f"unable to get metrics for resource {resource}: {error}") from None
            if average is not None:
                proposal = by_average(query.inputs, samples, quantity.milli(average), is_cpu=resource == "cpu")
            else:
                proposal = by_utilization(query.inputs, samples, resource, target["averageUtilization"], container)
        except NoMetrics as error:
            what = "usage" if average is not None else "utilization"
            raise NoMetrics(f"failed to get {resource} {what}: {error}") from None
        current: Object = {
            "averageValue": _format_quantity(proposal.average, "binary" if resource == "memory" else "decimal")
        }
        name = f"{resource} resource"
        if proposal.utilization is not None:
            current["averageUtilization"] = proposal.utilization
            of = "container resource" if container else "resource"
            name = f"{resource} {of} utilization (percentage of request)"
        detail = {"name": resource, "current": current} | ({"container": container} if container else {})
        return Measured(proposal, _status(metric, detail), name)

    async def _pods(self, query: MetricQuery, metric: Object) -> Measured:
        identifier, target = metric["pods"]["metric"], metric["pods"]["target"]
        name = identifier["name"]
        try:
            samples = await self.sources.custom_of_pods(query.namespace, query.selector, name, _selector(identifier))
        except NoMetrics as error:
            raise NoMetrics(f"unable to get metric {name}: {error}") from None
        proposal = by_average(query.inputs, samples, quantity.milli(target["averageValue"]))
        detail = {"metric": identifier, "current": {"averageValue": _format_quantity(proposal.average)}}
        return Measured(proposal, _status(metric, detail), f"pods metric {name}")

    async def _object(self, query: MetricQuery, metric: Object) -> Measured:
        """Measure a custom metric that describes one object, such as the requests per second of an Ingress."""
        identifier, described = metric["object"]["metric"], metric["object"]["describedObject"]
        group = described.get("apiVersion", "").rpartition("/")[0]
        name, kind = identifier["name"], described["kind"]
        try:
            resource = self.find_kind(group, kind)
            if resource is None:
                why = f'no matches for kind "{kind}" in group "{group}"'
                raise NoMetrics(f"unable to fetch metrics from custom metrics API: {why}")
            value = await self.sources.custom_of_object(
                query.namespace, resource.qualified_name, described["name"], name, _selector(identifier)
            )
        except NoMetrics as error:
            where = f"on {kind} {query.namespace}/{described['name']}"
            raise NoMetrics(f"unable to get metric {name}: {error} {where}") from None
        proposal, current = _propose_for_single_value(query, metric["object"]["target"], value)
        detail = {"metric": identifier, "describedObject": described, "current": current}
        # Upstream calls an Object metric with an `averageValue` target an "external metric" in its messages.
        title = f"{kind} metric {name}" if "value" in current else _external_name(identifier)
        return Measured(proposal, _status(metric, detail), title)

    async def _external(self, query: MetricQuery, metric: Object) -> Measured:
        identifier = metric["external"]["metric"]
        try:
            value = await self.sources.external(query.namespace, identifier["name"], _selector(identifier))
        except NoMetrics as error:
            what = f"{query.namespace}/{identifier['name']}/{_go_selector(identifier)}"
            raise NoMetrics(f"unable to get external metric {what}: {error}") from None
        proposal, current = _propose_for_single_value(query, metric["external"]["target"], value)
        detail = {"metric": identifier, "current": current}
        return Measured(proposal, _status(metric, detail), _external_name(identifier))


def _propose_for_single_value(query: MetricQuery, target: Object, value: int) -> tuple[Proposal, Object]:
    """Return the proposal and the MetricValueStatus for an Object or External metric.

    Such a metric has one `value` for the whole workload. It is divided among the pods if the target is an
    `averageValue`.
    """
    if target.get("averageValue") is not None:
        proposal = by_value_per_pod(query.inputs, value, quantity.milli(target["averageValue"]), query.running)
        return proposal, {"averageValue": _format_quantity(proposal.average)}
    proposal = by_value(query.inputs, value, quantity.milli(target["value"]))
    return proposal, {"value": _format_quantity(proposal.average)}


def _status(metric: Object, detail: Object) -> Object:
    """Return a MetricStatus, in which the type "Pods", for example, has its `detail` in the field `pods`."""
    kind = metric["type"]
    return {"type": kind, kind[0].lower() + kind[1:]: detail}


def _format_quantity(milli: int, family: str = "decimal") -> str:
    return quantity.from_milli(milli, family)


def _selector(identifier: Object) -> str:
    return str(from_label_selector(identifier.get("selector")))


def _summary(metric: Object) -> str:
    """Return the words with which upstream names a metric in the message "failed to get ..."."""
    match metric["type"]:
        case "Resource":
            return f"{metric['resource']['name']} resource metric value"
        case "ContainerResource":
            return f"{metric['containerResource']['container']} container metric value"
        case "External":
            name = metric["external"]["metric"]["name"]
            return f"{name} external metric value: failed to get {name} external metric"
    return f"{metric['type'].lower()} metric value"


def _external_name(identifier: Object) -> str:
    return f"external metric {identifier['name']}({_go_selector(identifier)})"


def _go_selector(identifier: Object) -> str:
    """Format a metric's LabelSelector as Go prints it, so that messages equal upstream's, which people search for."""
    selector = identifier.get("selector")
    if selector is None:
        return "nil"
    labels = "".join(f"{key}: {value}," for key, value in sorted((selector.get("matchLabels") or {}).items()))
    expressions = "".join(
        f"LabelSelectorRequirement{{Key:{each['key']},Operator:{each['operator']},"
        f"Values:[{' '.join(each.get('values') or ())}],}},"
        for each in selector.get("matchExpressions") or ()
    )
    return (
        f"&LabelSelector{{MatchLabels:map[string]string{{{labels}}},"
        f"MatchExpressions:[]LabelSelectorRequirement{{{expressions}}},}}"
    )

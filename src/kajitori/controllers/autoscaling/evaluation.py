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
    """`status` is a MetricStatus; `name` describes the metric in messages."""

    proposal: Proposal
    status: Object
    name: str


@dataclass(frozen=True, slots=True)
class MetricUnavailable(Exception):
    """`why` is for the condition and for an event with `reason`; `summary` is for the message about all metrics."""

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

    async def measure_all(self, asked: MetricQuery, metrics: Iterable[Object]) -> Evaluation:
        """If a metric fails, only scaling up is allowed."""
        best: Measured | None = None
        failures, statuses = [], []
        for metric in metrics:
            try:
                measured = await self.measure(asked, metric)
            except MetricUnavailable as error:
                failures.append(error)
                statuses.append({"type": ""})
                continue
            statuses.append(measured.status)
            if best is None or measured.proposal.replicas > best.proposal.replicas:
                best = measured
        if best and failures and best.proposal.replicas < asked.inputs.current:
            best = None
        return Evaluation(best, failures, statuses)

    async def measure(self, asked: MetricQuery, metric: Object) -> Measured:
        """`metric` is a MetricSpec. Raises MetricUnavailable."""
        reason, read = self._kinds[metric["type"]]
        try:
            return await read(asked, metric)
        except (NoMetrics, BadRequest) as error:
            raise MetricUnavailable(reason, str(error), f"failed to get {_summary(metric)}: {error}") from None

    async def _resource(self, asked: MetricQuery, metric: Object) -> Measured:
        source = metric.get("resource") or metric["containerResource"]
        resource, container, target = source["name"], source.get("container", ""), source["target"]
        average = target.get("averageValue")
        try:
            try:
                samples = await self.sources.of_pods(asked.namespace, asked.selector, resource, container)
            except NoMetrics as error:
                raise NoMetrics(f"unable to get metrics for resource {resource}: {error}") from None
            if average is not None:
                found = by_average(asked.inputs, samples, quantity.milli(average), is_cpu=resource == "cpu")
            else:
                found = by_utilization(asked.inputs, samples, resource, target["averageUtilization"], container)
        except NoMetrics as error:
            what = "usage" if average is not None else "utilization"
            raise NoMetrics(f"failed to get {resource} {what}: {error}") from None
        current: Object = {"averageValue": _text(found.average, "binary" if resource == "memory" else "decimal")}
        name = f"{resource} resource"
        if found.utilization is not None:
            current["averageUtilization"] = found.utilization
            of = "container resource" if container else "resource"
            name = f"{resource} {of} utilization (percentage of request)"
        detail = {"name": resource, "current": current} | ({"container": container} if container else {})
        return Measured(found, _status(metric, detail), name)

    async def _pods(self, asked: MetricQuery, metric: Object) -> Measured:
        wanted, target = metric["pods"]["metric"], metric["pods"]["target"]
        name = wanted["name"]
        try:
            samples = await self.sources.custom_of_pods(asked.namespace, asked.selector, name, _selector(wanted))
        except NoMetrics as error:
            raise NoMetrics(f"unable to get metric {name}: {error}") from None
        found = by_average(asked.inputs, samples, quantity.milli(target["averageValue"]))
        detail = {"metric": wanted, "current": {"averageValue": _text(found.average)}}
        return Measured(found, _status(metric, detail), f"pods metric {name}")

    async def _object(self, asked: MetricQuery, metric: Object) -> Measured:
        wanted, thing = metric["object"]["metric"], metric["object"]["describedObject"]
        group = thing.get("apiVersion", "").rpartition("/")[0]
        name, kind = wanted["name"], thing["kind"]
        try:
            resource = self.find_kind(group, kind)
            if resource is None:
                why = f'no matches for kind "{kind}" in group "{group}"'
                raise NoMetrics(f"unable to fetch metrics from custom metrics API: {why}")
            value = await self.sources.custom_of_object(
                asked.namespace, resource.qualified_name, thing["name"], name, _selector(wanted)
            )
        except NoMetrics as error:
            where = f"on {kind} {asked.namespace}/{thing['name']}"
            raise NoMetrics(f"unable to get metric {name}: {error} {where}") from None
        found, current = _shared(asked, metric["object"]["target"], value)
        detail = {"metric": wanted, "describedObject": thing, "current": current}
        title = f"{kind} metric {name}" if "value" in current else _external_name(wanted)
        return Measured(found, _status(metric, detail), title)

    async def _external(self, asked: MetricQuery, metric: Object) -> Measured:
        wanted = metric["external"]["metric"]
        try:
            value = await self.sources.external(asked.namespace, wanted["name"], _selector(wanted))
        except NoMetrics as error:
            what = f"{asked.namespace}/{wanted['name']}/{_go_selector(wanted)}"
            raise NoMetrics(f"unable to get external metric {what}: {error}") from None
        found, current = _shared(asked, metric["external"]["target"], value)
        return Measured(found, _status(metric, {"metric": wanted, "current": current}), _external_name(wanted))


def _shared(asked: MetricQuery, target: Object, value: int) -> tuple[Proposal, Object]:
    """A value for all replicas together: compared with the target per pod, or as a whole."""
    if target.get("averageValue") is not None:
        found = by_value_per_pod(asked.inputs, value, quantity.milli(target["averageValue"]), asked.running)
        return found, {"averageValue": _text(found.average)}
    found = by_value(asked.inputs, value, quantity.milli(target["value"]))
    return found, {"value": _text(found.average)}


def _status(metric: Object, detail: Object) -> Object:
    kind = metric["type"]
    return {"type": kind, kind[0].lower() + kind[1:]: detail}


def _text(milli: int, family: str = "decimal") -> str:
    return quantity.from_milli(milli, family)


def _selector(wanted: Object) -> str:
    return str(from_label_selector(wanted.get("selector")))


def _summary(metric: Object) -> str:
    match metric["type"]:
        case "Resource":
            return f"{metric['resource']['name']} resource metric value"
        case "ContainerResource":
            return f"{metric['containerResource']['container']} container metric value"
        case "External":
            name = metric["external"]["metric"]["name"]
            return f"{name} external metric value: failed to get {name} external metric"
    return f"{metric['type'].lower()} metric value"


def _external_name(wanted: Object) -> str:
    return f"external metric {wanted['name']}({_go_selector(wanted)})"


def _go_selector(wanted: Object) -> str:
    """A LabelSelector as Go prints it: people search for these messages."""
    selector = wanted.get("selector")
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

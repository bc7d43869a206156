"""Reconciles HorizontalPodAutoscalers. Each one is polled every 15 s, because metrics cannot be watched."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import override

from kajitori.api.errors import BadRequest, Conflict, StatusError
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.core import POD
from kajitori.api.meta import (
    Object,
    ObjectKey,
    condition_is,
    labels_of,
    name_of,
    namespace_of,
    set_condition,
    status_of,
)
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector, parse_label_selector
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.client.interface import Disconnected
from kajitori.controllers.autoscaling.behavior import ScalingHistory, into_bounds, limit, tolerances_of
from kajitori.controllers.autoscaling.evaluation import Measured, MetricEvaluator, MetricQuery
from kajitori.controllers.autoscaling.replicas import ReplicaInputs, TargetPod
from kajitori.controllers.autoscaling.sources import MetricSources
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, own
from kajitori.controllers.label_matches import selected_pods
from kajitori.kit.exposition import Family
from kajitori.kit.series import Counter
from kajitori.upstream.features import enabled, is_at_least

SCALED_TO_ZERO = "ScaledToZero"
"""Distinguishes a target that the autoscaler has stopped from one that a user has stopped."""
RESIZE_TRIES = 5
"""Attempts to resize; another client may write the target at the same moment."""
_PREFIX = "horizontal_pod_autoscaler_controller"


class Overlap:
    """Finds autoscalers whose targets share a pod: they would pull one workload in two directions."""

    def __init__(self) -> None:
        self._selectors = SelectorIndex[ObjectKey]()

    def put(self, key: ObjectKey, selector: LabelSelector) -> None:
        self._selectors.put(key, key.namespace, selector)

    def drop(self, key: ObjectKey) -> None:
        self._selectors.drop(key)

    def of(self, namespace: str, pods: Iterable[Object]) -> list[ObjectKey]:
        """All autoscalers that select one of these pods."""
        return sorted({key for pod in pods for key in self._selectors.selecting(namespace, labels_of(pod))})


class HorizontalPodAutoscalerController(Controller):
    name = "horizontal-pod-autoscaler"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.settings = context.settings.autoscaling
        self.autoscalers = context.informer(HORIZONTAL_POD_AUTOSCALER)
        self.pods = context.informer(POD)
        self.events = context.recorder(self.name)
        self._measuring = MetricEvaluator(MetricSources(context.client, context.clock), context.kinds.by_group_kind)
        self._memory: dict[ObjectKey, ScalingHistory] = {}
        self._overlap = Overlap()
        self._metrics = AutoscalerMetrics()
        context.metrics.register(*self._metrics.families())

    @override
    def sources(self) -> Iterable[Source]:
        return (own(HORIZONTAL_POD_AUTOSCALER, changed=lambda new, old: new["spec"] != old["spec"]),)

    @override
    def requeue_all(self) -> None:
        self._memory.clear()
        super().requeue_all()

    @override
    async def reconcile(self, key: ObjectKey) -> float | None:
        autoscaler = self.autoscalers.get(key)
        if autoscaler is None:
            self._memory.pop(key, None)
            self._overlap.drop(key)
            self._metrics.forget(key)
            return None
        age_s = self.clock.now() - parse_timestamp(autoscaler["metadata"]["creationTimestamp"])
        waits = self.settings.waits_first_period or not is_at_least(37)
        if waits and age_s < self.settings.period_s:  # the target is probably as young, and has no metrics yet
            return self.settings.period_s - age_s
        await self.context.kinds.ready()
        round_ = _Round(autoscaler, self.clock.now())
        try:
            await self._autoscale(key, round_)
        except _SyncAborted as error:
            round_.failed = True
            self.events.event(autoscaler, "Warning", error.reason, error.message)
        await self.writes.update_status(HORIZONTAL_POD_AUTOSCALER, autoscaler, round_.status)
        self._metrics.count(key, round_.status.get("desiredReplicas", 0), round_.change, failed=round_.failed)
        return self.settings.period_s

    async def _autoscale(self, key: ObjectKey, round_: _Round) -> None:
        """Read the target's scale, compute the desired size, and resize the target.

        Raises _SyncAborted on a failure.
        """
        try:
            resource, scale = await self._target(round_.autoscaler)
        except (StatusError, Disconnected, LookupError) as error:
            message = f"the HPA controller was unable to get the target's current scale: {error.args[0]}"
            round_.condition("AbleToScale", False, "FailedGetScale", message)
            raise _SyncAborted("FailedGetScale", str(error.args[0])) from None
        message = "the HPA controller was able to get the target's current scale"
        round_.condition("AbleToScale", True, "SucceededGetScale", message)
        current = int(scale["spec"].get("replicas") or 0)
        round_.status["currentReplicas"] = current
        memory = self._memory.setdefault(key, ScalingHistory())
        memory.begin(current, round_.now_s)
        wanted, why = await self._decide(key, round_, scale, memory)
        if wanted != current:
            await self._resize(round_, resource, scale, wanted, why)
            memory.note_change(wanted - current, round_.now_s)
        round_.status["desiredReplicas"] = wanted

    async def _target(self, autoscaler: Object) -> tuple[Resource, Object]:
        """Return the resource of the autoscaler's target, and the target's Scale object.

        The version in `scaleTargetRef` is ignored. Raises LookupError if the kind is not served.
        """
        reference, namespace = autoscaler["spec"]["scaleTargetRef"], namespace_of(autoscaler)
        api_version = reference.get("apiVersion") or ""
        if api_version.count("/") > 1:
            raise LookupError(f"unexpected GroupVersion string: {api_version}")
        group = api_version.rpartition("/")[0]
        resource = self.context.kinds.by_group_kind(group, reference["kind"])
        if resource is None:
            raise LookupError(f'no matches for kind "{reference["kind"]}" in group "{group}"')
        return resource, await self.client.get(resource, reference["name"], namespace, subresource="scale")

    async def _decide(self, key: ObjectKey, round_: _Round, scale: Object, memory: ScalingHistory) -> tuple[int, str]:
        """Return the number of replicas that the target should have, and the reason for the event if that changes."""
        current = round_.status["currentReplicas"]
        # A target that a user has scaled to zero stays stopped.
        if current == 0 and not (enabled("HPAScaleToZero") and condition_is(round_.autoscaler, SCALED_TO_ZERO)):
            message = "scaling is disabled since the replica count of the target is zero"
            round_.condition("ScalingActive", False, "ScalingDisabled", message)
            return 0, ""
        # A size outside minReplicas and maxReplicas is corrected without reading any metric.
        if bounded := into_bounds(round_.autoscaler, current):
            return bounded
        best = await self._measure(key, round_, scale)
        proposed = best.proposal.replicas
        decision = limit(round_.autoscaler, current, proposed, memory, round_.now_s, self.settings.stabilization_s)
        round_.condition("AbleToScale", True, *decision.stabilized)
        round_.condition("ScalingLimited", decision.is_limited, *decision.limited)
        return decision.replicas, f"{best.name} above target" if proposed > current else "All metrics below target"

    async def _measure(self, key: ObjectKey, round_: _Round, scale: Object) -> Measured:
        """Read all metrics, and return the one that asks for the most replicas.

        Raises _SyncAborted if no metric can be read, or if one fails and the others ask for a scale-down.
        """
        query = self._build_query(key, round_, scale)
        metrics = round_.autoscaler["spec"].get("metrics") or ()
        evaluation = await self._measuring.measure_all(query, metrics)
        best, failures = evaluation.best, evaluation.failures
        round_.status["currentMetrics"] = evaluation.statuses
        for error in failures:
            self.events.event(round_.autoscaler, "Warning", error.reason, error.why)
        if not metrics:
            raise _SyncAborted("FailedComputeMetricsReplicas", "the autoscaler specifies no metric")
        if best is None:
            first = failures[0]
            message = f"the HPA was unable to compute the replica count: {first.why}"
            round_.condition("ScalingActive", False, first.reason, message)
            many = f"{len(failures)} invalid out of {len(metrics)}"
            summary = f"invalid metrics ({many}), first error is: {first.summary}"
            raise _SyncAborted("FailedComputeMetricsReplicas", summary)
        round_.failed = bool(failures)
        message = f"the HPA was able to successfully calculate a replica count from {best.name}"
        round_.condition("ScalingActive", True, "ValidMetricFound", message)
        return best

    def _build_query(self, key: ObjectKey, round_: _Round, scale: Object) -> MetricQuery:
        """Find the target's pods, and return the query for their metrics.

        Raises _SyncAborted if the target has no valid selector, or if another autoscaler controls some of the pods.
        """
        text = status_of(scale).get("selector") or ""
        if not text:
            message = "the HPA target's scale is missing a selector"
            round_.condition("ScalingActive", False, "InvalidSelector", message)
            raise _SyncAborted("SelectorRequired", "selector is required")
        try:
            selector = parse_label_selector(text)
        except BadRequest as error:
            raise round_.rejection(
                "InvalidSelector", f"couldn't convert selector into a corresponding internal selector object: {error}"
            ) from None
        pods = selected_pods(self.pods, key.namespace, selector)
        self._overlap.put(key, selector)
        # The result includes this autoscaler, so a second entry is a rival.
        if len(others := self._overlap.of(key.namespace, pods)) > 1:
            names = " ".join(f"{{{other.name} {other.namespace}}}" for other in others)
            raise round_.rejection(
                "AmbiguousSelector", f"pods by selector {text} are controlled by multiple HPAs: [{names}]"
            )
        inputs = ReplicaInputs(
            round_.status["currentReplicas"],
            [TargetPod(pod) for pod in pods],
            round_.now_s,
            tolerances_of(round_.autoscaler, self.settings.tolerance),
            self.settings.starting,
        )
        return MetricQuery(key.namespace, text, int(status_of(scale).get("replicas") or 0), inputs)

    async def _resize(self, round_: _Round, resource: Resource, scale: Object, wanted: int, why: str) -> None:
        """Set the target's replicas to `wanted`, and retry after conflicts.

        `why` is the reason for the event. Raises _SyncAborted if the write fails.
        """
        for tries_left in reversed(range(RESIZE_TRIES)):
            try:
                await self.client.update(
                    resource, {**scale, "spec": {**scale["spec"], "replicas": wanted}}, subresource="scale"
                )
                break
            except (StatusError, Disconnected) as error:
                if isinstance(error, Conflict) and tries_left:
                    scale = await self.client.get(resource, name_of(scale), namespace_of(scale), subresource="scale")
                    continue
                message = f"the HPA controller was unable to update the target scale: {error}"
                round_.condition("AbleToScale", False, "FailedUpdateScale", message)
                raise _SyncAborted("FailedRescale", f"New size: {wanted}; reason: {why}; error: {error}") from None
        message = f"the HPA controller was able to update the target scale to {wanted}"
        round_.condition("AbleToScale", True, "SucceededRescale", message)
        if enabled("HPAScaleToZero"):
            reason, verb = (SCALED_TO_ZERO, "scaled") if wanted == 0 else ("NotScaledToZero", "did not scale")
            round_.condition(SCALED_TO_ZERO, wanted == 0, reason, f"the HPA controller {verb} the workload to zero")
        round_.status["lastScaleTime"] = timestamp(round_.now_s)
        round_.change = wanted - round_.status["currentReplicas"]
        self.events.event(round_.autoscaler, "Normal", "SuccessfulRescale", f"New size: {wanted}; reason: {why}")


@dataclass(frozen=True, slots=True)
class _SyncAborted(Exception):
    """Ends a reconciliation without scaling. The reason and the message are for a warning event."""

    reason: str
    message: str


@dataclass(slots=True)
class _Round:
    """One reconciliation of an autoscaler, which collects the status to write at its end."""

    autoscaler: Object
    now_s: float
    change: int = 0
    failed: bool = False
    status: Object = field(init=False)

    def __post_init__(self) -> None:
        """Begin the new status with the old counts, time and conditions, which stay after an early return."""
        old = status_of(self.autoscaler)
        self.status = {key: old[key] for key in ("currentReplicas", "lastScaleTime") if key in old}
        self.status |= {
            "desiredReplicas": old.get("desiredReplicas", 0),
            "conditions": [dict(c) for c in old.get("conditions") or ()],
        }
        if (generation := self.autoscaler["metadata"].get("generation")) and enabled("HPAGeneration"):
            self.status["observedGeneration"] = generation

    def condition(self, kind: str, holds: bool, reason: str, message: str) -> None:
        """Set the condition of the type `kind` in the new status; `holds` makes it "True" or "False"."""
        new = {"type": kind, "status": str(holds), "reason": reason, "message": message}
        set_condition(self.status["conditions"], new, timestamp(self.now_s))

    def rejection(self, reason: str, message: str) -> _SyncAborted:
        """Set the condition ScalingActive to False, and return the exception for the caller to raise."""
        self.condition("ScalingActive", False, reason, message)
        return _SyncAborted(reason, message)


class AutoscalerMetrics:
    """Metrics horizontal_pod_autoscaler_controller_*, with upstream's names."""

    def __init__(self) -> None:
        self._desired: dict[ObjectKey, int] = {}
        self._rounds = Counter(f"{_PREFIX}_reconciliations_total", "Reconciliations by their result.", "action error")

    def count(self, key: ObjectKey, desired: int, change: int, *, failed: bool) -> None:
        """Count one reconciliation of an autoscaler, which added `change` replicas (removed them, if negative)."""
        self._desired[key] = desired
        action = "none"
        if change > 0:
            action = "scale_up"
        elif change < 0:
            action = "scale_down"
        self._rounds.add(action, "internal" if failed else "none")

    def forget(self, key: ObjectKey) -> None:
        self._desired.pop(key, None)

    def families(self) -> Iterator[Family]:
        yield self._rounds.family
        number = f"{_PREFIX}_num_horizontal_pod_autoscalers"
        yield Family(number, "gauge", "Autoscalers.", lambda: [({}, len(self._desired))])
        yield Family(
            f"{_PREFIX}_desired_replicas",
            "gauge",
            "Desired replicas of each autoscaler.",
            lambda: [({"namespace": k.namespace, "hpa_name": k.name}, size) for k, size in self._desired.items()],
        )

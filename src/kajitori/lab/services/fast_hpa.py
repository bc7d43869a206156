"""The fast mode's HorizontalPodAutoscaler: the controller's own functions, on the metrics of the model."""

from collections.abc import Mapping

import numpy as np

from kajitori.api.kinds.core import SERVICE
from kajitori.api.meta import Object, ObjectKey, name_of, namespace_of
from kajitori.api.selectors import parse_label_selector
from kajitori.controllers.autoscaling.behavior import ScalingHistory, into_bounds, limit, tolerances_of
from kajitori.controllers.autoscaling.evaluation import MetricEvaluator, MetricQuery
from kajitori.controllers.autoscaling.replicas import NoMetrics, ReplicaInputs, Sample, TargetPod
from kajitori.controllers.settings import AutoscalingSettings
from kajitori.lab.services.service import Service
from kajitori.sim.demand.layout import RunningPod
from kajitori.sim.demand.metrics import LATENCY, NO_LATENCY, external_metric, pod_metric, service_metric, thousandths
from kajitori.sim.demand.model import WINDOW_S, Demand

_SETTINGS = AutoscalingSettings()


class FastHpa:
    """Its other public methods are the `Sources` of its metrics."""

    def __init__(self, autoscaler: Object, service: Service, demand: Demand) -> None:
        self._autoscaler, self._key, self._demand = autoscaler, service.key, demand
        self._tolerances = tolerances_of(autoscaler, _SETTINGS.tolerance)
        self._evaluator = MetricEvaluator(self, lambda _group, _kind: SERVICE)
        self._memory = ScalingHistory()
        self._pods: Mapping[str, TargetPod] = {}
        self._now_s = 0.0
        self.failure = ""
        """Why the latest period could not decide."""

    async def decide(self, current: int, pods: Mapping[str, TargetPod], now_s: float) -> int:
        """The number of replicas after this period. `pods` are by UID."""
        self._pods, self._now_s = pods, now_s
        self._memory.begin(current, now_s)
        wanted = await self._wanted(current)
        if wanted != current:
            self._memory.note_change(wanted - current, now_s)
        return wanted

    async def _wanted(self, current: int) -> int:
        autoscaler = self._autoscaler
        if bounded := into_bounds(autoscaler, current):
            return bounded[0]
        inputs = ReplicaInputs(current, list(self._pods.values()), self._now_s, self._tolerances, _SETTINGS.starting)
        query = MetricQuery(self._key.namespace, "", len(self._pods), inputs)
        evaluation = await self._evaluator.measure_all(query, autoscaler["spec"]["metrics"])
        if evaluation.best is None:
            name = f"HorizontalPodAutoscaler {namespace_of(autoscaler)}/{name_of(autoscaler)}"
            self.failure = f"{name}: the HPA was unable to compute the replica count: {evaluation.failures[0].why}"
            return current
        self.failure = ""
        return limit(autoscaler, current, evaluation.best.proposal.replicas, self._memory, self._now_s).replicas

    async def of_pods(self, namespace: str, selector: str, resource: str, container: str) -> dict[str, Sample]:
        pods, usage = self._measured_pods(), self._demand.usage()
        slots = [pod.slots[0] for pod in pods.values()]
        # The metrics API rounds CPU to nanocores and then up to millicores, and memory down to KiB.
        if resource == "cpu":
            values = np.ceil(np.rint(usage.cpu[slots] * 1e9) / 1e6)
        else:
            values = usage.memory[slots] // 1024 * 1024 * 1000
        amounts = values.astype(np.int64).tolist()
        samples = {amount: self._sample(amount) for amount in set(amounts)}
        return dict(zip(pods, map(samples.__getitem__, amounts), strict=True))

    async def custom_of_pods(self, namespace: str, selector: str, name: str, metric_selector: str) -> dict[str, Sample]:
        values = {pod: pod_metric(self._demand, name, each) for pod, each in self._measured_pods().items()}
        return {pod: self._sample(thousandths(value or 0)) for pod, value in values.items()}

    async def custom_of_object(
        self, namespace: str, resource: str, object_name: str, name: str, metric_selector: str
    ) -> int:
        return _served(name, service_metric(self._demand, ObjectKey(namespace, object_name), name))

    async def external(self, namespace: str, name: str, metric_selector: str) -> int:
        return _served(name, external_metric(self._demand, namespace, name, parse_label_selector(metric_selector)))

    def _measured_pods(self) -> dict[str, RunningPod]:
        """The pods that have metrics, by name."""
        demand = self._demand
        names = {demand.pods[uid]: pod.name for uid, pod in self._pods.items() if not pod.is_pending}
        found = {names[pod]: pod for pod in demand.measured(names)}
        if not found:
            raise NoMetrics("no metrics returned from resource metrics API")
        return found

    def _sample(self, value: int) -> Sample:
        return Sample(value, self._now_s // 1, WINDOW_S)


def _served(name: str, value: float | None) -> int:
    if value is None:
        raise NoMetrics(f"the server could not find the metric {name}" + (f": {NO_LATENCY}" if name == LATENCY else ""))
    return thousandths(value)

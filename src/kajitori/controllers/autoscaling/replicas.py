"""Computes the number of replicas from the pods' usage. Pure; follows upstream's replica calculator.

Amounts are thousandths (millicores, milli-bytes). Pods that are not ready, and pods without metrics, are counted in
such a way that they never reinforce the change of size that the others ask for.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kajitori.api.meta import Object, condition_of, is_deleting, name_of, status_of
from kajitori.api.objects.pods import is_ready, is_sidecar, phase
from kajitori.api.times import parse_timestamp
from kajitori.api.values import quantity
from kajitori.controllers.settings import Starting

REPLICAS_MAX = (1 << 31) - 1


class NoMetrics(Exception):
    """No number can be computed; the message is for the condition."""


class Sample(NamedTuple):
    """A pod's usage, averaged over the `window_s` before `at_s` (epoch seconds)."""

    value: int
    at_s: float = 0.0
    window_s: float = 0.0


Samples = Mapping[str, Sample]
"""Maps a pod's name to its sample."""


@dataclass(frozen=True, slots=True)
class Tolerances:
    """Relative deviations from the target within which the size stays."""

    down: float = 0.1
    up: float = 0.1

    def hold(self, ratio: float) -> bool:
        """Whether `ratio`, the usage divided by its target, is so close to 1 that the size stays."""
        return 1 - self.down <= ratio <= 1 + self.up


class TargetPod:
    """The facts about a pod that the calculator reads. They hold for that version of the pod."""

    __slots__ = (
        "_pod",
        "_requests",
        "is_down",
        "is_ignored",
        "is_pending",
        "is_ready",
        "name",
        "ready_changed_s",
        "started_s",
    )

    def __init__(self, pod: Object) -> None:
        self._pod, self.name = pod, name_of(pod)
        self._requests: dict[tuple[str, str], int] = {}
        self.is_ignored = is_deleting(pod) or phase(pod) == "Failed"
        self.is_pending = phase(pod) == "Pending"
        self.is_ready = phase(pod) == "Running" and is_ready(pod)
        ready, start = condition_of(pod, "Ready"), status_of(pod).get("startTime")
        self.is_down = ready is None or not start or ready["status"] == "False"
        self.started_s = self.ready_changed_s = math.inf
        """When it started, and when its readiness last changed; infinity for a pod that has not reported both."""
        if ready is not None and start:
            self.started_s = parse_timestamp(start)
            self.ready_changed_s = parse_timestamp(ready.get("lastTransitionTime") or start)

    def requested(self, resource: str, container: str) -> int:
        """Return the container's request for a resource, or the whole pod's if `container` is empty.

        Raises NoMetrics if a request is missing.
        """
        if (found := self._requests.get((resource, container))) is None:
            found = self._requests[resource, container] = _requested(self._pod, resource, container)
        return found


@dataclass(frozen=True, slots=True)
class ReplicaInputs:
    """The input of a proposal, apart from the metric. `pods` are those that the target's selector finds."""

    current: int
    pods: Sequence[TargetPod]
    now_s: float
    tolerances: Tolerances = Tolerances()
    starting: Starting = field(default_factory=Starting)


@dataclass(frozen=True, slots=True)
class Proposal:
    """The number of replicas that a metric asks for, its present average, and the same in percent of the requests."""

    replicas: int
    average: int
    utilization: int | None = None


def by_utilization(
    inputs: ReplicaInputs, samples: Samples, resource: str, percent: int, container: str = ""
) -> Proposal:
    """Propose the number of replicas at which the pods would use `percent` of their requests. Raises NoMetrics."""
    used, unready, missing = _grouped(inputs, samples, is_cpu=resource == "cpu")
    requests = {pod.name: pod.requested(resource, container) for pod in inputs.pods}

    def utilization(values: Mapping[str, int]) -> int:
        total = sum(map(requests.__getitem__, values))
        if not total:
            raise NoMetrics("no metrics returned matched known pods")
        return sum(values.values()) * 100 // total

    current_utilization = utilization(used)
    # In a scale-down, a pod without metrics is assumed to use all it requests, or the target if that is higher.
    unknown = {name: requests[name] * max(100, percent) // 100 for name in missing}
    replicas = _size(inputs, used, unready, unknown, lambda values: utilization(values) / percent)
    return Proposal(replicas, sum(used.values()) // len(used), current_utilization)


def by_average(inputs: ReplicaInputs, samples: Samples, target: int, *, is_cpu: bool = False) -> Proposal:
    """Propose the number of replicas at which the average usage of a pod would be `target`. Raises NoMetrics."""
    used, unready, missing = _grouped(inputs, samples, is_cpu=is_cpu)

    def average(values: Mapping[str, int]) -> int:
        return sum(values.values()) // len(values)

    replicas = _size(inputs, used, unready, dict.fromkeys(missing, target), lambda values: average(values) / target)
    return Proposal(replicas, average(used))


def by_value(inputs: ReplicaInputs, value: int, target: int) -> Proposal:
    """Propose the number of ready pods, multiplied by `value / target`. Raises NoMetrics."""
    ratio = value / target
    if not inputs.current:
        # A workload that is scaled to zero counts as one pod, or it could never grow again.
        return Proposal(_ceil(ratio), value)
    if inputs.tolerances.hold(ratio):
        return Proposal(inputs.current, value)
    if not inputs.pods:
        raise NoMetrics("unable to calculate ready pods: no pods returned by selector while calculating replica count")
    ready = sum(pod.is_ready for pod in inputs.pods)
    return Proposal(_ceil(ratio * ready), value)


def by_value_per_pod(inputs: ReplicaInputs, value: int, target: int, running: int) -> Proposal:
    """Propose the number of replicas at which `value`, divided among them, would be `target` for each.

    `running` is the present number of replicas.
    """
    replicas = running
    if not running or not inputs.tolerances.hold(value / (target * running)):
        replicas = _ceil(value / target)
    # `-(-a // b)` divides and rounds up.
    return Proposal(replicas, -(-value // running) if running else value)


def _size(
    inputs: ReplicaInputs,
    used: Mapping[str, int],
    unready: Iterable[str],
    unknown: Mapping[str, int],
    ratio_of: Callable[[Mapping[str, int]], float],
) -> int:
    """Return the number of replicas that brings the usage to its target.

    `used` has the usage of each measured pod, and `ratio_of` divides such usages by the target. The other pods get
    assumed values that dampen the change. In a scale-up, the `unready` pods and those without metrics count as idle. In
    a scale-down, the pods without metrics count with their values in `unknown`.
    """
    ratio, is_within_tolerance = ratio_of(used), inputs.tolerances.hold
    idle = dict.fromkeys(unready, 0) if ratio > 1 else {}
    if not idle and not unknown:
        return inputs.current if is_within_tolerance(ratio) else _ceil(ratio * len(used))
    filled = {**used, **idle}
    if ratio < 1:
        filled |= unknown
    elif ratio > 1:
        filled |= dict.fromkeys(unknown, 0)
    new_ratio = ratio_of(filled)
    # If the assumed values reverse the direction, the metrics are too incomplete to justify a change.
    is_reversed = ratio < 1 < new_ratio or new_ratio < 1 < ratio
    if is_within_tolerance(new_ratio) or is_reversed:
        return inputs.current
    replicas = _ceil(new_ratio * len(filled))
    # The number of pods can differ from `current`, so the product can contradict the ratio.
    is_wrong_direction = replicas > inputs.current if new_ratio < 1 else replicas < inputs.current
    return inputs.current if is_wrong_direction else replicas


def _grouped(inputs: ReplicaInputs, samples: Samples, *, is_cpu: bool) -> tuple[dict[str, int], list[str], list[str]]:
    """The usage of the pods that count, the pods that are not ready, and the pods without metrics. Raises NoMetrics."""
    if not inputs.pods:
        raise NoMetrics("no pods returned by selector while calculating replica count")
    used: dict[str, int] = {}
    unready: list[str] = []
    missing: list[str] = []
    for pod in inputs.pods:
        if pod.is_ignored:
            continue
        if pod.is_pending:
            unready.append(pod.name)
        elif (sample := samples.get(pod.name)) is None:
            missing.append(pod.name)
        elif is_cpu and _is_starting(pod, sample, inputs):
            unready.append(pod.name)
        else:
            used[pod.name] = sample.value
    if not used:
        raise NoMetrics("did not receive metrics for targeted pods (pods might be unready)")
    return used, unready, missing


def _is_starting(pod: TargetPod, sample: Sample, inputs: ReplicaInputs) -> bool:
    """Whether a pod's CPU sample must be ignored, because it may show the pod's startup instead of its load.

    Soon after the start, that is so unless the pod was ready during the whole sample. Later, it is so only if the pod
    has never been ready.
    """
    if inputs.now_s < pod.started_s + inputs.starting.cpu_s:
        return pod.is_down or sample.at_s < pod.ready_changed_s + sample.window_s
    return pod.is_down and pod.ready_changed_s < pod.started_s + inputs.starting.first_ready_s


def _requested(pod: Object, resource: str, container: str) -> int:
    """Return the request for `resource` of the named container, or of the whole pod if `container` is empty.

    A pod's request is the one in `spec.resources`, or else the sum of its containers and sidecars. Raises NoMetrics if
    a request is missing.
    """
    spec = pod["spec"]
    pod_level = ((spec.get("resources") or {}).get("requests") or {}) if not container else {}
    if resource in pod_level:
        return quantity.milli(pod_level[resource])
    sidecars = [c for c in spec.get("initContainers") or () if is_sidecar(c)]
    containers = [c for c in (*spec["containers"], *sidecars) if container in ("", c["name"])]
    if container and not containers:
        raise NoMetrics(f"container {container} not found in Pod {name_of(pod)}")
    total = 0
    for each in containers:
        request = ((each.get("resources") or {}).get("requests") or {}).get(resource)
        if request is None:
            where = f"container {each['name']} of Pod {name_of(pod)}"
            raise NoMetrics(f"missing request for {resource} in {where}")
        total += quantity.milli(request)
    return total


def _ceil(number: float) -> int:
    """Round up to a number of replicas, which must fit into the API's int32."""
    return min(math.ceil(number), REPLICAS_MAX)

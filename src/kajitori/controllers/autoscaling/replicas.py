"""Computes the number of replicas from the pods' usage. Pure; follows upstream's replica calculator.

Amounts are thousandths (millicores, milli-bytes). Pods that are not ready, and pods without metrics, are counted in
such a way that they never reinforce the change of size that the others ask for.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from kajitori.api.meta import Object, condition_of, is_deleting, name_of
from kajitori.api.objects.pods import is_ready, is_sidecar, phase
from kajitori.api.times import parse_timestamp
from kajitori.api.values import quantity
from kajitori.controllers.settings import Starting

REPLICAS_MAX = (1 << 31) - 1


class NoMetrics(Exception):
    """No number can be computed; the message is for the condition."""


@dataclass(frozen=True, slots=True)
class Sample:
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
        return 1 - self.down <= ratio <= 1 + self.up


@dataclass(frozen=True, slots=True)
class ReplicaInputs:
    """The input of a proposal, apart from the metric. `pods` are those that the target's selector finds."""

    current: int
    pods: Sequence[Object]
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
    """Keep usage at `percent` of the requests. Raises NoMetrics."""
    used, unready, missing = _grouped(inputs, samples, is_cpu=resource == "cpu")
    requests = {name_of(pod): _requested(pod, resource, container) for pod in inputs.pods}

    def utilization(values: Mapping[str, int]) -> int:
        total = sum(requests[name] for name in values)
        if not total:
            raise NoMetrics("no metrics returned matched known pods")
        return sum(values.values()) * 100 // total

    now = utilization(used)
    unknown = {name: requests[name] * max(100, percent) // 100 for name in missing}
    replicas = _size(inputs, used, unready, unknown, lambda values: utilization(values) / percent)
    return Proposal(replicas, sum(used.values()) // len(used), now)


def by_average(inputs: ReplicaInputs, samples: Samples, target: int, *, is_cpu: bool = False) -> Proposal:
    """Keep the average usage at `target`. Raises NoMetrics."""
    used, unready, missing = _grouped(inputs, samples, is_cpu=is_cpu)

    def average(values: Mapping[str, int]) -> int:
        return sum(values.values()) // len(values)

    replicas = _size(inputs, used, unready, dict.fromkeys(missing, target), lambda values: average(values) / target)
    return Proposal(replicas, average(used))


def by_value(inputs: ReplicaInputs, value: int, target: int) -> Proposal:
    """Keep at `target` a value that is assumed to be proportional to the number of replicas. Raises NoMetrics."""
    ratio = value / target
    if inputs.current and inputs.tolerances.hold(ratio):
        return Proposal(inputs.current, value)
    if inputs.current and not inputs.pods:
        raise NoMetrics("unable to calculate ready pods: no pods returned by selector while calculating replica count")
    ready = sum(phase(pod) == "Running" and is_ready(pod) for pod in inputs.pods) if inputs.current else 1
    return Proposal(_ceil(ratio * ready), value)


def by_value_per_pod(inputs: ReplicaInputs, value: int, target: int, running: int) -> Proposal:
    """Keep at `target` each replica's share of a value that the `running` replicas have together."""
    replicas = running
    if not running or not inputs.tolerances.hold(value / (target * running)):
        replicas = _ceil(value / target)
    return Proposal(replicas, -(-value // running) if running else value)


def _size(
    inputs: ReplicaInputs,
    used: Mapping[str, int],
    unready: Iterable[str],
    unknown: Mapping[str, int],
    ratio_of: Callable[[Mapping[str, int]], float],
) -> int:
    """`unknown` is the assumed usage of pods without metrics when the others ask for fewer replicas."""
    ratio, hold = ratio_of(used), inputs.tolerances.hold
    idle = dict.fromkeys(unready, 0) if ratio > 1 else {}
    if not idle and not unknown:
        return inputs.current if hold(ratio) else _ceil(ratio * len(used))
    filled = {**used, **idle}
    if ratio != 1:
        filled |= unknown if ratio < 1 else dict.fromkeys(unknown, 0)
    new = ratio_of(filled)
    if hold(new) or ratio < 1 < new or new < 1 < ratio:
        return inputs.current
    replicas = _ceil(new * len(filled))
    turned = replicas > inputs.current if new < 1 else replicas < inputs.current
    return inputs.current if turned else replicas


def _grouped(inputs: ReplicaInputs, samples: Samples, *, is_cpu: bool) -> tuple[dict[str, int], list[str], list[str]]:
    """The usage of the pods that count, the pods that are not ready, and the pods without metrics. Raises NoMetrics."""
    if not inputs.pods:
        raise NoMetrics("no pods returned by selector while calculating replica count")
    used: dict[str, int] = {}
    unready: list[str] = []
    missing: list[str] = []
    for pod in inputs.pods:
        name = name_of(pod)
        if is_deleting(pod) or phase(pod) == "Failed":
            continue
        if phase(pod) == "Pending":
            unready.append(name)
        elif name not in samples:
            missing.append(name)
        elif is_cpu and _is_starting(pod, samples[name], inputs):
            unready.append(name)
        else:
            used[name] = samples[name].value
    if not used:
        raise NoMetrics("did not receive metrics for targeted pods (pods might be unready)")
    return used, unready, missing


def _is_starting(pod: Object, sample: Sample, inputs: ReplicaInputs) -> bool:
    ready, start = condition_of(pod, "Ready"), (pod.get("status") or {}).get("startTime")
    if ready is None or not start:
        return True
    started_s, turned_s = parse_timestamp(start), parse_timestamp(ready.get("lastTransitionTime") or start)
    is_down = ready["status"] == "False"
    if inputs.now_s < started_s + inputs.starting.cpu_s:
        return is_down or sample.at_s < turned_s + sample.window_s
    return is_down and turned_s < started_s + inputs.starting.first_ready_s


def _requested(pod: Object, resource: str, container: str) -> int:
    """The request of one container or of the whole pod: its own, or the sum of its containers'. Raises NoMetrics."""
    spec = pod["spec"]
    whole = ((spec.get("resources") or {}).get("requests") or {}) if not container else {}
    if resource in whole:
        return quantity.milli(whole[resource])
    beside = [c for c in spec.get("initContainers") or () if is_sidecar(c)]
    containers = [c for c in (*spec["containers"], *beside) if container in ("", c["name"])]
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
    return min(math.ceil(number), REPLICAS_MAX)

"""The resource requests, run time and tenant of a pod in an experiment."""

import math
from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

from kajitori.api.meta import Object, annotations_of, namespace_of
from kajitori.api.objects.gpus import GPU, GPU_MILLI, WHOLE
from kajitori.sim.behaviour import annotated_run_time_s
from kajitori.sim.pods import runs_to_completion

TENANT = "kajitori.dev/tenant"
"""The annotation with a pod's tenant. Without it, the tenant is the namespace."""
TRACE_NAME = "kajitori.dev/trace-name"
"""The annotation with a pod's name in its trace, which need not be a valid name of a pod."""


class Request(NamedTuple):
    cpu_milli: int = 0
    memory_bytes: int = 0
    gpu_milli: int = 0
    """Below 1000 a fraction of one GPU; otherwise whole GPUs."""
    models: tuple[str, ...] = ()
    """The GPU models that the pod accepts; empty for any."""


Mix = Counter[Request]
"""The number of pods of a workload with each request."""


def gpu_milli_of(requests: Mapping[str, int]) -> int:
    return requests.get(GPU, 0) * WHOLE + requests.get(GPU_MILLI, 0)


def request_of(requests: Mapping[str, int]) -> Request:
    return Request(requests.get("cpu", 0), requests.get("memory", 0), gpu_milli_of(requests))


def capacity_of(allocatable: Mapping[str, int]) -> tuple[int, int, int]:
    """The CPU, memory and GPUs of a node, which reports its GPUs both whole and in thousandths."""
    gpu_milli = max(allocatable.get(GPU_MILLI, 0), allocatable.get(GPU, 0) * WHOLE)
    return allocatable.get("cpu", 0), allocatable.get("memory", 0), gpu_milli


def tenant_of(pod: Object) -> str:
    """The pod's tenant: that of its annotation, or else its namespace."""
    return annotations_of(pod).get(TENANT) or namespace_of(pod)


def run_time_s(pod: Object) -> float:
    """How long the pod runs on a simulated node without rules; infinity if it never finishes."""
    if pod["spec"].get("restartPolicy", "Always") == "Always":
        return math.inf
    annotated_s = annotated_run_time_s(pod)
    return annotated_s if annotated_s is not None else 0.0 if runs_to_completion(pod) else math.inf

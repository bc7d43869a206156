"""Requested and free amounts of resources, with whole GPUs and fractions of one counted together."""

from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from kajitori.api.objects.gpus import GPU, GPU_MILLI, WHOLE
from kajitori.lab.demand import Request
from kajitori.lab.jobs import Size
from kajitori.scheduler.model.node_table import Column, NodeTable
from kajitori.scheduler.model.pod_view import PodView

Amounts = Mapping[str, int]
"""The amount of each resource. Whole GPUs and fractions are both under GPU_MILLI."""
Placed = Sequence[tuple[PodView, str]]
"""The pods of a job, each with its node."""


def amount_of(requests: Mapping[str, int], resource: str) -> int:
    """The requested amount of a resource. GPU_MILLI includes whole GPUs."""
    return requests.get(resource, 0) + (requests.get(GPU, 0) * WHOLE if resource == GPU_MILLI else 0)


def merged(requests: Mapping[str, int]) -> Amounts:
    """The requests, with whole GPUs converted to GPU_MILLI."""
    names = dict.fromkeys(GPU_MILLI if name == GPU else name for name in requests)
    return {name: amount_of(requests, name) for name in names}


def total_size(requests: Iterable[Request]) -> Size:
    """The sum of the requests."""
    cpu_milli = memory_bytes = gpu_milli = 0
    for request in requests:
        cpu_milli += request.cpu_milli
        memory_bytes += request.memory_bytes
        gpu_milli += request.gpu_milli
    return Size(cpu_milli, memory_bytes, gpu_milli)


def allocatable_of(nodes: NodeTable, resource: str) -> Column:
    """Each node's allocatable amount. A node may report the same GPUs in both units, so they are not added up."""
    column = nodes.allocatable_of(resource)
    return np.maximum(column, nodes.allocatable_of(GPU) * WHOLE) if resource == GPU_MILLI else column


def free_of(nodes: NodeTable, resource: str) -> Column:
    """A new column with the amount on each node that no pod requests."""
    free = allocatable_of(nodes, resource) - nodes.requested_of(resource)
    return free - nodes.requested_of(GPU) * WHOLE if resource == GPU_MILLI else free

"""Whether the requests of a job fit on the nodes that its rules allow: now, without some jobs, or on empty nodes.

This is arithmetic for planning. The scheduler's filters have the last word, and may also reject a node for the pods
that it has, or because a fraction of a GPU fits on none of its devices.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial, reduce

import numpy as np

from kajitori.api.objects.gpus import GPU_MILLI
from kajitori.lab.demand import request_of
from kajitori.lab.jobs import Size
from kajitori.lab.queues.amounts import Amounts, Placed, allocatable_of, amount_of, free_of, merged, total_size
from kajitori.scheduler.feasibility.resource_fit import ResourceFilter
from kajitori.scheduler.framework import Cluster, Filter, Unschedulable
from kajitori.scheduler.model.node_table import Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.features import NodeDeclaredFeatures
from kajitori.scheduler.plugins.node import NodeAffinity, NodeUnschedulable
from kajitori.scheduler.plugins.taints import TaintToleration

_NODE_RULES = (NodeUnschedulable, TaintToleration, NodeAffinity, NodeDeclaredFeatures)


@dataclass(slots=True, eq=False)
class Shape:
    """Jobs of one shape fit on the same nodes."""

    parts: Sequence[tuple[Amounts, int]]
    """The requests of its pods, largest first, each with their number."""
    size: Size
    resources: Sequence[str]
    """The names in `parts`."""
    pod: PodView
    """One of the pods. All have the same rules for nodes."""
    obstacle: str | None = None
    revision: int = -1
    """The revision of the nodes for which `obstacle` holds."""


class Capacity:
    """The amounts that are free for one shape on each node. It is a copy: changes do not affect the cluster."""

    def __init__(self, shape: Shape, nodes: NodeTable, allowed: Mask | None, *, empty: bool = False) -> None:
        self._parts, self._nodes, self._allowed = shape.parts, nodes, allowed
        column = allocatable_of if empty else free_of
        self._free = {resource: column(nodes, resource) for resource in shape.resources}

    def change(self, placed: Placed, sign: int) -> None:
        """Add the requests of the pods to the free amounts, or subtract them with `sign` -1."""
        for pod, node in placed:
            if (row := self._nodes.row(node)) is not None:
                for resource, free in self._free.items():
                    free[row] += sign * amount_of(pod.requests, resource)

    def fits(self) -> bool:
        """Whether all pods of the shape fit, if the largest ones are placed first, each on the first node with room."""
        free = self._free
        for amounts, count in self._parts[:-1]:
            slots = self.slots(amounts, free)
            if slots.sum() < count:
                return False
            on_earlier_nodes = slots.cumsum() - slots
            still_unplaced = np.maximum(count - on_earlier_nodes, 0)
            taken = np.minimum(slots, still_unplaced)
            free = {resource: column - taken * amounts.get(resource, 0) for resource, column in free.items()}
        # Nothing comes after the smallest pods, so it does not matter which nodes they take.
        amounts, count = self._parts[-1]
        return bool(self.slots(amounts, free).sum() >= count)

    def slots(self, amounts: Amounts, free: Mapping[str, Column] | None = None) -> Column:
        """The number of such pods that fit on each node."""
        free = free or self._free
        by_resource = [free[resource] // amount for resource, amount in amounts.items()]
        by_scarcest = reduce(np.minimum, by_resource)
        slots = np.maximum(by_scarcest, 0)  # an overcommitted node has less than nothing free
        result: Column = slots if self._allowed is None else slots * self._allowed
        return result

    def nodes_to_spare(self, pod: PodView) -> Mask:
        """The nodes where the pod of another job leaves enough for the largest pods of this shape."""
        amounts, count = self._parts[0]
        free_beside_pod = {resource: free - amount_of(pod.requests, resource) for resource, free in self._free.items()}
        slots = self.slots(amounts)
        spare_slots = slots.sum() - count
        lost_slots = slots - self.slots(amounts, free_beside_pod)
        result: Mask = lost_slots <= spare_slots
        return result


class Shapes:
    """Finds the shapes of jobs, and whether they fit. `filters` are those of the policy's profile."""

    def __init__(self, cluster: Cluster, filters: Iterable[Filter]) -> None:
        filters = list(filters)
        self._cluster = cluster
        self._rules = [plugin for plugin in filters if isinstance(plugin, _NODE_RULES)]
        self._resources = next((plugin for plugin in filters if isinstance(plugin, ResourceFilter)), None)
        self._known: dict[Hashable, Shape] = {}

    def of(self, pods: Sequence[PodView]) -> Shape:
        """The shape of a job with these pods. Jobs with equal rules and requests get the same object."""
        is_gated = bool(pods[0].spec.get("schedulingGates"))
        requests = [pod.requests_key for pod in pods]
        key = (*_rules_key(pods[0]), is_gated, *requests)
        if (shape := self._known.get(key)) is None:
            shape = self._known[key] = self._new_shape(pods)
        return shape

    def _new_shape(self, pods: Sequence[PodView]) -> Shape:
        # Without a filter for resources, only the number of pods on a node is limited.
        counts = Counter(self._resources.asked(pod) if self._resources else (("pods", 1),) for pod in pods)
        parts = [(merged(dict(asked)), count) for asked, count in counts.items()]
        parts.sort(key=_largest_first)
        resources = list(dict.fromkeys(resource for amounts, _ in parts for resource in amounts))
        size = total_size(request_of(pod.requests) for pod in pods)
        return Shape(parts, size, resources, pods[0])

    def fits(self, shape: Shape, without: Sequence[Placed] = ()) -> bool:
        """Whether the shape fits now, if the pods in `without` left."""
        capacity = self.capacity(shape)
        for placed in without:
            capacity.change(placed, 1)
        return capacity.fits()

    def capacity(self, shape: Shape, *, empty: bool = False) -> Capacity:
        """The amounts that are free for the shape now, or with `empty` on nodes without any pods."""
        nodes = self._cluster.nodes
        allowed = nodes.while_nodes_stay((self, *_rules_key(shape.pod)), partial(self._allowed, shape.pod))
        return Capacity(shape, nodes, allowed, empty=empty)

    def _allowed(self, pod: PodView) -> Mask | None:
        """The nodes that the pod's rules allow, whatever runs there; None for all."""
        try:
            masks = [mask for plugin in self._rules if (mask := plugin.filter(pod, self._cluster)) is not None]
        except Unschedulable:
            return np.zeros(self._cluster.nodes.rows, bool)
        return reduce(np.logical_and, masks) if masks else None

    def obstacle(self, shape: Shape) -> str | None:
        """Why the job would not fit even if no other ran; None if it would."""
        revision = self._cluster.nodes.nodes_revision
        if shape.revision != revision:
            shape.obstacle = self._find_obstacle(shape)
            shape.revision = revision
        return shape.obstacle

    def _find_obstacle(self, shape: Shape) -> str | None:
        if shape.pod.spec.get("schedulingGates"):
            return "the pod has a scheduling gate, which nothing removes"
        capacity = self.capacity(shape, empty=True)
        if capacity.fits():
            return None
        if not capacity.slots({"pods": 1}).any():
            return "no node matches the pod's GPU model, node selector, affinity and tolerations"
        for amounts, _ in shape.parts:
            if not capacity.slots(amounts).any():
                short = [name for name, amount in amounts.items() if not capacity.slots({name: amount}).any()]
                # If each resource suffices on some node, it is their combination that no node has.
                names = ["GPUs" if name == GPU_MILLI else name for name in short or amounts if name != "pods"]
                return f"Insufficient {' and '.join(names)} on every node, even when it is empty"
        return "the pods of the gang do not fit together, even on empty nodes"


def _largest_first(part: tuple[Amounts, int]) -> list[int]:
    """A sort key for the parts of a shape: by GPUs, then CPU, then memory."""
    amounts, _ = part
    return [-amounts.get(resource, 0) for resource in (GPU_MILLI, "cpu", "memory")]


def _rules_key(pod: PodView) -> tuple[Hashable, ...]:
    return pod.node_rules, pod.tolerations_key, pod.required_features

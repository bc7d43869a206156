"""Whether the requests of a job fit on the nodes that its rules allow: now, without some jobs, or on empty nodes.

This is arithmetic for planning. The scheduler's filters have the last word, and may also reject a node for the pods
that it has, or because a fraction of a GPU fits on none of its devices.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial, reduce

import numpy as np

from kajitori.api.objects.gpus import GPU_MILLI
from kajitori.kit import shortcuts
from kajitori.lab.demand import request_of
from kajitori.lab.jobs import Size
from kajitori.lab.queues.amounts import Amounts, Placed, allocatable_of, amount_of, free_of, merged
from kajitori.lab.queues.slots import Slots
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
    kind: int
    """Equal for shapes whose largest pods have the same requests and rules."""
    obstacle: str = ""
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
        free = self._free
        for amounts, count in self._parts[:-1]:
            slots = self.slots(amounts, free)
            if slots.sum() < count:
                return False
            taken = np.minimum(slots, np.maximum(count - slots.cumsum() + slots, 0))
            free = {resource: column - taken * amounts.get(resource, 0) for resource, column in free.items()}
        amounts, count = self._parts[-1]
        return bool(self.slots(amounts, free).sum() >= count)

    def slots(self, amounts: Amounts, free: Mapping[str, Column] | None = None) -> Column:
        """The number of such pods that fit on each node."""
        free = free or self._free
        slots = np.maximum(reduce(np.minimum, [free[resource] // amount for resource, amount in amounts.items()]), 0)
        result: Column = slots if self._allowed is None else slots * self._allowed
        return result

    def nodes_to_spare(self, pod: PodView) -> Mask:
        """The nodes where the pod of another job leaves enough for the largest pods of this shape."""
        amounts, count = self._parts[0]
        without = {resource: free - amount_of(pod.requests, resource) for resource, free in self._free.items()}
        before = self.slots(amounts)
        result: Mask = before - self.slots(amounts, without) <= before.sum() - count
        return result


class Shapes:
    """`filters` are those of the policy's profile."""

    def __init__(self, cluster: Cluster, filters: Iterable[Filter]) -> None:
        self._cluster, filters = cluster, list(filters)
        self._rules = [plugin for plugin in filters if isinstance(plugin, _NODE_RULES)]
        self._resources = next((plugin for plugin in filters if isinstance(plugin, ResourceFilter)), None)
        self._known: dict[Hashable, Shape] = {}
        self._kinds: dict[Hashable, int] = {}
        self._counts_slots = shortcuts.is_on("pod-slots")

    def of(self, pods: Sequence[PodView]) -> Shape:
        key = *_rules_key(pods[0]), bool(pods[0].spec.get("schedulingGates")), *[pod.requests_key for pod in pods]
        if (shape := self._known.get(key)) is None:
            requests = [request_of(pod.requests) for pod in pods]
            counts = Counter(self._resources.asked(pod) if self._resources else (("pods", 1),) for pod in pods)
            parts = [(merged(dict(asked)), count) for asked, count in counts.items()]
            parts.sort(key=lambda part: [-part[0].get(resource, 0) for resource in (GPU_MILLI, "cpu", "memory")])
            size = Size(*map(sum, zip(*(request[:3] for request in requests), strict=True)))
            resources = list({resource: None for amounts, _ in parts for resource in amounts})
            kind = self._kinds.setdefault((*_rules_key(pods[0]), *parts[0][0].items()), len(self._kinds))
            shape = self._known[key] = Shape(parts, size, resources, pods[0], kind)
        return shape

    def fits(self, shape: Shape, without: Sequence[Placed] = ()) -> bool:
        """Whether the shape fits now, if the pods in `without` left."""
        if self._counts_slots:
            slots: Slots = self._cluster.nodes.while_nodes_stay((self, shape.kind), partial(self._slots, shape))
            has_slots = slots.total(without) >= shape.parts[0][1]
            if not has_slots or len(shape.parts) == 1:
                return has_slots
        capacity = self.capacity(shape)
        for placed in without:
            capacity.change(placed, 1)
        return capacity.fits()

    def _slots(self, shape: Shape) -> Slots:
        amounts = shape.parts[0][0]
        return Slots(
            amounts, self._cluster.nodes, self._allowed(shape.pod), lambda: self.capacity(shape).slots(amounts)
        )

    def capacity(self, shape: Shape, *, empty: bool = False) -> Capacity:
        nodes = self._cluster.nodes
        allowed = nodes.while_nodes_stay((self, *_rules_key(shape.pod)), partial(self._allowed, shape.pod))
        return Capacity(shape, nodes, allowed, empty=empty)

    def _allowed(self, pod: PodView) -> Mask | None:
        with suppress(Unschedulable):
            masks = [mask for plugin in self._rules if (mask := plugin.filter(pod, self._cluster)) is not None]
            return reduce(np.logical_and, masks) if masks else None
        return np.zeros(self._cluster.nodes.rows, bool)

    def obstacle(self, shape: Shape) -> str:
        """Why the job would not fit even if no other ran; empty if it would."""
        if shape.revision != (revision := self._cluster.nodes.nodes_revision):
            shape.obstacle, shape.revision = self._obstacle(shape), revision
        return shape.obstacle

    def _obstacle(self, shape: Shape) -> str:
        if shape.pod.spec.get("schedulingGates"):
            return "the pod has a scheduling gate, which nothing removes"
        capacity = self.capacity(shape, empty=True)
        if capacity.fits():
            return ""
        if not capacity.slots({"pods": 1}).any():
            return "no node matches the pod's GPU model, node selector, affinity and tolerations"
        for amounts, _ in shape.parts:
            if not capacity.slots(amounts).any():
                short = [name for name, amount in amounts.items() if not capacity.slots({name: amount}).any()]
                names = ["GPUs" if name == GPU_MILLI else name for name in short or amounts if name != "pods"]
                return f"Insufficient {' and '.join(names)} on every node, even when it is empty"
        return "the pods of the gang do not fit together, even on empty nodes"


def _rules_key(pod: PodView) -> tuple[Hashable, ...]:
    return pod.node_rules, pod.tolerations_key, pod.required_features

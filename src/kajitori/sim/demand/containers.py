"""The containers of running pods, as columns."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from kajitori.api.meta import Object
from kajitori.api.objects.pods import amounts
from kajitori.sim.demand.series import Floats

_WEIGHT_MIN = 0.002
"""The weight of a container without a CPU request: two of the kernel's 1,024 shares per core."""


class Size(NamedTuple):
    """Cores and bytes. A missing limit is infinite."""

    cpu_request: float
    cpu_limit: float
    memory_request: float
    memory_limit: float


def size_of(container: Object, pod_spec: Object) -> Size:
    """A limit of the whole pod applies to each of its containers that has none."""
    resources = container.get("resources") or {}
    requests = amounts(resources.get("requests"))
    limits = amounts((pod_spec.get("resources") or {}).get("limits")) | amounts(resources.get("limits"))
    return Size(
        cpu_request=requests.get("cpu", 0) / 1000,
        cpu_limit=(limits.get("cpu") or math.inf) / 1000,
        memory_request=requests.get("memory", 0),
        memory_limit=limits.get("memory") or math.inf,
    )


def serving_container(containers: Sequence[Object], port: int | str) -> int:
    """The index of the container with this port; otherwise of the first with any port, or 0."""
    with_ports = [number for number, each in enumerate(containers) if each.get("ports")]
    for number in with_ports:
        if any(port in (each.get("containerPort"), each.get("name")) for each in containers[number]["ports"]):
            return number
    return with_ports[0] if with_ports else 0


class Containers:
    """Each container keeps its slot, an index of all columns. A free slot is on node 0, and has no weight or usage."""

    _COLUMNS = (
        *("node", "started_s", "weight", "cpu_request", "cpu_limit", "memory_request", "memory_limit"),
        *("base_cpu", "base_memory", "backlog", "work"),
    )

    def __init__(self) -> None:
        self.node = np.zeros(0, np.intp)
        self.started_s: Floats = np.zeros(0)
        self.weight: Floats = np.zeros(0)
        self.cpu_request: Floats = np.zeros(0)
        self.cpu_limit: Floats = np.zeros(0)
        self.memory_request: Floats = np.zeros(0)
        self.memory_limit: Floats = np.zeros(0)
        self.base_cpu: Floats = np.zeros(0)
        self.base_memory: Floats = np.zeros(0)
        """The usage without any load."""
        self.backlog: Floats = np.zeros(0)
        self.work: Floats = np.zeros(0)
        """The state of its queue; see QueueStep."""
        self._free: list[int] = []

    def __len__(self) -> int:
        return len(self.node)

    def add(self, node: int, now_s: float) -> int:
        """Returns the new container's slot."""
        if not self._free:
            self._grow()
        slot = self._free.pop()
        self.node[slot], self.started_s[slot] = node, now_s
        return slot

    def resize(self, slot: int, size: Size) -> None:
        self.weight[slot] = max(size.cpu_request, _WEIGHT_MIN)
        self.cpu_request[slot], self.cpu_limit[slot] = size.cpu_request, size.cpu_limit
        self.memory_request[slot], self.memory_limit[slot] = size.memory_request, size.memory_limit

    def remove(self, slot: int) -> None:
        for name in self._COLUMNS:
            getattr(self, name)[slot] = 0
        self._free.append(slot)

    def _grow(self) -> None:
        before, more = len(self), 8 + len(self) // 4
        for name in self._COLUMNS:
            setattr(self, name, np.pad(getattr(self, name), (0, more)))
        self._free += reversed(range(before, before + more))

"""The common form of all workloads: objects that arrive at given times."""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol
from zlib import crc32

import numpy as np

from kajitori.api.meta import Object, ObjectKey
from kajitori.lab.demand import Mix
from kajitori.lab.services.service import Service
from kajitori.sim.demand.load import Load

PODS_MAX = 5_000_000
TICK_S = 2.0**-9
"""Times are multiples of this, 2 ms: their sums are exact, and a duration text of nanoseconds holds them."""
SYSTEM_PRIORITIES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}


class Handling(NamedTuple):
    """The experiment's actions as the owner of a pod."""

    patience_s: float = math.inf
    """A pod that has waited this long is dropped."""
    restarts: bool = True
    """Whether a preempted or evicted pod is submitted again. It then runs from its beginning."""
    successors: Sequence[Object] = ()
    """Pods that are submitted one by one, each when the one before has finished."""


class Arrival(NamedTuple):
    time_s: float
    objects: Callable[[], Sequence[Object]]
    """Builds the objects, which for a long trace would not fit in memory together."""
    handling: Handling = Handling()
    columns: Mapping[str, str | float] = {}
    """The other columns of the trace's row, with `estimate` in seconds and `deadline` in seconds of simulated time."""


@dataclass(slots=True)
class Workload:
    """The workload of one seed."""

    setup: dict[tuple[str, str], Object] = field(default_factory=dict)
    """Namespaces and PriorityClasses that the pods need, by kind and name."""
    arrivals: list[Arrival] = field(default_factory=list)
    mix: Mix = field(default_factory=Counter)
    services: list[Service] = field(default_factory=list)
    loads: dict[ObjectKey, Load] = field(default_factory=dict)
    """The demand on services and on generated pods. Their times count from the start of the run."""
    has_usage: bool = False
    """Whether any pod uses something else than it requests."""

    def need_namespace(self, name: str) -> None:
        self.setup.setdefault(
            ("Namespace", name), {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        )

    def priority_class(self, priority: int, *, preempts: bool = True) -> str:
        """The name of a class with that priority, which is created before the run."""
        if system := [name for name, value in SYSTEM_PRIORITIES.items() if value == priority]:
            return system[0]
        name = f"lab-priority-{priority}{'' if preempts else '-never'}".replace("--", "-minus-")
        self.setup["PriorityClass", name] = {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": name},
            "value": priority,
            "preemptionPolicy": "PreemptLowerPriority" if preempts else "Never",
        }
        return name


class Source(Protocol):
    """One entry of `workload`."""

    def add_to(self, workload: Workload, seed: int) -> None: ...


def generator(seed: int, *purpose: str) -> np.random.Generator:
    """Each source of randomness has its own generator, so that a change of one leaves the others as they are."""
    return np.random.default_rng([seed, *(crc32(part.encode()) for part in purpose)])


def on_tick(time_s: float) -> float:
    return time_s if time_s == math.inf else round(time_s / TICK_S) * TICK_S


def duration_text(time_s: float) -> str:
    return f"{on_tick(time_s):.9f}".rstrip("0").rstrip(".") + "s"

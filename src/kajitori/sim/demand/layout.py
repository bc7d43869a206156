"""The cluster as an engine sees it, and the interface of an engine."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from kajitori.api.meta import Object, ObjectKey
from kajitori.sim.demand.containers import Containers
from kajitori.sim.demand.flows import Flow
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.queues import Indexes
from kajitori.sim.demand.series import Floats


@dataclass(slots=True, eq=False)
class RunningPod:
    """A pod whose containers run on a node."""

    document: Object
    slots: list[int]
    """The place of each of its containers in the model's arrays."""
    started_s: float
    loads: list[ObjectKey] = field(default_factory=list)
    """The loads that select it."""
    is_endpoint: bool = False
    """Whether it gets new requests."""
    killed_s: float = math.inf
    """The end of its grace period, once it has been deleted."""


class Members(NamedTuple):
    """The running pods of a load."""

    load: Load
    pods: Sequence[RunningPod]
    slots: Indexes
    """All their containers."""
    serving: Indexes
    """The one container of each pod that has the load's work."""
    endpoints: Indexes
    """Those of `serving` that get new requests."""
    cpu_requested: float
    cpu_limit: float
    """The sum over `slots`; infinite if one has no limit."""
    memory_requested: float
    memory_limits: Floats
    """The limit of each of `serving`."""


class Layout(NamedTuple):
    """The values that stay the same until a pod, node or load changes."""

    containers: Containers
    members: Mapping[ObjectKey, Members]
    cores: Floats
    """The cores of each node, by its number."""
    zones: Mapping[str, str]
    """The zone of each node, by its name."""
    is_reachable: Floats
    """For each slot, 0 if its node is lost, and otherwise 1."""


class Activity(NamedTuple):
    """What has happened during a step. Arrays have an entry for each slot."""

    flows: dict[ObjectKey, Flow]
    """The requests of each load that has any."""
    cpu: Floats
    """The mean cores in use."""
    received: Floats
    """The requests that were sent to the container."""
    backlog: Floats
    """The requests that wait there at the end."""


class Engine(Protocol):
    """Computes what becomes of requests. It counts a request as served or failed when the request ends."""

    def step_end_s(self, from_s: float) -> float:
        """Return the latest end of a step that begins at this time."""

    def step(self, layout: Layout, base: Floats, from_s: float, until_s: float) -> Activity:
        """Advance by one step. `base` has the cores that each container wants besides those for requests."""

    def is_busy(self, pod: RunningPod) -> bool:
        """Return whether the pod has unfinished requests."""

    def fail_requests(self, pod: RunningPod, *, is_lost: bool) -> None:
        """Fail the pod's unfinished requests, because it has stopped or its node `is_lost`. Later steps report them."""

"""The model's record of each step, and its sums for one load over several steps."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

import numpy as np

from kajitori.api.meta import ObjectKey
from kajitori.sim.demand.latency import ModelResponses, QueueStates, Responses
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.queues import Indexes
from kajitori.sim.demand.series import Floats


class Members(NamedTuple):
    """The running pods of a load. A slot is the place of a container in the model's arrays."""

    load: Load
    slots: Indexes
    """All their containers."""
    serving: Indexes
    """The one container of each pod that has the load's work."""
    endpoints: Indexes
    """Those of `serving` that get requests."""
    cpu_requested: float
    memory_requested: float
    memory_limits: Floats
    """The limit of each of `serving`."""


class Interval(NamedTuple):
    """One step of the model. Arrays have an entry for each slot."""

    from_s: float
    until_s: float
    members: Mapping[ObjectKey, Members]
    rates: Mapping[ObjectKey, float]
    """The requests per second of each load that has any."""
    cpu: Floats
    memory: Floats
    """The bytes that each container needs, even above its limit."""
    queues: Floats
    """The rows of QueueStates, in which `served` is a share of the container's requests."""
    backlog: Floats
    node_cpu: Floats
    """The cores in use on each node."""


@dataclass
class Totals:
    """The requests, pods and usage of a load during `span_s`. Fields with `_s` are integrals over time."""

    span_s: float = 0.0
    requests: float = 0.0
    served: float = 0.0
    pods_s: float = 0.0
    endpoints_s: float = 0.0
    cpu_used_s: float = 0.0
    cpu_requested_s: float = 0.0
    memory_used_s: float = 0.0
    memory_requested_s: float = 0.0
    memory_exceeded_s: float = 0.0
    """The pod seconds with a usage above the memory limit."""
    backlog: float = 0.0
    """The requests that wait at the end."""
    responses: Responses | None = field(default=None, repr=False)
    """None if no request was served."""

    @property
    def failed(self) -> float:
        # Sums of fractions must not turn into a failure rate of 1e-14.
        return self.requests - self.served if self.served < self.requests * (1 - 1e-9) else 0.0

    @cached_property
    def latency_mean_s(self) -> float:
        return self.responses.total_s / self.served if self.responses else math.nan

    def slower_than(self, times_s: Floats) -> Floats:
        return self.responses.slower_than(times_s) if self.responses else np.zeros(len(times_s))


def totals_of(key: ObjectKey, intervals: Iterable[Interval], since_s: float = -math.inf) -> Totals:
    """The sums for a load, over the part of the intervals after `since_s`."""
    totals, states, load = Totals(), [], None
    for interval in intervals:
        span_s = interval.until_s - max(interval.from_s, since_s)
        if span_s <= 0 or (members := interval.members.get(key)) is None:
            continue
        load, requests = members.load, interval.rates.get(key, 0.0) * span_s
        totals.span_s += span_s
        totals.requests += requests
        totals.pods_s += len(members.serving) * span_s
        totals.endpoints_s += len(members.endpoints) * span_s
        totals.cpu_requested_s += members.cpu_requested * span_s
        totals.memory_requested_s += members.memory_requested * span_s
        totals.cpu_used_s += float(interval.cpu[members.slots].sum()) * span_s
        totals.backlog = float(interval.backlog[members.serving].sum()) / load.cost.mean_s
        if load.memory:
            memory = interval.memory[members.serving]
            totals.memory_used_s += float(memory.sum()) * span_s
            totals.memory_exceeded_s += np.count_nonzero(memory > members.memory_limits) * span_s
        if requests and len(members.endpoints):
            states.append(rows := interval.queues[:, members.endpoints])
            rows[0] *= requests / len(members.endpoints)
    if load and states:
        joined = np.hstack(states)
        totals.served = float(QueueStates(*joined).served.sum())
        totals.responses = ModelResponses(joined, load) if totals.served else None
    return totals

"""The model's record of each step, and its sums for one load over several steps."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

import numpy as np

from kajitori.api.meta import ObjectKey
from kajitori.sim.demand.flows import Flow
from kajitori.sim.demand.latency import ModelResponses
from kajitori.sim.demand.layout import Activity, Members
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.responses import MeasuredResponses, Responses
from kajitori.sim.demand.series import Floats

Parts = Sequence[tuple[Flow, float]]
"""The flows of consecutive steps, each with the share of it that counts."""


class Interval(NamedTuple):
    """One step of the model."""

    from_s: float
    until_s: float
    members: Mapping[ObjectKey, Members]
    activity: Activity
    memory: Floats
    """The bytes that each container needs, even above its limit."""
    node_cpu: Floats
    """The cores in use on each node."""

    def span_after_s(self, time_s: float) -> float:
        """Return the length of the part of the step that is after this time."""
        return max(0.0, self.until_s - max(self.from_s, time_s))

    def share_after(self, time_s: float) -> float:
        """Return the share of the step that is after this time."""
        return self.span_after_s(time_s) / (self.until_s - self.from_s)


@dataclass
class Totals:
    """The requests, pods and usage of a load during `span_s`. Fields with `_s` are integrals over time.

    `requests` are those that were sent. `Flow` describes the other fields about requests.
    """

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
    responses: Responses | None = field(default=None, repr=False)
    """None if no request was served."""
    failed: float = 0.0
    unfinished: float = 0.0
    queued_s: float = 0.0
    computing_s: float = 0.0
    retries: float = 0.0
    timeouts: float = 0.0
    by_pod: dict[str, float] = field(default_factory=dict)
    clients: Totals | None = None
    calls: dict[str, Totals] = field(default_factory=dict)
    operations: dict[str, Totals] = field(default_factory=dict)
    overdue_change: float = 0.0
    waited_s: float = 0.0
    rejected: float = 0.0
    cpu_limit_s: float = 0.0
    wakeups: float = 0.0

    @property
    def ended(self) -> float:
        """The requests that were served or have failed."""
        return self.served + self.failed

    @property
    def is_outage(self) -> bool:
        """Whether no request was served, although some have failed or still wait."""
        return not self.served and bool(self.failed or self.unfinished)

    @cached_property
    def latency_mean_s(self) -> float:
        """The mean response time; NaN if no request was served."""
        return self.responses.total_s / self.served if self.responses else math.nan

    def slower_than(self, times_s: Floats) -> Floats:
        """Return the number of served requests that took longer than each time."""
        return self.responses.slower_than(times_s) if self.responses else np.zeros(len(times_s))


def totals_of(key: ObjectKey, intervals: Iterable[Interval], since_s: float = -math.inf) -> Totals:
    """Return the sums for a load, over the part of the intervals after `since_s`."""
    totals = Totals()
    parts = []
    load = None
    for interval in intervals:
        span_s = interval.span_after_s(since_s)
        members = interval.members.get(key)
        if not span_s or members is None:
            continue
        load = members.load
        _add_usage(totals, interval, members, span_s)
        if key in interval.activity.flows:
            parts.append((interval.activity.flows[key], interval.share_after(since_s)))
    if load:
        add_flows(totals, parts, load)
    return totals


def _add_usage(totals: Totals, interval: Interval, members: Members, span_s: float) -> None:
    """Add the pods of a load and their usage, during `span_s` of a step."""
    totals.span_s += span_s
    totals.pods_s += len(members.serving) * span_s
    totals.endpoints_s += len(members.endpoints) * span_s
    totals.cpu_requested_s += members.cpu_requested * span_s
    totals.cpu_limit_s += members.cpu_limit * span_s
    totals.memory_requested_s += members.memory_requested * span_s
    totals.cpu_used_s += float(interval.activity.cpu[members.slots].sum()) * span_s
    if members.load.memory:
        memory = interval.memory[members.serving]
        totals.memory_used_s += float(memory.sum()) * span_s
        totals.memory_exceeded_s += np.count_nonzero(memory > members.memory_limits) * span_s


def add_flows(totals: Totals, parts: Parts, load: Load) -> None:
    """Fill in the requests of the totals, with those of the load's clients, calls and operations."""
    of_clients = []
    of_calls: dict[str, list[tuple[Flow, float]]] = {}
    of_operations: dict[str, list[tuple[Flow, float]]] = {}
    for flow, share in parts:
        _add_counts(totals, flow, share)
        if flow.clients:
            of_clients.append((flow.clients, share))
        for target, calls in flow.calls.items():
            of_calls.setdefault(target, []).append((calls, share))
        for name, operation in flow.operations.items():
            of_operations.setdefault(name, []).append((operation, share))
    if totals.served:
        totals.responses = _responses(parts, load)
    if of_clients:
        totals.clients = _totals_of_flows(totals.span_s, of_clients, load)
    totals.calls = {target: _totals_of_flows(totals.span_s, each, load) for target, each in of_calls.items()}
    totals.operations = {name: _totals_of_flows(totals.span_s, each, load) for name, each in of_operations.items()}


def _totals_of_flows(span_s: float, parts: Parts, load: Load) -> Totals:
    """Return totals that have only requests."""
    totals = Totals(span_s)
    add_flows(totals, parts, load)
    return totals


def _add_counts(totals: Totals, flow: Flow, share: float) -> None:
    """Add a share of the flow's counts, and take over its state at the end."""
    totals.requests += share * flow.sent
    totals.served += share * flow.served
    totals.failed += share * flow.failed
    totals.queued_s += share * flow.queued_s
    totals.computing_s += share * flow.computing_s
    totals.waited_s += share * flow.waited_s
    totals.overdue_change += share * flow.overdue_change
    totals.rejected += share * flow.rejected
    totals.wakeups += share * flow.wakeups
    totals.retries += share * flow.retries
    totals.timeouts += share * flow.timeouts
    for pod, requests in flow.by_pod.items():
        totals.by_pod[pod] = totals.by_pod.get(pod, 0.0) + share * requests
    totals.backlog = flow.backlog
    totals.unfinished = flow.unfinished


def _responses(parts: Parts, load: Load) -> Responses:
    """Return the response times of the flows, from whichever engine they are."""
    states = []
    for flow, share in parts:
        if flow.states is not None:
            rows = flow.states.copy()
            rows[0] *= share
            states.append(rows)
    if states:
        return ModelResponses(np.hstack(states), load)
    return MeasuredResponses([(flow.latencies_s, share) for flow, share in parts])

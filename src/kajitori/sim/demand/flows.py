"""The record of the requests of one step."""

from collections.abc import MutableSequence
from dataclasses import dataclass, field

from kajitori.sim.demand.series import Floats

_ROUNDING = 1e-6
"""Fewer requests than this are an error of the formulas' rounding."""


def count_unanswered(overdue_change: float) -> float:
    """Return the requests that have missed their SLO during a period, beyond those that have ended in it."""
    return overdue_change if overdue_change > _ROUNDING else 0.0


@dataclass(slots=True)
class Flow:
    """The requests to a service, or those of one caller, during a step.

    Over all steps so far, `sent` equals `served` plus `failed` plus the latest `unfinished`.
    """

    sent: float = 0.0
    served: float = 0.0
    failed: float = 0.0
    unfinished: float = 0.0
    """The requests that have not ended at the end of the step."""
    backlog: float = 0.0
    """Those of them that wait in a queue."""
    overdue_change: float = 0.0
    """How the number of unfinished requests that are older than the SLO has changed during the step."""
    states: Floats | None = None
    """From the formulas: the rows of QueueStates. All further fields are from single requests."""
    latencies_s: MutableSequence[float] = field(default_factory=list)
    """The response time of each request that was served."""
    queued_s: float = 0.0
    """The part of all those times that was spent in the queue."""
    computing_s: float = 0.0
    """The part that was spent on the CPU, or throttled."""
    waited_s: float = 0.0
    """The part that was spent in waits without CPU. The rest was spent on calls."""
    retries: float = 0.0
    """A caller's further attempts, which are not in its `sent`."""
    timeouts: float = 0.0
    """The attempts that a caller has given up."""
    rejected: float = 0.0
    """The calls that a caller's load balancer has failed without any attempt."""
    wakeups: float = 0.0
    """The requests and responses that have found their pod idle, if that has a cost."""
    by_pod: dict[str, float] = field(default_factory=dict)
    """The requests that were sent to each ready pod."""
    clients: Flow | None = None
    """The service's requests from outside the cluster, as their clients see them: from end to end."""
    calls: dict[str, Flow] = field(default_factory=dict)
    """The service's own calls, by the name of their target."""
    operations: dict[str, Flow] = field(default_factory=dict)
    """The same requests by the name of their operation, if the service has any."""

"""How fast requests compute: each container has a quota, and the containers of a node share its cores."""

import math
from bisect import insort
from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from kajitori.sim.demand.containers import QUOTA_PERIOD_S
from kajitori.sim.demand.requests.events import Events

_TINY_S = 1e-7
"""Less CPU time than this is an error of rounding."""
_END = itemgetter(0)


class Claim(NamedTuple):
    """The cores that a container wants, and its weight on a full node."""

    cores: float
    weight: float


class Node:
    """The cores of a node. While there are enough, each thread has one to itself."""

    def __init__(self) -> None:
        self.processors: list[Processor[Any]] = []
        self.spare = 0.0
        """The cores that the steady claims leave."""
        self.runnable = 0
        """The threads of all its processors that want a core."""
        self.is_full = False
        self._cores = 0.0
        self._steady: Sequence[Claim] = ()

    def configure(self, cores: float, steady: Sequence[Claim]) -> None:
        """Set the node's size, and the claims of all work that is not for requests."""
        self._cores = cores
        self._steady = steady
        self.spare = cores - sum(claim.cores for claim in steady)
        self.share()

    def share(self) -> None:
        """Set the speed of each running processor."""
        self.is_full = self.runnable > self.spare
        running = [each for each in self.processors if each.runnable]
        claims = [Claim(each.runnable, each.weight) for each in running]
        cores_per_weight = _fair_level(self._cores, [*claims, *self._steady])
        for processor in running:
            speed = min(1.0, cores_per_weight * processor.weight / processor.runnable)
            processor.account()
            processor.run_at(speed)


def _fair_level(cores: float, claims: Sequence[Claim]) -> float:
    """Return the most cores that a claim gets per weight. What a modest claim leaves goes to the others."""
    weight = sum(claim.weight for claim in claims)
    for claim in sorted(claims, key=lambda each: each.cores / each.weight):
        if claim.cores / claim.weight > cores / weight:
            return cores / weight
        cores -= claim.cores
        weight -= claim.weight
    return math.inf


class Processor[Job]:
    """The CPU of one container. Each job has a thread, and `on_done` is called when a job has had its CPU time.

    All threads run at the same speed, so one number, the progress, follows them all. As in Linux, they stop when they
    have used the quota, until the next period begins. The periods are offset by `phase_s`.
    """

    def __init__(self, events: Events, node: Node, phase_s: float, on_done: Callable[[Job], None]) -> None:
        self._events = events
        self._on_done = on_done
        self._phase_s = phase_s
        self.node = node
        self.weight = 1.0
        self.jobs: list[tuple[float, Job]] = []
        """Each job with the progress at which it ends, the earliest first."""
        self.runnable = 0
        """The threads that want a core: none while the container is throttled."""
        self.used_s = 0.0
        """The CPU time that it has used."""
        self._speed = 0.0
        self._progress_s = 0.0
        self._accounted_s = 0.0
        self._quota_s = math.inf
        self._quota_left_s = math.inf
        self._period_end_s = math.inf
        self._alarm_s = math.inf

    def set_limit(self, cores: float) -> None:
        """Set the CPU limit, which may be infinite. What was used in the present period still counts."""
        quota_s = cores * QUOTA_PERIOD_S
        if quota_s != self._quota_s:
            self.account()
            spent_s = self._quota_s - self._quota_left_s if self._quota_s < math.inf else 0.0
            self._quota_s = quota_s
            self._begin_period()
            self._quota_left_s -= spent_s
            self._claim_cores()

    def start(self, job: Job, cost_s: float) -> None:
        """Start a job that needs this much CPU time."""
        self.account()
        if self.jobs:
            insort(self.jobs, (self._progress_s + cost_s, job), key=_END)
        else:
            self.jobs.append((self._progress_s + cost_s, job))
        self._claim_cores()

    def abort(self) -> None:
        """Forget all jobs."""
        self.account()
        self.jobs.clear()
        self._claim_cores()

    def account(self) -> None:
        """Book the CPU time since the previous call. It must precede any change of the jobs or the speed."""
        now_s = self._events.now_s
        if self.runnable:
            progress_s = (now_s - self._accounted_s) * self._speed
            used_s = progress_s * self.runnable
            self._progress_s += progress_s
            self.used_s += used_s
            self._quota_left_s -= used_s
        self._accounted_s = now_s
        if now_s >= self._period_end_s:
            self._begin_period()

    def run_at(self, speed: float) -> None:
        """Give each thread this share of a core, and set the alarm for the end of a job, the quota or the period."""
        self._speed = speed
        alarm_s = self._period_end_s
        if speed > 0.0:
            done_at_s, _ = self.jobs[0]
            left_s = done_at_s - self._progress_s
            if left_s * self.runnable > self._quota_left_s:
                left_s = self._quota_left_s / self.runnable
            stop_s = self._accounted_s + left_s / speed
            if stop_s < alarm_s:
                alarm_s = stop_s
        # An alarm that rings too early does no harm: it sets the next one.
        if alarm_s < self._alarm_s:
            self._alarm_s = alarm_s
            self._events.at(alarm_s, self._wake, alarm_s)

    def _begin_period(self) -> None:
        """Refill the quota, and find the end of the present period."""
        self._quota_left_s = self._quota_s
        if self._quota_s == math.inf:
            self._period_end_s = math.inf
            return
        periods = (self._events.now_s + _TINY_S - self._phase_s) // QUOTA_PERIOD_S
        self._period_end_s = self._phase_s + (periods + 1) * QUOTA_PERIOD_S

    def _claim_cores(self) -> None:
        """Ask the node for a core for each job, or for none if the quota is used up."""
        node = self.node
        runnable = len(self.jobs)
        if runnable and self._quota_left_s < _TINY_S * runnable:
            runnable = 0
            self.run_at(0.0)
        node.runnable += runnable - self.runnable
        self.runnable = runnable
        if node.is_full or node.runnable > node.spare:
            node.share()
        elif runnable:
            self.run_at(1.0)

    def _wake(self, alarm_s: float) -> None:
        """Handle an alarm, unless another has replaced it: finish the first job if it is done."""
        if alarm_s != self._alarm_s:
            return
        self._alarm_s = math.inf
        self.account()
        done_at_s, _ = self.jobs[0] if self.jobs else (math.inf, None)
        if done_at_s - self._progress_s < _TINY_S:
            _, job = self.jobs.pop(0)
            self._claim_cores()
            self._on_done(job)
        else:
            self._claim_cores()

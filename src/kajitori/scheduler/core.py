"""The scheduling cycle without an API server or an event loop. `Scheduler` and the laboratory both drive it.

core = SchedulingCore(clock, {"default-scheduler": Profile()})
core.put_node(node)
core.put_pod(pod)
while attempts := core.schedule_next():
    for attempt in attempts:
        if attempt.node:
            core.confirm(attempt.pod.uid)
"""

import logging
from collections.abc import Callable
from functools import partial

from kajitori.api.kinds.pod_groups import POD_GROUP, min_count, pod_group_of
from kajitori.api.meta import ObjectKey
from kajitori.scheduler.extender import ExtenderResults
from kajitori.scheduler.feasibility.preemption import less_important_on
from kajitori.scheduler.framework import Decision, Permit, PluginError, PreEnqueue, Remedy
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.placements import Attempt
from kajitori.scheduler.plugins.gangs import GangScheduling, PodGroups
from kajitori.scheduler.pod_groups import UNSCHEDULABLE, try_gang
from kajitori.scheduler.results.records import MESSAGE_MAX, REASONS_MAX, DecisionRecord, Result
from kajitori.scheduler.scoring import ScoreLog
from kajitori.scheduler.state import SchedulerState

logger = logging.getLogger("kajitori.scheduler")

Lap = Callable[[str], None]
"""Called with the name of each extension point when it is done."""


class SchedulingCore(SchedulerState):
    """Takes pods from the queue, decides, and assumes or nominates them. The caller binds pods and evicts victims."""

    def schedule_next(self) -> list[Attempt]:
        """Schedule the next pod of the queue, and return the attempts that were made.

        There is one attempt for an ordinary pod, one for each pending pod of a gang, and none if no pod is ready.
        """
        pod = self.queue.pop()
        return self.schedule(pod) if pod else []

    def schedule(
        self,
        pod: PodView,
        opinions: ExtenderResults | None = None,
        lap: Lap = lambda _: None,
        log: ScoreLog | None = None,
    ) -> list[Attempt]:
        """Schedule a pod that was taken from the queue, and return its attempt, or those of its whole gang.

        `opinions` are the responses of the scheduler extenders. `lap` is called after each extension point, so that the
        caller can time it. `log` collects the scores.
        """
        key = pod_group_of(pod.document) if self.pod_groups else None
        if key and self.is_in_gang(pod):
            return self._schedule_gang(pod, key, partial(self.try_pod, lap=lap, log=log))
        attempt = self.try_pod(pod, opinions, lap, log)
        if key:
            # An empty `failure` reports to the PodGroup that its pod was scheduled.
            failure = "" if attempt.node else (attempt.error or UNSCHEDULABLE)
            attempt.group_result = key, failure
        # A rejection also applies to the waiting pods that are like this one, unless preemption or an extender
        # had a part in it.
        holds_for_all = not attempt.searched and opinions is None and not attempt.remedy.node
        self._commit(attempt, for_all=holds_for_all)
        return [attempt]

    def is_in_gang(self, pod: PodView) -> bool:
        """Whether the pod is scheduled only together with others of its PodGroup."""
        key = pod_group_of(pod.document) if self.pod_groups else None
        if key is None:
            return False
        plugins = self.profiles[pod.scheduler].of(PreEnqueue)
        if not any(isinstance(each, GangScheduling) for each in plugins):
            return False
        group = self.cluster.objects(POD_GROUP).get(key)
        # A pod whose PodGroup is missing counts as a gang, so that it is not scheduled alone.
        return group is None or min_count(group) > 0

    def _schedule_gang(self, first: PodView, key: ObjectKey, try_pod: Callable[[PodView], Attempt]) -> list[Attempt]:
        """Try all pending pods of the PodGroup `key` together, and return their attempts.

        `first` is the pod that came from the queue. Either enough pods to reach the group's `minCount` are assumed, or
        none is.
        """
        group = self.cluster.objects(POD_GROUP).get(key)
        members = self.cluster.tracker(PodGroups).members[key]
        if group is None:
            return [self.fail(first, f'the PodGroup "{key.name}" no longer exists')]
        pending = [uid for uid in members if not self.cluster.nodes.pod(uid)]  # neither bound nor assumed
        # `first` has left the queue already. `take` returns None for a gated pod, which is then left out.
        taken = (first if uid == first.uid else self.queue.take(uid) for uid in pending)
        pods = sorted(filter(None, taken), key=lambda pod: -pod.priority)
        schedulers = sorted({pod.scheduler for pod in pods})
        if len(schedulers) > 1:
            error = f"all pods of a pod group must have the same spec.schedulerName, got: {', '.join(schedulers)}"
            return [self.fail(pod, error) for pod in pods]
        already_placed = len(members) - len(pending)
        needed = min_count(group) - already_placed
        attempts, failure = try_gang(pods, needed, try_pod, self.placements, self.cluster)
        # The result is reported once for the whole group, so only one attempt carries it.
        attempts[0].group_result = key, failure
        for attempt in attempts:
            self._commit(attempt)
        return attempts

    def fail(self, pod: PodView, error: str) -> Attempt:
        """Record an error for a pod that was taken from the queue, and retry the pod after its backoff."""
        attempt = self._begin(pod)
        attempt.error = error
        self._commit(attempt)
        return attempt

    def confirm(self, uid: str) -> None:
        """Treat an assumed pod as bound. For callers without a watch that reports the binding."""
        attempt = self.placements.in_flight[uid]
        latest = self.placements.assumed[uid]
        self.placements.finish(uid)
        self.put_pod({**latest, "spec": {**latest["spec"], "nodeName": attempt.node}}, latest)

    def forget(self, uid: str, error: str = "the binding was not written") -> bool:
        """Undo an assumption and retry the pod after its backoff. Returns whether the pod was assumed."""
        assumed = self.placements.forget(uid)
        record = self.records.get(uid)
        if assumed and record:
            self.records.add(record._replace(time_s=self.clock.now(), result="error", message=error[:MESSAGE_MAX]))
        return assumed

    def permitted(self) -> list[Attempt]:
        """Return the attempts that were waiting at the Permit extension point, and may now be bound.

        An attempt may be bound when `concerns` is false for all its Permit plugins, which means that none has a reason
        to delay it. Callers without an event loop poll this, because they cannot await the plugins.
        """
        return [
            attempt
            for attempt in self.placements.in_flight.values()
            if attempt.waits
            and not any(each.concerns(attempt.pod, attempt.node, self.cluster) for each in attempt.profile.of(Permit))
        ]

    def _begin(self, pod: PodView) -> Attempt:
        return Attempt(pod, self.profiles[pod.scheduler], self.clock.monotonic(), self.queue.attempts(pod.uid))

    def try_pod(
        self,
        pod: PodView,
        opinions: ExtenderResults | None = None,
        lap: Lap = lambda _: None,
        log: ScoreLog | None = None,
    ) -> Attempt:
        """Choose a node for the pod and assume the pod there; if no node fits, look for pods to preempt.

        The queue and the nominations stay as they are, until `_commit` applies the attempt. The arguments are those of
        `schedule`.
        """
        attempt, cluster = self._begin(pod), self.cluster
        profile = attempt.profile
        rng = profile.tie_break.generator(pod)
        try:
            attempt.decision = decision = profile.decide(pod, cluster, rng, opinions, lap, log)
            if decision.node:
                # The node's resources are taken at once, or the next pod could get them before this binding is seen.
                self.placements.assume(attempt)
                lap("Reserve")
            else:
                attempt.remedy = profile.remedy(pod, decision, cluster, rng)
                # Count the nodes with pods that this one could preempt. Without any, similar pods would fail too.
                attempt.searched = less_important_on(decision.preemptible, pod, cluster)
                lap("PostFilter")
        except Exception as error:  # a bug in a plugin must not block the other pods
            if isinstance(error, PluginError) and not error.is_defect:
                logger.info("failed to schedule pod %s/%s: %s", pod.namespace, pod.name, error)
            else:
                logger.exception("failed to schedule pod %s/%s", pod.namespace, pod.name)
            attempt.decision, attempt.remedy = Decision(), Remedy()
            attempt.error = str(error) if isinstance(error, PluginError) else f"running scheduler plugins: {error!r}"
        return attempt

    def _commit(self, attempt: Attempt, *, for_all: bool = False) -> None:
        """Apply the attempt's result to the queue and the nominations, and record it.

        With `for_all`, a rejection also counts for the pods that wait for the same events, so they are not tried.
        """
        pod, decision = attempt.pod, attempt.decision
        nominated = attempt.remedy.node  # None keeps the pod's nomination, and "" ends it
        if attempt.error:
            self.placements.vacate(pod.uid)
            self.queue.failed_with_error(pod)
        elif attempt.node:
            self.placements.end_nomination(pod.uid)
        else:
            self.queue.failed(pod, decision.wakes_on, decision.rejected_by, for_all=for_all)
            if nominated:
                # The node is reserved for this pod now, so less important pods may lose their nominations there.
                attempt.displaced = self.placements.displace(pod, nominated)
                self.placements.nominate(pod, nominated, attempt.remedy.victims)
            elif nominated == "":
                self.placements.vacate(pod.uid)
        # A pod that was deleted meanwhile is no longer in the queue, and gets no record.
        if self._recording and pod.uid in self.queue:
            self.records.add(self.record_of(attempt))

    def record_of(self, attempt: Attempt) -> DecisionRecord:
        """Return the record of an attempt that `kajitori why` and the decision log show."""
        pod, decision, remedy = attempt.pod, attempt.decision, attempt.remedy
        result: Result = "unschedulable"
        if attempt.error:
            result = "error"
        elif decision.node:
            result = "scheduled"
        return DecisionRecord(
            self.clock.now(),
            pod.namespace,
            pod.name,
            pod.uid,
            pod.scheduler,
            attempt.tries.count_so_far,
            result,
            decision.node or remedy.node or "",
            "" if decision.node else attempt.message[:MESSAGE_MAX],
            len(self.cluster.nodes),
            decision.feasible,
            decision.rejections,
            decision.ranking,
            tuple([f"{victim.namespace}/{victim.name}" for victim in remedy.victims[:REASONS_MAX]]),
        )

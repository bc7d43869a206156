"""Connects the scheduling core to an API server: watches feed it, and its attempts are written back."""

import asyncio
import logging
from collections.abc import Coroutine, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any
from weakref import WeakValueDictionary

import numpy as np

from kajitori.api.errors import Conflict, NotFound, StatusError
from kajitori.api.kinds.pod_groups import POD_GROUP
from kajitori.api.meta import Object, ObjectKey
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Client, Disconnected
from kajitori.client.set_aside import SetAside
from kajitori.kit.activity import call_working_on
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family
from kajitori.scheduler.binding import WRITES_AT_ONCE, Binder, NotPermitted, NotPrepared
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.devices.sliced_attempts import SlicedAttempts
from kajitori.scheduler.explain.dump import dump
from kajitori.scheduler.explain.queries import serve_queries
from kajitori.scheduler.extender import Extender, ExtenderResults, ExtenderSettings, consult, review
from kajitori.scheduler.feasibility.preemption import proposals
from kajitori.scheduler.framework import Handle, Scores
from kajitori.scheduler.metrics import SchedulerMetrics
from kajitori.scheduler.model.pod_view import DEFAULT_SCHEDULER, PodView
from kajitori.scheduler.placements import Attempt
from kajitori.scheduler.queueing.queue import BACKOFF, UNSCHEDULABLE_MAX_S
from kajitori.scheduler.queueing.writes_in_flight import WritesInFlight
from kajitori.scheduler.results.reporting import SCHEDULER_ERROR, UNSCHEDULABLE, Reporter
from kajitori.scheduler.scoring import ScoreLog
from kajitori.scheduler.watches import Watches, store_of

NAME = DEFAULT_SCHEDULER

logger = logging.getLogger("kajitori.scheduler")
scores_log = logging.getLogger("kajitori.scheduler.scores")
"""At level DEBUG it logs each plugin's score for every feasible node and every pod: much, so it is off by default."""

EFFORT_MAX = 64
"""Decisions without a pause, some 10 ms; one about many nodes, or with a search for victims, counts as several."""
SLICE_S = 0.03
"""Decisions without a pause end after this time, whatever their effort. In virtual time, they take none."""
COSTLY_S = 0.25
"""After a longer attempt, its namespace lets the others pass for as long as the attempt took."""


class Scheduler:
    """Gives nodes to pods whose `schedulerName` is `name`, or one of `profiles`.

    Only one instance may run at a time (leader election is done outside), and each instance runs only once.
    """

    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        recorder: EventRecorder,
        *,
        name: str = NAME,
        profile: Profile | None = None,
        profiles: Mapping[str, Profile] | None = None,
        backoff: Backoff = BACKOFF,
        extenders: Sequence[ExtenderSettings] = (),
        unschedulable_max_s: float = UNSCHEDULABLE_MAX_S,
        records: bool = True,
        nodes: Sequence[Object] = (),
    ) -> None:
        profiles = dict(profiles or {name: profile or Profile()})
        self.core = SchedulingCore(
            clock,
            profiles,
            backoff,
            lambda kind: store_of(cache, kind),
            unschedulable_max_s=unschedulable_max_s,
            records=records,
            nodes=nodes,
        )
        self._queue = self.core.queue
        self._cluster = self.core.cluster
        self._bindings: dict[str, asyncio.Task[None]] = {}
        self._watches = Watches(cache, self.core, self._cancel_binding, SetAside(clock, recorder))
        self._clock = clock
        self._sliced = SlicedAttempts(self._cluster, self._queue)
        self._handle = Handle(self._cluster, client, cache, clock, asyncio.Semaphore(WRITES_AT_ONCE), self._progress)
        self._extenders = [Extender(settings, clock) for settings in extenders]
        self._write_slots: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        """By namespace, while it has writes."""
        self._reporters = {
            each: Reporter(client, clock, recorder if each == name else EventRecorder(client, clock, each), each)
            for each in profiles
        }
        self._metrics = SchedulerMetrics(clock, self._queue, self._cluster, lambda: len(self._bindings))
        self._effort, self._busy_s = 0, 0.0
        """The effort and the time of the decisions since other tasks on the loop could run."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._writing = WritesInFlight(clock, self._queue, WRITES_AT_ONCE)
        """Tasks that write the result of an attempt. The next attempt waits while there are too many."""
        self._may_continue = asyncio.Event()
        self._paused = False
        self._group_status: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        """Keeps the status writes of each namespace's pod groups in order."""

    def metrics(self) -> Iterator[Family]:
        """The scheduler's Prometheus metrics."""
        return self._metrics.families()

    @property
    def is_writing(self) -> bool:
        """Whether bindings or other results of attempts are being written."""
        return bool(self._writing)

    def pause(self) -> None:
        """Make no decisions until `resume`. The queue keeps filling, and bindings in flight finish."""
        self._paused = True

    def schedule_ready(self) -> bool:
        """While paused, decide all ready pods before any result is written. Returns whether there were any.

        A simulation that alternates this with settling is exactly repeatable. Extenders are not consulted.
        """
        found = False
        while pod := self._queue.pop():
            self._schedule(pod)
            found = True
        return found

    def resume(self) -> None:
        """Make decisions again after `pause`."""
        self._paused = False
        self._may_continue.set()

    def close(self) -> None:
        """Stop following the cache, after `run` has ended. To schedule again on this cache, make a new Scheduler."""
        self._watches.close()
        self._queue.close()

    def dump(self) -> Iterator[str]:
        """The scheduler's state as text, with an entry for each node and each waiting pod."""
        return dump(self.core, self._watches)

    async def run(self) -> None:
        """Schedule pods until cancelled."""
        for informer in self._watches.informers:
            await informer.synced()
        self._start(serve_queries(self._handle.client, self.core), None)
        try:
            while True:
                while (overdue_in_s := self._writing.make_room()) or self._paused:
                    await self._wait_for_change(overdue_in_s)
                if (pod := self._queue.pop()) is None:
                    await self._queue.changed()
                    continue
                if concerned := [extender for extender in self._extenders if extender.concerns(pod)]:
                    await self._consult(pod, concerned)
                elif rest_s := self._schedule_slice(pod):
                    await self._clock.sleep(rest_s)
                # The waits above do not yield while there are pods and free slots, and other tasks need this loop too.
                if self._effort >= EFFORT_MAX or self._busy_s >= SLICE_S:
                    self._effort, self._busy_s = 0, 0.0
                    await asyncio.sleep(0)
        finally:
            for task in self._tasks:
                task.cancel()

    async def _wait_for_change(self, limit_s: float) -> None:
        """Wait for `resume` or the end of a write, and at most `limit_s` unless that is 0."""
        self._may_continue.clear()
        timer = self._clock.call_later(limit_s, self._may_continue.set) if limit_s else None
        try:
            await self._may_continue.wait()
        finally:
            if timer:
                timer.cancel()

    def _schedule_slice(self, pod: PodView) -> float:
        """Work on a pod for one slice. Returns the seconds for which to leave the event loop to others."""
        began_s = self._clock.monotonic()
        # The pods of a gang are assumed one after the other, so their attempt cannot pause.
        is_decided = self._schedule(pod, may_pause=not self.core.is_in_gang(pod))
        took_s = self._clock.monotonic() - began_s
        self._busy_s += took_s
        if took_s > (COSTLY_S if is_decided else 0.0):
            self._queue.hold(pod.namespace)
            self._clock.call_later(took_s, partial(self._queue.release, pod.namespace))
        # A controller needs many iterations of the loop for one request, so a single one between attempts is too few.
        return took_s / 4 if took_s >= SLICE_S else 0.0

    def _handle_for(self, pod: PodView) -> Handle:
        """The handle whose `writes` are those of the pod's namespace."""
        slots = self._write_slots.get(pod.namespace)
        if slots is None:
            slots = self._write_slots[pod.namespace] = asyncio.Semaphore(WRITES_AT_ONCE)
        return replace(self._handle, writes=slots)

    async def _consult(self, pod: PodView, extenders: Sequence[Extender]) -> None:
        """Schedule a pod with the help of extenders. As upstream, the next pod waits until they have responded."""
        profile = self.core.profiles[pod.scheduler]
        if self.core.is_in_gang(pod):
            self._carry_out(self.core.fail(pod, "gang scheduling does not support pods that an extender manages"))
            return
        try:
            nodes = profile.feasible_nodes(pod, self._cluster)
            opinions = await consult(extenders, pod, nodes, self._handle)
            # If no node is left, the extenders also get a say in which pods are preempted.
            if not opinions.kept and any(extender.settings.preempt_verb for extender in extenders):
                rng = profile.tie_break.generator(pod)
                rejection = profile.decide(pod, self._cluster, rng, opinions)
                if found := proposals(pod, rejection, self._cluster, profile, rng):
                    opinions.victims = await review(extenders, pod, found)
        except Exception as error:  # an error of an extender or a plugin concerns this pod alone
            logger.info("failed to schedule pod %s/%s: %s", pod.namespace, pod.name, error)
            self._carry_out(self.core.fail(pod, str(error)))
            return
        if pod.uid in self._queue:  # it may have been deleted or bound while the extenders were asked
            self._schedule(pod, opinions)

    def _schedule(self, pod: PodView, opinions: ExtenderResults | None = None, *, may_pause: bool = False) -> bool:
        """Decide about a pod from the queue, and start the writes that follow. False if the attempt has paused."""
        log = self._score_log(pod) if scores_log.isEnabledFor(logging.DEBUG) else None
        lap = self._metrics.stopwatch(pod.scheduler)

        def decide() -> list[Attempt]:
            return call_working_on("pod", f"{pod.namespace}/{pod.name}", self.core.schedule, pod, opinions, lap, log)

        attempts = self._sliced.run(pod.uid, decide) if may_pause else decide()
        if attempts is None:
            self._effort = EFFORT_MAX
            self._queue.put_back(pod.uid)
            return False
        for attempt in attempts:
            # `run` yields to other tasks after a certain effort. Many nodes, and a search for victims, take as long as
            # several plain decisions.
            self._effort += 1 + len(self._cluster.nodes) // 2500 + attempt.searched // 8
            self._carry_out(attempt)
        return True

    def _carry_out(self, attempt: Attempt) -> None:
        """Start a task that writes the attempt's result, so that the next decision need not wait for the server."""
        pod = attempt.pod
        if attempt.group_result:
            self._start(self._report_group(attempt, *attempt.group_result), pod)
        if attempt.error:
            self._metrics.attempted("error", pod.scheduler, attempt.began_s)
            self._start(self._report(pod, attempt.error, SCHEDULER_ERROR), pod)
            return
        self._metrics.decided(attempt.began_s)
        if attempt.node:
            # A pod that waits may do so for minutes, so it must not hold up the others.
            self._bindings[pod.uid] = self._start(self._bind(attempt), None if attempt.waits else pod)
        else:
            self._metrics.preempted(len(attempt.remedy.victims))
            self._metrics.attempted("unschedulable", pod.scheduler, attempt.began_s)
            self._start(self._reject(attempt), pod)

    def _score_log(self, pod: PodView) -> ScoreLog:
        """Returns a function that logs scores in upstream's format."""
        names, who = self._cluster.nodes.names, f'pod="{pod.namespace}/{pod.name}"'

        def log(plugin: str, scores: Scores) -> None:
            if plugin:
                what = f'Plugin scored node for pod {who} plugin="{plugin}"'
            else:  # the totals of all plugins
                what = f"Calculated node's final score for pod {who}"
            for row in np.flatnonzero(np.isfinite(scores)).tolist():
                scores_log.debug('%s node="%s" score=%d', what, names[row], scores[row])

        return log

    def _start(self, work: Coroutine[Any, Any, None], counts_for: PodView | None) -> asyncio.Task[None]:
        """Run `work` as a task that is cancelled when the scheduler stops.

        With `counts_for`, it is one of the writes in progress; at `WRITES_AT_ONCE` of them, scheduling pauses.
        """
        task = asyncio.create_task(work)
        self._tasks.add(task)
        if counts_for:
            self._writing.add(task, counts_for.namespace)
        task.add_done_callback(self._done)
        return task

    def _done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        self._writing.discard(task)
        self._may_continue.set()

    def _progress(self, pod: PodView, reason: str, message: str) -> None:
        self._reporters[pod.scheduler].progress(pod, reason, message)

    def _cancel_binding(self, uid: str) -> None:
        if task := self._bindings.pop(uid, None):
            task.cancel()

    async def _bind(self, attempt: Attempt) -> None:
        """Bind an assumed pod to its node. If that fails, the pod gives up its place and returns to the queue."""
        pod = attempt.pod
        lap = self._metrics.stopwatch(pod.scheduler)
        binder = Binder(self._handle_for(pod), self._extenders)
        try:
            if attempt.waits:
                await self._announce(pod, attempt.node)
            await binder.carry_out(attempt, lap)
        except NotPermitted as why:
            await self._not_bound(attempt, str(why), UNSCHEDULABLE)
        except NotPrepared as error:
            await self._not_bound(attempt, str(error), SCHEDULER_ERROR)
        except Exception as error:  # a user's plugin may raise any exception
            # The pod keeps its place until it is certain that the server gave it no node.
            if await binder.node_of(pod) == attempt.node:
                self._bound(attempt)
            elif isinstance(error, NotFound | Conflict):  # the pod was deleted or has another node: nothing to report
                self._forget(attempt)
            else:
                await self._not_bound(attempt, f'running Bind plugin "{attempt.binder}": {error}', SCHEDULER_ERROR)
        else:
            self._bound(attempt)
            lap("PostBind")

    def _bound(self, attempt: Attempt) -> None:
        pod = attempt.pod
        self._bindings.pop(pod.uid, None)
        self.core.placements.finish(pod.uid)
        self._reporters[pod.scheduler].scheduled(pod, attempt.node)
        self._metrics.attempted("scheduled", pod.scheduler, attempt.began_s)
        self._metrics.bound(attempt.tries.count_so_far, attempt.tries.waited_s)

    async def _not_bound(self, attempt: Attempt, message: str, reason: str) -> None:
        """Release the pod's node after a failed binding, and report the failure unless the pod is gone already."""
        if self._forget(attempt, message):
            await self._report(attempt.pod, message, reason)

    def _forget(self, attempt: Attempt, message: str = "the binding was not written") -> bool:
        """Undo the attempt's assumption. Returns whether the pod was still assumed."""
        self._bindings.pop(attempt.pod.uid, None)
        assumed = self.core.forget(attempt.pod.uid, message)
        if assumed:
            self._metrics.attempted("error", attempt.pod.scheduler, attempt.began_s)
        return assumed

    async def _announce(self, pod: PodView, node: str) -> None:
        """Write where the pod will run while it waits, for other components such as a cluster autoscaler."""
        try:
            async with self._handle_for(pod).writes:
                await self._reporters[pod.scheduler].nominated(pod, node)
        except (StatusError, Disconnected) as error:
            logger.info("failed to write the nominated node of pod %s/%s: %s", pod.namespace, pod.name, error)

    async def _reject(self, attempt: Attempt) -> None:
        """Report that a pod fits nowhere, and carry out the remedy, which is usually a preemption."""
        pod, remedy = attempt.pod, attempt.remedy
        await self._report(pod, attempt.message, UNSCHEDULABLE)
        try:
            if remedy.action:
                await remedy.action(self._handle_for(pod))
            for other in attempt.displaced:
                await self._reporters[other.scheduler].nominated(other, "")
            await self._reporters[pod.scheduler].preempted(self._take_back(attempt), pod, remedy.node or "")
        except Exception as error:  # the action is a plugin's code
            logger.warning("preemption for pod %s/%s failed: %s", pod.namespace, pod.name, error)
            # A later attempt may have found a node meanwhile. Otherwise the pod is retried after its backoff.
            if pod.uid not in self.core.placements.assumed and not self._cluster.nodes.pod(pod.uid):
                self.core.fail(pod, f"preemption failed: {error}")

    def _take_back(self, attempt: Attempt) -> list[PodView]:
        """Return the victims of a preemption that must be deleted through the API.

        A victim that is only assumed, and whose binding has not been sent, is put back into the queue instead.
        """
        pod = attempt.pod
        deleted = []
        for victim in attempt.remedy.victims:
            assumed = self.core.placements.in_flight.get(victim.uid)
            if assumed and not assumed.binder:
                self._cancel_binding(victim.uid)
                self._forget(assumed, "preempted before it was bound")
                reporter = self._reporters[pod.scheduler]
                reporter.made_way(victim, pod, attempt.remedy.node or "", " (in kube-scheduler memory).")
            elif not victim.deleting:
                deleted.append(victim)
        return deleted

    async def _report_group(self, attempt: Attempt, key: ObjectKey, why: str) -> None:
        """Write an attempt's result into the PodGroup's status. `why` is empty after a success."""
        reason = "Scheduled"
        if attempt.error:
            reason = SCHEDULER_ERROR
        elif why:
            reason = UNSCHEDULABLE
        try:
            async with self._group_status.setdefault(key.namespace, asyncio.Lock()):
                if group := self._cluster.objects(POD_GROUP).get(key):
                    await self._reporters[attempt.pod.scheduler].group_attempted(group, reason, why)
        except (StatusError, Disconnected) as error:
            logger.info("failed to write the status of pod group %s: %s", key, error)

    async def _report(self, pod: PodView, message: str, reason: str) -> None:
        """Write why a pod has no node, into its status and as an event."""
        nomination = self._cluster.nominated.get(pod.uid)
        try:
            async with self._handle_for(pod).writes:
                reporter = self._reporters[pod.scheduler]
                await reporter.failed(pod, message, reason, nomination.node if nomination else "")
        except NotFound:
            logger.debug("pod %s/%s no longer exists", pod.namespace, pod.name)
        except (StatusError, Disconnected) as error:
            logger.info("failed to write the status of pod %s/%s: %s", pod.namespace, pod.name, error)

"""Runs the decisions: watches fill the table and the queue, and results are written to the server."""

import asyncio
import logging
import random
from collections.abc import Coroutine, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from kajitori.api.errors import Conflict, NotFound, StatusError
from kajitori.api.meta import ObjectKey, is_deleting
from kajitori.api.pods import node_name
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family
from kajitori.scheduler.binding import WRITES_AT_ONCE, Binder, Binding, NotPermitted, NotPrepared, reserve
from kajitori.scheduler.decide import Decision, Profile, Told
from kajitori.scheduler.dump import dump
from kajitori.scheduler.extender import Extender, ExtenderSettings, Opinions, consult, review
from kajitori.scheduler.framework import Change, Event, Handle, Remedy, Scores
from kajitori.scheduler.metrics import SchedulerMetrics
from kajitori.scheduler.pod_view import PodView
from kajitori.scheduler.preemption import less_important_on, proposals
from kajitori.scheduler.queue import BACKOFF
from kajitori.scheduler.reporting import SCHEDULER_ERROR, UNSCHEDULABLE, Outcome
from kajitori.scheduler.watches import NAME, ClusterView

logger = logging.getLogger("kajitori.scheduler")
scores_log = logging.getLogger("kajitori.scheduler.scores")
"""At level DEBUG it logs each plugin's score for every feasible node and every pod: much, so it is off by default."""

EFFORT_MAX = 64
"""Decisions without a pause, some 10 ms; one about many nodes, or with a search for victims, counts as several."""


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
    ) -> None:
        self._profiles = dict(profiles or {name: profile or Profile()})
        self._view = ClusterView(cache, clock, backoff, self._profiles, self._drop)
        self._queue = self._view.queue
        self._cluster = self._view.cluster
        self._handle = Handle(self._cluster, client, cache, clock, asyncio.Semaphore(WRITES_AT_ONCE))
        self._extenders = [Extender(settings, clock) for settings in extenders]
        self._binder = Binder(self._handle, self._extenders)
        self._outcomes = {
            each: Outcome(client, clock, recorder if each == name else EventRecorder(client, clock, each), each)
            for each in self._profiles
        }
        self._bindings: dict[str, Binding] = {}
        self._figures = SchedulerMetrics(clock, self._queue, self._cluster, lambda: len(self._bindings))
        self._clock = clock
        self._effort = 0
        """Effort since other tasks on the loop could run."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._slots = asyncio.Semaphore(WRITES_AT_ONCE)
        """Slots for decisions that are being written; the next decision waits for a free one."""

    def figures(self) -> Iterator[Family]:
        """The scheduler's metrics."""
        return self._figures.families()

    def close(self) -> None:
        """Stop following the cache, after `run` has ended. To schedule again on this cache, make a new Scheduler."""
        self._view.close()

    def dump(self) -> Iterator[str]:
        """The scheduler's state as text, with an entry for each node and each waiting pod."""
        return dump(self._view)

    async def run(self) -> None:
        """Schedule pods until cancelled."""
        for informer in self._view.informers:
            await informer.synced()
        try:
            while True:
                await self._slots.acquire()
                pod = await self._queue.get()
                if concerned := [extender for extender in self._extenders if extender.concerns(pod)]:
                    await self._consult(pod, concerned)
                else:
                    self._schedule(pod)
                # The waits above do not yield while there are pods and free slots, and other tasks need this loop too.
                if self._effort >= EFFORT_MAX:
                    self._effort = 0
                    await asyncio.sleep(0)
        finally:
            for task in (*self._tasks, *(binding.task for binding in self._bindings.values())):
                if task is not None:
                    task.cancel()

    async def _consult(self, pod: PodView, extenders: Sequence[Extender]) -> None:
        """Decide with extenders, one pod after the other as upstream does: each takes as long as the extenders take."""
        profile = self._profiles[pod.scheduler]
        try:
            nodes = profile.feasible_nodes(pod, self._cluster)
            opinions = await consult(extenders, pod, nodes, self._handle)
            if not opinions.kept and any(extender.settings.preempt_verb for extender in extenders):
                rng = random.Random(pod.uid)
                refusal = profile.decide(pod, self._cluster, rng, opinions)
                if found := proposals(pod, refusal, self._cluster, profile, rng):
                    opinions.victims = await review(extenders, pod, found)
        except Exception as error:  # an error of an extender or a plugin concerns this pod alone
            logger.info("no decision about pod %s/%s: %s", pod.namespace, pod.name, error)
            self._fail(pod, str(error))
            return
        if pod.uid in self._queue:
            self._schedule(pod, opinions)
        else:
            self._slots.release()

    def _fail(self, pod: PodView, message: str) -> None:
        self._view.pod_left(pod.uid)
        self._queue.failed_for_now(pod)
        self._figures.attempted("error", pod.scheduler, self._clock.monotonic())
        self._start(self._tell(pod, message, SCHEDULER_ERROR))

    def _schedule(self, pod: PodView, opinions: Opinions | None = None) -> None:
        profile, rng, began_s = self._profiles[pod.scheduler], random.Random(pod.uid), self._clock.monotonic()
        remedy, lap, less_important = Remedy(), self._figures.stopwatch(pod.scheduler), 0
        try:
            told = self._tell_scores(pod) if scores_log.isEnabledFor(logging.DEBUG) else None
            decision = profile.decide(pod, self._cluster, rng, opinions, lap, told)
            if decision.node:
                binding = Binding(pod, decision.node, profile, began_s)
                self._cluster.nodes.put_pod(pod, decision.node)
                decision = reserve(binding, self._cluster) or decision
                lap("Reserve")
            else:
                remedy = profile.remedy(pod, decision, self._cluster, rng)
                less_important = less_important_on(decision.preemptible, pod, self._cluster)
                self._effort += less_important // 8
                lap("PostFilter")
                self._figures.preempted(len(remedy.victims))
        except Exception as error:  # a plugin's bug must not keep every other pod waiting
            logger.exception("no decision about pod %s/%s", pod.namespace, pod.name)
            self._fail(pod, f"running scheduler plugins: {error!r}")
            return
        self._figures.decided(began_s)
        self._effort += 1 + len(self._cluster.nodes) // 500
        if decision.node:
            self._take(binding)
        else:
            self._figures.attempted("unschedulable", pod.scheduler, began_s)
            self._cluster.nodes.remove_pod(pod.uid)
            # With no less important pods to evict and no extender's opinion, the result holds for all pods of the
            # group.
            for_all = not less_important and opinions is None and not remedy.node
            self._queue.failed(pod, decision.wakes_on, decision.refused_by, for_all=for_all)
            self._start(self._refuse(pod, decision, remedy, self._nominate(pod, remedy)))

    def _tell_scores(self, pod: PodView) -> Told:
        """Returns a function that logs scores in upstream's words."""
        names, who = self._cluster.nodes.names, f'pod="{pod.namespace}/{pod.name}"'

        def told(plugin: str, scores: Scores) -> None:
            what = f'Plugin scored node for pod {who} plugin="{plugin}"' if plugin else ""
            what = what or f"Calculated node's final score for pod {who}"
            for row in np.flatnonzero(np.isfinite(scores)).tolist():
                scores_log.debug('%s node="%s" score=%d', what, names[row], scores[row])

        return told

    def _take(self, binding: Binding) -> None:
        """Count the pod on its node from now on, while its binding is being written."""
        uid = binding.pod.uid
        self._cluster.nominated.pop(uid, None)
        self._view.assumed.add(uid)
        self._bindings[uid] = binding
        binding.tries = self._queue.attempts(uid)
        binding.task = task = asyncio.ensure_future(self._bind(binding))
        task.add_done_callback(lambda _: self._bindings.pop(uid, None))
        if binding.waits:
            # This may take minutes, so it must not hold up other pods.
            self._slots.release()
        else:
            task.add_done_callback(lambda _: self._slots.release())

    def _nominate(self, pod: PodView, remedy: Remedy) -> list[PodView]:
        """Reserve the room for the pod. Returns the less important pods that had the same room reserved."""
        nominated = self._cluster.nominated
        if not remedy.node:
            if remedy.node is not None:
                self._view.pod_left(pod.uid)
            return []
        others = [n.pod for n in nominated.values() if n.node == remedy.node and n.pod.priority < pod.priority]
        for other in others:
            del nominated[other.uid]
        self._view.promise(pod, remedy.node)
        return others

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: self._slots.release())

    async def _bind(self, binding: Binding) -> None:
        pod, node = binding.pod, binding.node
        try:
            if binding.waits:
                await self._expect(pod, node)
            await self._binder.carry_out(binding, self._figures.stopwatch(pod.scheduler))
        except NotPermitted as why:
            self._forget(binding)
            await self._tell(pod, str(why), UNSCHEDULABLE)
        except NotPrepared as error:
            self._forget(binding)
            await self._tell(pod, str(error), SCHEDULER_ERROR)
        except Exception as error:  # a user's plugin may raise any exception
            await self._not_bound(binding, error)
        else:
            self._scheduled(binding)

    def _scheduled(self, binding: Binding) -> None:
        pod = binding.pod
        self._outcomes[pod.scheduler].scheduled(pod, binding.node)
        self._figures.attempted("scheduled", pod.scheduler, binding.began_s)
        self._figures.bound(*binding.tries)

    async def _expect(self, pod: PodView, node: str) -> None:
        """Write where the pod will be while it waits, for others such as a cluster autoscaler."""
        try:
            async with self._handle.writes:
                await self._outcomes[pod.scheduler].nominated(pod, node)
        except (StatusError, Disconnected) as error:
            logger.info("nominated node of pod %s/%s was not written: %s", pod.namespace, pod.name, error)

    async def _not_bound(self, binding: Binding, error: Exception) -> None:
        """Keep the pod's place until it is certain that the server gave it no node."""
        pod, found = binding.pod, await self._binder.node_of(binding.pod)
        if found == binding.node:
            self._scheduled(binding)
        elif not found:
            self._forget(binding)
            if not isinstance(error, NotFound | Conflict):
                await self._tell(pod, f'running Bind plugin "{binding.binder}": {error}', SCHEDULER_ERROR)

    def _forget(self, binding: Binding) -> None:
        """Undo the assumption that the pod is on the node, and try again if the pod still needs a node."""
        self._release(binding)
        pod = binding.pod
        if pod.uid not in self._view.assumed:
            return
        self._view.assumed.discard(pod.uid)
        self._figures.attempted("error", pod.scheduler, binding.began_s)
        current = self._view.pods.get(ObjectKey(pod.namespace, pod.name))
        if current is None or node_name(current) or is_deleting(current):
            self._queue.remove(pod.uid)
        else:
            self._queue.put(PodView(current))
            self._queue.failed_for_now(pod)
        self._view.pod_left(pod.uid)

    def _drop(self, uid: str) -> None:
        """Cancel the pod's binding and release what was reserved for it."""
        if binding := self._bindings.pop(uid, None):
            self._release(binding)
            if binding.task is not None:
                binding.task.cancel()

    def _release(self, binding: Binding) -> None:
        binding.unreserve(self._cluster)
        if binding.pod.claims:
            self._queue.something_changed(Event(Change.STORAGE, "StorageUpdate"))

    async def _refuse(self, pod: PodView, decision: Decision, remedy: Remedy, displaced: list[PodView]) -> None:
        message = f"{decision.message} {remedy.message}".rstrip()
        await self._tell(pod, message, UNSCHEDULABLE)
        try:
            for other in displaced:
                await self._outcomes[other.scheduler].nominated(other, "")
            await self._outcomes[pod.scheduler].preempted(self._take_back(pod, remedy), pod, remedy.node or "")
        except (StatusError, Disconnected) as error:
            logger.warning("preemption for pod %s/%s failed: %s", pod.namespace, pod.name, error)
            self._view.pod_left(pod.uid)
            self._queue.failed_for_now(pod)

    def _take_back(self, pod: PodView, remedy: Remedy) -> list[PodView]:
        """Return the victims that must be deleted. The others, whose binding is not being written yet, wait again."""
        deleted = []
        for victim in remedy.victims:
            binding = self._bindings.get(victim.uid)
            if binding and not binding.binder:
                self._drop(victim.uid)
                self._forget(binding)
                outcome = self._outcomes[pod.scheduler]
                outcome.made_way(victim, pod, remedy.node or "", " (in kube-scheduler memory).")
            elif not victim.deleting:
                deleted.append(victim)
        return deleted

    async def _tell(self, pod: PodView, message: str, reason: str) -> None:
        nomination = self._cluster.nominated.get(pod.uid)
        try:
            async with self._handle.writes:
                outcome = self._outcomes[pod.scheduler]
                await outcome.failed(pod, message, reason, nomination.node if nomination else "")
        except NotFound:
            logger.debug("pod %s/%s is gone", pod.namespace, pod.name)
        except (StatusError, Disconnected) as error:
            logger.info("status of pod %s/%s was not written: %s", pod.namespace, pod.name, error)


__all__ = ["NAME", "Scheduler"]

"""The single source of truth for the placement of pods: assumed, bound, or nominated for a node."""

from collections.abc import Container, Hashable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from kajitori.api.meta import Object, ObjectKey, is_deleting
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.feasibility.filtering import availability, away, placed
from kajitori.scheduler.feasibility.preemption import is_preempted
from kajitori.scheduler.framework import (
    Decision,
    Permit,
    PluginError,
    PostBind,
    PreBind,
    Remedy,
    Reserve,
    Unschedulable,
    errors_logged,
)
from kajitori.scheduler.model.cluster import Change, Cluster, Event
from kajitori.scheduler.model.nominations import Nomination
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.queueing.queue import FIRST_TRY, SchedulingQueue, Tries
from kajitori.scheduler.results.records import Rejection

_UNDECIDED, _NO_REMEDY = Decision(), Remedy()


@dataclass(slots=True, eq=False)
class Attempt:
    """One attempt to schedule a pod. With a `node`, the pod is assumed there until it is confirmed or forgotten."""

    pod: PodView
    profile: Profile
    began_s: float
    """When the attempt began (monotonic)."""
    tries: Tries = FIRST_TRY
    decision: Decision = _UNDECIDED
    remedy: Remedy = _NO_REMEDY
    """The result of the PostFilter plugins. The caller evicts its victims."""
    displaced: tuple[PodView, ...] = ()
    """Pods of lower priority that lost their nomination to this one."""
    error: str = ""
    """Set if a plugin or an extender failed. The pod is retried after its backoff."""
    waits: bool = False
    """Whether a Permit or PreBind plugin may make the pod wait, so that binding may take minutes."""
    binder: str = ""
    """The plugin that writes the binding, set when it begins. From then on the pod may be bound on the server."""
    searched: int = 0
    """The number of nodes with pods that this one could preempt."""
    group_result: tuple[ObjectKey, str] | None = None
    """On the first attempt of a pod group's cycle: the group, and why it does not start (empty if it does)."""

    @property
    def node(self) -> str:
        return self.decision.node

    @property
    def message(self) -> str:
        """Why the pod has no node, as in its PodScheduled condition."""
        return self.error or f"{self.decision.message} {self.remedy.message}".rstrip()


class Placements:
    """Changes the pods of the node table and the nominations, and requeues the pods that this may help."""

    def __init__(self, cluster: Cluster, queue: SchedulingQueue) -> None:
        self._cluster = cluster
        self._queue = queue
        self.assumed: dict[str, Object] = {}
        """The latest version of each pod that has a node in the table but not yet on the server, by UID."""
        self.in_flight: dict[str, Attempt] = {}
        """The attempts that hold reservations, until their binding ends."""

    def assume(self, attempt: Attempt) -> None:
        """Count the pod on its chosen node, run the Reserve plugins, and note whether its binding may have to wait.

        If a plugin rejects the pod, this is undone, and `attempt.decision` becomes that rejection. Raises PluginError,
        also with everything undone.
        """
        pod, node, profile, cluster = attempt.pod, attempt.node, attempt.profile, self._cluster
        cluster.nodes.put_pod(pod, node)
        self.assumed[pod.uid] = pod.document
        self.in_flight[pod.uid] = attempt
        plugin: Reserve | Permit | PreBind
        try:
            for plugin in profile.of(Reserve):
                plugin.reserve(pod, node, cluster)
            for plugin in profile.of(Permit):
                attempt.waits = attempt.waits or plugin.concerns(pod, node, cluster)
            for plugin in profile.of(PreBind):
                attempt.waits = attempt.waits or plugin.may_wait(pod, node, cluster)
        except Unschedulable as why:
            self.undo(attempt)
            attempt.decision = Decision(
                message=availability(1, {str(why): 1}),
                plugins=frozenset({plugin.name}),
                rejections=(Rejection(plugin.name, 1, {str(why): 1}),),
            )
        except Exception as error:
            self.undo(attempt)
            raise PluginError("Reserve", plugin, error) from error

    def undo(self, attempt: Attempt) -> None:
        """Take back an assumed pod within the same scheduling cycle, without requeueing any unschedulable pod.

        No other decision has seen the pod on its node, so its removal frees nothing for them.
        """
        uid, cluster = attempt.pod.uid, self._cluster
        # Plugins call `cluster.wake` when they release something, so it is turned off for this block.
        wake = cluster.wake
        cluster.wake = lambda _: None
        try:
            self._unreserve(uid)
            self.assumed.pop(uid, None)
            cluster.nodes.remove_pod(uid)
            cluster.pod_released(uid)
        finally:
            cluster.wake = wake

    def finish(self, uid: str) -> None:
        """Complete an attempt whose binding was written: keep its reservations, and run the PostBind plugins."""
        if attempt := self.in_flight.pop(uid, None):
            for plugin in attempt.profile.of(PostBind):
                with errors_logged(plugin, attempt.pod):
                    plugin.post_bind(attempt.pod, attempt.node, self._cluster)
            attempt.pod.state = {}

    def forget(self, uid: str) -> bool:
        """Release the node of a pod whose binding has failed, and retry the pod after its backoff.

        Returns whether the pod was still assumed.
        """
        self._cancel(uid)
        latest = self.assumed.pop(uid, None)
        if latest is None:
            return False
        if is_deleting(latest):
            self._queue.remove(uid)
        else:
            pod = PodView(latest)
            self._queue.put(pod)
            self._queue.failed_with_error(pod)
        self.vacate(uid)
        return True

    def bound(self, uid: str) -> None:
        """Stop treating a pod as pending, assumed or nominated, because the API server shows it on a node."""
        self._queue.remove(uid)
        self.assumed.pop(uid, None)
        self.end_nomination(uid)

    def remove(self, uid: str) -> None:
        """Drop a pod that has finished or was deleted, and release its node and its reservations."""
        self._queue.remove(uid)
        self.assumed.pop(uid, None)
        self._cancel(uid)
        self.vacate(uid)

    def nominate(self, pod: PodView, node: str, victims: Sequence[PodView] = ()) -> None:
        """Nominate the pod for a node, which reserves capacity there while the `victims` are being preempted.

        Without `victims`, those of the pod's earlier nomination for the same node are kept.
        """
        before = self._cluster.nominated.of(pod.uid)
        uids = tuple(each.uid for each in victims)
        if not uids and before and before.node == node:
            uids = before.victims
        self._cluster.nominated[pod.uid] = Nomination(pod, node, uids)
        self._queue.separate_from_group(pod.uid)

    def displace(self, pod: PodView, node: str) -> tuple[PodView, ...]:
        """End the node's nominations of pods with a lower priority than this one, and return those pods."""
        nominated = self._cluster.nominated
        others = tuple(other for other in nominated.on(node) if other.priority < pod.priority)
        for other in others:
            del nominated[other.uid]
        return others

    def end_nomination(self, uid: str) -> None:
        """End the nomination of a pod that has got a node. That frees no capacity, so no other pod is requeued."""
        self._cluster.nominated.take(uid)

    @contextmanager
    def nomination_hidden(self, uid: str) -> Iterator[None]:
        """Within this context the pod's nomination does not count, because the pod itself is on a node."""
        nomination = self._cluster.nominated.take(uid)
        try:
            yield
        finally:
            if nomination:
                self._cluster.nominated[uid] = nomination

    @contextmanager
    def pretending(self, pod: PodView, node: str, victims: Sequence[PodView]) -> Iterator[None]:
        """Within this context, simulate a finished preemption: the pod is on the node, and its victims are gone."""
        with self.nomination_hidden(pod.uid), away(victims, node, self._cluster), placed([pod], node, self._cluster):
            yield

    def vacate(self, uid: str) -> None:
        """Stop counting a pod on the node that it had or was nominated for, and requeue the pods that this may help."""
        nodes = self._cluster.nodes
        placed_pod = nodes.pod(uid)
        nomination = self._cluster.nominated.take(uid)
        if placed_pod:
            pod, node = placed_pod, nodes.node_of_pod(uid)
            nodes.remove_pod(uid)
            self._cluster.pod_released(uid)
        elif nomination:
            pod, node = nomination.pod, nomination.node
        else:
            return
        left_waiting: Container[Hashable] = ()
        if placed_pod and is_preempted(placed_pod):
            # A victim's capacity goes to its preemptor. Pods that wait for their own victims need no new attempt.
            left_waiting = self._cluster.nominated.elsewhere(node)
        self._queue.something_changed(Event(Change.POD_LEFT, "AssignedPodDelete", node, pod), left_waiting)

    def _cancel(self, uid: str) -> None:
        """Undo a pod's reservations. If it has claims, that may free storage, so the pods that wait for it retry."""
        attempt = self._unreserve(uid)
        if attempt and attempt.pod.claims:
            self._queue.something_changed(Event(Change.STORAGE, "StorageUpdate"))

    def _unreserve(self, uid: str) -> Attempt | None:
        """Call `unreserve` of the Reserve plugins in reverse order. Returns the pod's attempt; None if it had none."""
        attempt = self.in_flight.pop(uid, None)
        if attempt:
            for plugin in reversed(attempt.profile.of(Reserve)):
                with errors_logged(plugin, attempt.pod):
                    plugin.unreserve(attempt.pod, attempt.node, self._cluster)
        return attempt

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
        """Count the pod on the chosen node and run the Reserve plugins. If one rejects it, the decision is replaced.

        Raises PluginError, with everything undone.
        """
        pod, node, profile, cluster = attempt.pod, attempt.node, attempt.profile, self._cluster
        cluster.nodes.put_pod(pod, node)
        self.assumed[pod.uid], self.in_flight[pod.uid] = pod.document, attempt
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
        """Take back an assumption that no other decision has seen, and whose end therefore helps no waiting pod."""
        uid, cluster = attempt.pod.uid, self._cluster
        wake, cluster.wake = cluster.wake, lambda _: None
        try:
            self._unreserve(uid)
            self.assumed.pop(uid, None)
            cluster.nodes.remove_pod(uid)
            cluster.pod_released(uid)
        finally:
            cluster.wake = wake

    def finish(self, uid: str) -> None:
        """The binding was written: the reservations are final, and the PostBind plugins run."""
        if attempt := self.in_flight.pop(uid, None):
            for plugin in attempt.profile.of(PostBind):
                with errors_logged(plugin, attempt.pod):
                    plugin.post_bind(attempt.pod, attempt.node, self._cluster)
            attempt.pod.state = {}

    def forget(self, uid: str) -> bool:
        """The binding failed: release the node and retry the pod after its backoff. Returns whether it was assumed."""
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
        """The pod has its node on the server."""
        self._queue.remove(uid)
        self.assumed.pop(uid, None)
        self.end_nomination(uid)

    def remove(self, uid: str) -> None:
        """The pod finished or was deleted."""
        self._queue.remove(uid)
        self.assumed.pop(uid, None)
        self._cancel(uid)
        self.vacate(uid)

    def nominate(self, pod: PodView, node: str, victims: Sequence[PodView] = ()) -> None:
        """Reserve capacity on the node for the pod. Without `victims`, those of its nomination there remain."""
        before = self._cluster.nominated.of(pod.uid)
        uids = tuple(each.uid for each in victims) or (before.victims if before and before.node == node else ())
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
        """The pod got a node, so its nomination frees nothing."""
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
        """Within this context the pod counts on the node instead of its victims."""
        with self.nomination_hidden(pod.uid), away(victims, node, self._cluster), placed([pod], node, self._cluster):
            yield

    def vacate(self, uid: str) -> None:
        """Stop counting a pod on the node that it had or was nominated for."""
        nodes = self._cluster.nodes
        left, nomination = nodes.pod(uid), self._cluster.nominated.take(uid)
        if left:
            nomination = Nomination(left, nodes.node_of_pod(uid))
            nodes.remove_pod(uid)
            self._cluster.pod_released(uid)
        if nomination:
            node = nomination.node
            elsewhere: Container[Hashable] = ()
            if left and is_preempted(left):
                # A victim's capacity goes to its preemptor. Pods that wait for their own victims need no new attempt.
                elsewhere = self._cluster.nominated.elsewhere(node)
            self._queue.something_changed(Event(Change.POD_LEFT, "AssignedPodDelete", node, nomination.pod), elsewhere)

    def _cancel(self, uid: str) -> None:
        attempt = self._unreserve(uid)
        if attempt and attempt.pod.claims:
            self._queue.something_changed(Event(Change.STORAGE, "StorageUpdate"))

    def _unreserve(self, uid: str) -> Attempt | None:
        attempt = self.in_flight.pop(uid, None)
        if attempt:
            for plugin in reversed(attempt.profile.of(Reserve)):
                with errors_logged(plugin, attempt.pod):
                    plugin.unreserve(attempt.pod, attempt.node, self._cluster)
        return attempt

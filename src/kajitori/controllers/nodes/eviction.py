"""Deletes pods from nodes whose NoExecute taints they do not tolerate, at once or when their toleration ends."""

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, ObjectKey, controller_of, is_deleting, key_of, name_of, status_of, uid_of
from kajitori.api.objects.node_fit import taints_of, tolerates
from kajitori.api.objects.pods import node_name
from kajitori.api.times import timestamp
from kajitori.client.interface import WatchEventType
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped
from kajitori.controllers.nodes.lifecycle import BY_NODE, pod_node
from kajitori.kit.backoff import Backoff
from kajitori.kit.cache import BoundedCache


def pod_toleration_s(pod: Object, taints: Sequence[Object]) -> float | None:
    """The seconds that the pod may stay with these taints: 0 if it does not tolerate one of them, None for ever.

    If several tolerations fit a taint, the first one counts.
    """
    timeout: list[float] = []
    for taint in taints:
        fitting = next((t for t in pod["spec"].get("tolerations") or () if tolerates((t,), taint)), None)
        if fitting is None:
            return 0.0
        if (seconds := fitting.get("tolerationSeconds")) is not None:
            timeout.append(max(0.0, seconds))
    return min(timeout, default=None)


REPLACED = Backoff(initial_s=1.0, max_s=300.0)
FORGOTTEN_S = 600.0
OWNERS_MAX = 10_000


def disruption(reason: str, message: str, now_s: float) -> Object:
    """The condition that reports to a Job why its pod was deleted (KEP-3329)."""
    return {
        "type": "DisruptionTarget",
        "status": "True",
        "reason": reason,
        "message": message,
        "lastTransitionTime": timestamp(now_s),
    }


def with_condition(pod: Object, condition: Object) -> Object:
    """The pod's status with the condition, which includes the observed generation of the pod."""
    status = status_of(pod)
    others = [c for c in status.get("conditions") or () if c["type"] != condition["type"]]
    seen = {"observedGeneration": pod["metadata"].get("generation", 0)}
    return {**status, "conditions": [*others, seen | condition]}


class TaintedSince(NamedTuple):
    """The time since which a pod and the taints that will evict it are both known (monotonic)."""

    uid: str
    since_s: float
    came: bool = False
    """Whether the taints were there first: the pod was then bound by its `nodeName`, not by a scheduler."""
    pod_toleration_s: float | None = None
    """How long the pod may stay, once that is settled. Another taint that it bears for a while does not change it."""


class Replacements:
    """Delays the eviction of replacements: an owner that binds pods to a tainted node would create and lose them
    without end.

    The first pods are evicted at once; each later one of the same owner on the same node stays longer.
    """

    def __init__(self) -> None:
        self._lost: BoundedCache[tuple[str, str], tuple[float, int]] = BoundedCache(OWNERS_MAX)
        """Maps a node and an owner's uid to the time of the last eviction and the number of replacements in a row."""

    def pause_s(self, pod: Object, met: TaintedSince) -> float:
        lost_s, row = self._last(pod, met.since_s)
        return REPLACED.delay_s(row + 1) if _replaces(pod, met, lost_s) else 0.0

    def note(self, pod: Object, met: TaintedSince, now_s: float) -> None:
        """Record the eviction of a pod."""
        lost_s, row = self._last(pod, now_s)
        self._lost[_place(pod)] = (now_s, row + _replaces(pod, met, lost_s))

    def _last(self, pod: Object, now_s: float) -> tuple[float, int]:
        lost_s, row = self._lost.get(_place(pod), (math.inf, 0))
        return (lost_s, row) if now_s < lost_s + FORGOTTEN_S else (math.inf, 0)


def _replaces(pod: Object, met: TaintedSince, lost_s: float) -> bool:
    return met.came and controller_of(pod) is not None and lost_s <= met.since_s


def _place(pod: Object) -> tuple[str, str]:
    return node_name(pod), (controller_of(pod) or {}).get("uid", "")


class TaintEvictionController(Controller):
    name = "taint-eviction-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.nodes = context.informer(NODE)
        self.pods = context.informer(POD)
        self.pods.add_index(BY_NODE, pod_node)
        self.events = context.recorder(self.name)
        self._met: dict[ObjectKey, TaintedSince] = {}
        """Pods that will be evicted. Their toleration counts from the meeting, not from the taint's `timeAdded`, so
        that a pod on a node that has long been tainted has its full time too.
        """
        self._replacements = Replacements()
        self._evicting: set[str] = set()
        """The nodes that have a NoExecute taint."""

    def sources(self) -> Iterable[Source]:
        return (
            mapped(
                POD,
                self._tainted,
                changed=lambda new, old: (
                    node_name(new) != node_name(old) or new["spec"].get("tolerations") != old["spec"].get("tolerations")
                ),
            ),
            mapped(NODE, self._on_node, changed=lambda new, old: no_execute(new) != no_execute(old)),
        )

    def attach(self) -> None:
        self.nodes.subscribe(self._note_taints)
        self.pods.subscribe(self._meet)
        super().attach()

    def _note_taints(self, kind: WatchEventType, node: Object, _old: Object | None) -> None:
        if kind is not WatchEventType.DELETED and no_execute(node):
            self._evicting.add(name_of(node))
        else:
            self._evicting.discard(name_of(node))

    def _meet(self, kind: WatchEventType, pod: Object, _old: Object | None) -> None:
        if not self._evicting or kind is not WatchEventType.ADDED:
            return
        node = self.nodes.get(ObjectKey("", node_name(pod)))
        if node is not None and pod_toleration_s(pod, no_execute(node)) is not None:
            self._met[key_of(pod)] = TaintedSince(uid_of(pod), self.clock.monotonic(), came=True)

    def _tainted(self, pod: Object) -> list[ObjectKey]:
        return [key_of(pod)] if node_name(pod) in self._evicting or (self._met and key_of(pod) in self._met) else []

    def _on_node(self, node: Object) -> list[ObjectKey]:
        return [key_of(pod) for pod in self.pods.by_index(BY_NODE, name_of(node))]

    async def reconcile(self, key: ObjectKey) -> float | None:
        pod = self.pods.get(key)
        if pod is None or self._met.get(key, TaintedSince(uid_of(pod), 0.0)).uid != uid_of(pod):
            self._cancel(key)
        node = self.nodes.get(ObjectKey("", node_name(pod))) if pod is not None else None
        if pod is None or node is None or is_deleting(pod):
            return None
        now_s = self.clock.monotonic()
        met = self._met.get(key) or TaintedSince(uid_of(pod), now_s)
        left_s = pod_toleration_s(pod, no_execute(node))
        if not left_s:
            self._cancel(key)
        if left_s is None:
            return None
        if left_s and met.pod_toleration_s is not None:
            left_s = met.pod_toleration_s
        due_s = met.since_s + max(left_s, self._replacements.pause_s(pod, met))
        self._met[key] = met._replace(pod_toleration_s=left_s or None)
        if due_s > now_s:
            return due_s - now_s
        await self._evict(pod)
        self._met.pop(key, None)
        self._replacements.note(pod, met, now_s)
        return None

    def _cancel(self, key: ObjectKey) -> None:
        """Forget a pod, and record an event if its eviction was pending. The pod itself may be gone."""
        met = self._met.pop(key, None)
        if met is not None and met.pod_toleration_s is not None:
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": key.namespace, "name": key.name}}
            self.events.event(pod, "Normal", "TaintManagerEviction", f"Cancelling deletion of Pod {key}")

    async def _evict(self, pod: Object) -> None:
        self.events.event(pod, "Normal", "TaintManagerEviction", f"Marking for deletion Pod {key_of(pod)}")
        condition = disruption(
            "DeletionByTaintManager", "Taint manager: deleting due to NoExecute taint", self.clock.now()
        )
        await self.writes.update_status(POD, pod, with_condition(pod, condition))
        await self.writes.delete(POD, pod)


def no_execute(node: Object) -> list[Object]:
    return [t for t in taints_of(node) if t["effect"] == "NoExecute"]

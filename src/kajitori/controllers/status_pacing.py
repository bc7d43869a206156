"""Spaces the status writes of a ReplicaSet while its pods become ready."""

from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.meta import Object, ObjectKey, condition_of, controller_of
from kajitori.api.objects.pods import is_ready, is_terminal

PAUSE_IN_WRITES, PAUSE_MAX_S = 6, 0.5
"""While pods become ready, status writes are this many times their own latency apart: a busy server gets fewer."""


@dataclass(slots=True)
class _Starting:
    """A set whose pods are not all ready."""

    unready: int
    pause_s: float
    is_queued: bool = False


class StatusPacing:
    """Delays a ReplicaSet's reconciliation while its pods become ready, so that one status write covers several.

    `requeue(key, delay_s)` queues a ReplicaSet after a delay.
    """

    def __init__(self, requeue: Callable[[ObjectKey, float], None]) -> None:
        self._requeue = requeue
        self._starting: dict[ObjectKey, _Starting] = {}

    def cannot_wait(self, pod: Object, old: Object) -> bool:
        """Whether a pod's update must trigger the reconciliation of its ReplicaSet now.

        If the pod has only become ready, and other pods of the set are still unready, this returns False and queues the
        set after a pause.
        """
        if _membership(pod) != _membership(old):
            return True
        # The membership is unchanged, so only the pod's readiness can affect the set's status.
        was_ready = is_ready(old)
        if not is_ready(pod):
            return was_ready
        if was_ready:
            # A new transition time changes when the pod becomes available.
            return condition_of(pod, "Ready") != condition_of(old, "Ready")
        key = ObjectKey(pod["metadata"]["namespace"], (controller_of(pod) or {}).get("name", ""))
        starting = self._starting.get(key)
        # The last pod to become ready is reported at once, so that the end of a rollout is not delayed.
        if starting is None or starting.unready <= 1 or not starting.pause_s:
            return True
        starting.unready -= 1
        if not starting.is_queued:
            starting.is_queued = True
            self._requeue(key, starting.pause_s)
        return False

    def suspend(self, key: ObjectKey) -> None:
        """Stop delaying the set's reconciliations, until `expect` is called for it again."""
        if starting := self._starting.get(key):
            starting.unready = 0

    def expect(self, key: ObjectKey, unready: int) -> None:
        """Record how many pods have yet to become ready. A set with none is forgotten."""
        before = self._starting.pop(key, None)
        if unready:
            self._starting[key] = _Starting(unready, before.pause_s if before else 0.0)

    def observe_write(self, key: ObjectKey, latency_s: float) -> None:
        """Set the set's pause in proportion to the latency of its last status write."""
        if starting := self._starting.get(key):
            starting.pause_s = min(PAUSE_MAX_S, PAUSE_IN_WRITES * latency_s)


def _membership(pod: Object) -> tuple[object, ...]:
    """Return the fields that decide whether a pod counts as a replica of its set."""
    metadata = pod["metadata"]
    return metadata.get("labels"), metadata.get("ownerReferences"), metadata.get("deletionTimestamp"), is_terminal(pod)

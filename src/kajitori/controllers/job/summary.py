"""Keeps a Job's pods sorted by state, so that a reconciliation need not read the pods that have not changed. Pure."""

from collections import Counter

from kajitori.api.meta import Object, name_of
from kajitori.api.objects.pods import is_active, is_ready, is_terminal
from kajitori.controllers.job.pods import index_of, is_tracked, restarts_of


class JobPods:
    """The pods of one Job. The dictionaries are by name."""

    def __init__(self) -> None:
        self.all: dict[str, Object] = {}
        self.active: dict[str, Object] = {}
        self.terminating: dict[str, Object] = {}
        self.unreleased: dict[str, Object] = {}
        """The pods that have ended or are being deleted, and still have the tracking finalizer."""
        self.active_indexes: Counter[int | None] = Counter()
        """How many active pods have each index. No count is 0."""
        self.ready = 0
        """The number of active pods that are ready."""
        self.restarts = 0
        """The restarts of all containers in the pods that have not ended."""

    def put(self, pod: Object, now_s: float) -> None:
        name = name_of(pod)
        self.drop(name, now_s)
        self.all[name] = pod
        self.restarts += restarts_of(pod)
        if is_active(pod):
            self.active[name] = pod
            self.active_indexes[index_of(pod)] += 1
            self.ready += is_ready(pod)
            return
        if not is_terminal(pod):
            self.terminating[name] = pod
        if is_tracked(pod):
            self.unreleased[name] = pod

    def drop(self, name: str, now_s: float) -> None:
        pod = self.all.pop(name, None)
        if pod is None:
            return
        self.restarts -= restarts_of(pod)
        self.terminating.pop(name, None)
        self.unreleased.pop(name, None)
        if self.active.pop(name, None) is not None:
            self.ready -= is_ready(pod)
            index = index_of(pod)
            self.active_indexes[index] -= 1
            if not self.active_indexes[index]:
                del self.active_indexes[index]

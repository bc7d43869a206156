"""Cuts the search for devices into slices, between which the event loop serves others."""

from collections.abc import Callable, Container

from kajitori.scheduler.devices.allocator import Budget, SearchPaused
from kajitori.scheduler.devices.inventory import DeviceInventory
from kajitori.scheduler.model.cluster import Cluster

SLICE_STEPS = 2500
"""About 10 ms. Counting steps instead of time keeps virtual time deterministic."""
SLICE_STEPS_PER_NODE = 10
"""Each slice filters all nodes again, so it must get further in a larger cluster."""


class SlicedAttempts:
    """An attempt is simply repeated: the nodes keep their results, and their unfinished searches."""

    def __init__(self, cluster: Cluster, pending: Container[str]) -> None:
        self._cluster = cluster
        self._pending = pending
        self._paused: dict[str, Budget] = {}
        """By the UID of a pod that is `pending`."""

    def run[T](self, uid: str, attempt: Callable[[], T]) -> T | None:
        """Return the result of a pod's attempt; None if it has paused. It has then changed nothing."""
        inventory: DeviceInventory | None = self._cluster.trackers.get(DeviceInventory)
        if inventory is None:
            return attempt()
        budget = inventory.sliced_budget = self._paused.pop(uid, None) or Budget()
        budget.pauses_at = budget.steps - SLICE_STEPS - SLICE_STEPS_PER_NODE * len(self._cluster.nodes)
        try:
            return attempt()
        except SearchPaused:
            self._paused = {other: each for other, each in self._paused.items() if other in self._pending}
            self._paused[uid] = budget
            return None
        finally:
            inventory.sliced_budget = None
            budget.stop_pausing()

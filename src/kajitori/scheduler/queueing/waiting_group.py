"""Unschedulable pods that the same events help. An event wakes the group, which then releases one pod at a time.

If thousands of pods wait for the capacity that one pod frees, the work is that of the pods that are tried.
"""

import heapq

Order = tuple[float, float, int]
"""A pod's rank, the time since which it has waited (monotonic), and a sequence number; the smaller tuple is first."""


class WaitingGroup:
    def __init__(self) -> None:
        self.members: dict[str, Order] = {}
        self.event = ""
        """The name of the event that woke the group last."""
        self._awake = False
        self._heap: list[tuple[Order, str]] = []
        self._late: list[tuple[Order, str]] = []
        """Pods that joined while the group was awake: the event that woke it is older than their last attempt."""

    def add(self, uid: str, order: Order) -> None:
        self.members[uid] = order
        if len(self._heap) + len(self._late) > 2 * len(self.members) + 64:
            self._heap, self._late = (sorted(set(filter(self._is_current, each))) for each in (self._heap, self._late))
        heapq.heappush(self._late if self._awake else self._heap, (order, uid))

    def wake(self, event: str) -> None:
        self.sleep()
        self._awake, self.event = True, event

    def sleep(self) -> None:
        self._awake = False
        while self._late:
            heapq.heappush(self._heap, self._late.pop())

    def release(self) -> str:
        """The UID of the first pod that the last event may help; empty if there is none."""
        while self._awake and self._heap:
            if self._is_current(entry := heapq.heappop(self._heap)):
                return entry[1]
        self.sleep()
        return ""

    def _is_current(self, entry: tuple[Order, str]) -> bool:
        return self.members.get(entry[1]) == entry[0]

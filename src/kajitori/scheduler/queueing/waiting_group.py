"""Unschedulable pods that the same events help. An event wakes the group, which then releases one pod at a time.

If thousands of pods wait for the capacity that one pod frees, the work is that of the pods that are tried.
"""

import heapq
from typing import NamedTuple

Order = tuple[float, float, int]
"""A pod's rank, the time since which it has waited (monotonic), and a sequence number; the smaller tuple is first."""


class Turn(NamedTuple):
    """A pod's entry in a heap."""

    order: Order
    uid: str


class WaitingGroup:
    """Unschedulable pods that wait for the same events, in the order of the queue.

    To remove a pod, delete it from `members`. Its entry stays in the heaps, and is skipped when it reaches the top.
    """

    def __init__(self) -> None:
        self.members: dict[str, Order] = {}
        self.event = ""
        """The name of the event that woke the group last."""
        self._awake = False
        self._heap: list[Turn] = []
        self._late: list[Turn] = []
        """Pods that joined while the group was awake: the event that woke it is older than their last attempt."""

    def add(self, uid: str, order: Order) -> None:
        """Add a pod, which waits for the next event."""
        self.members[uid] = order
        if len(self._heap) + len(self._late) > 2 * len(self.members) + 64:
            # Without this, pods that come and go would let the heaps grow without bound. A sorted list is a heap.
            self._heap = sorted(set(filter(self._is_current, self._heap)))
            self._late = sorted(set(filter(self._is_current, self._late)))
        heapq.heappush(self._late if self._awake else self._heap, Turn(order, uid))

    def wake(self, event: str) -> None:
        """Let `release` return each of the present members once."""
        self.sleep()  # moves the pods that have joined since the last event into the heap
        self._awake = True
        self.event = event

    def sleep(self) -> None:
        """Let all members wait for the next event."""
        self._awake = False
        while self._late:
            heapq.heappush(self._heap, self._late.pop())

    def release(self) -> str:
        """Return the uid of the next pod to retry since the group was woken; "" if all have been returned."""
        while self._awake and self._heap:
            turn = heapq.heappop(self._heap)
            if self._is_current(turn):
                return turn.uid
        self.sleep()
        return ""

    def _is_current(self, turn: Turn) -> bool:
        """Whether a heap entry is still valid: its pod is a member, and has not been added again with another order."""
        return self.members.get(turn.uid) == turn.order

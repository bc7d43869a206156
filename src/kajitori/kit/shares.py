"""Divides a pool, such as of workers or connections, so that an owner whose work hangs never holds all of it.

An owner is usually a namespace. One alone gets `each` slots, and the pool has `spare` more. Every further owner gets
about four fifths of what the earlier ones have left: 64, 13, 2 and 1 of a pool of 80.
"""

import asyncio
from collections import deque
from collections.abc import Hashable

_HELD_PER_FREE = 4
"""An owner leaves one slot free for so many that it holds."""
_GROUP_HELD_PER_FREE = 16


def spare_for(each: int) -> int:
    """The spare slots that let one owner use `each`. A single slot gets none, because its work must not overlap."""
    return 0 if each == 1 else -(-each // _HELD_PER_FREE)


class Shares:
    """Counts the slots of each owner, and decides who may take another. Without `spare`, anyone may take a free one.

    A `group`, such as a controller, works for many owners. It too leaves some slots free.
    """

    def __init__(self, each: int, spare: int) -> None:
        self._each = each
        self._spare = spare
        self.free = each + spare
        self._of_owners: dict[Hashable, int] = {}
        self._of_groups: dict[Hashable, int] = {}

    def allows(self, owner: Hashable, group: str = "") -> bool:
        if not self._spare:
            return self.free > 0
        held, left = self._of_owners.get(owner, 0), self.free - 1
        if held >= self._each or held > _HELD_PER_FREE * left:
            return False
        return not group or self._of_groups.get(group, 0) <= _GROUP_HELD_PER_FREE * left

    def count(self, change: int, owner: Hashable, group: str = "") -> None:
        """Record that a slot was taken (1) or returned (-1)."""
        self.free -= change
        if held := self._of_owners.pop(owner, 0) + change:
            self._of_owners[owner] = held
        if group and (held := self._of_groups.pop(group, 0) + change):
            self._of_groups[group] = held


class SharedSlots:
    """A semaphore with `Shares`. Waiting owners take turns. The caller limits how long it waits."""

    def __init__(self, each: int, spare: int) -> None:
        self._shares = Shares(each, spare)
        self._waiting: dict[tuple[Hashable, str], deque[asyncio.Future[None]]] = {}
        """By owner and group, in the order of their turns. None of them is allowed a slot at present."""

    def try_acquire(self, owner: Hashable, group: str = "") -> bool:
        """Take a slot if that needs no waiting, and return whether it did."""
        if is_allowed := self._shares.allows(owner, group):
            self._shares.count(1, owner, group)
        return is_allowed

    def count_waiting(self) -> int:
        return sum(map(len, self._waiting.values()))

    async def acquire(self, owner: Hashable, group: str = "") -> None:
        if self.try_acquire(owner, group):
            return
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        turns = self._waiting.setdefault((owner, group), deque())
        turns.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled():  # the slot was assigned at the moment of the cancellation
                self.release(owner, group)
            elif turn in turns:
                turns.remove(turn)
                if not turns:
                    del self._waiting[owner, group]
            raise

    def release(self, owner: Hashable, group: str = "") -> None:
        shares = self._shares
        shares.count(-1, owner, group)
        while self._waiting and shares.free:
            key = next((each for each in self._waiting if shares.allows(*each)), None)
            if key is None:
                return
            turns = self._waiting.pop(key)
            if not (turn := turns.popleft()).cancelled():
                shares.count(1, *key)
                turn.set_result(None)
            if turns:
                self._waiting[key] = turns

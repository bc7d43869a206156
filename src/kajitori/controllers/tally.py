"""Counts many things that are in few different states."""

from collections.abc import Callable, Hashable, KeysView
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field


@dataclass(slots=True)
class _Group[Key: (str, int), State: Hashable]:
    state: State
    keys: set[Key] = field(default_factory=set)


class Tally[Key: (str, int), State: Hashable]:
    """Keys, such as the names of pods, grouped by state. A query tests each state once, however many keys have it."""

    __slots__ = ("_group_of", "_groups")

    def __init__(self) -> None:
        self._groups: dict[State, _Group[Key, State]] = {}
        self._group_of: dict[Key, _Group[Key, State]] = {}

    def __len__(self) -> int:
        return len(self._group_of)

    def put(self, key: Key, state: State) -> None:
        """Add a key, or change its state."""
        self.drop(key)
        group = self._groups.get(state)
        if group is None:
            group = self._groups[state] = _Group(state)
        group.keys.add(key)
        self._group_of[key] = group

    def drop(self, key: Key) -> None:
        """Remove a key, if it is there."""
        group = self._group_of.pop(key, None)
        if group is not None:
            group.keys.remove(key)
            if not group.keys:
                del self._groups[group.state]

    def state_of(self, key: Key) -> State | None:
        """The state of a key; None if it is not there."""
        group = self._group_of.get(key)
        return None if group is None else group.state

    def states(self) -> KeysView[State]:
        """The states that at least one key has."""
        return self._groups.keys()

    def keys_in(self, state: State) -> AbstractSet[Key]:
        """Return the keys that have this state. At least one key must have it."""
        return self._groups[state].keys

    def count(self, test: Callable[[State], object]) -> int:
        """The number of keys whose state passes the test."""
        return sum([len(group.keys) for state, group in self._groups.items() if test(state)])

    def select(self, test: Callable[[State], object]) -> list[Key]:
        """The keys whose state passes the test, sorted."""
        found: list[Key] = []
        for state, group in self._groups.items():
            if test(state):
                found += group.keys
        return sorted(found)

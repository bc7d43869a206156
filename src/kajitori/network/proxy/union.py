"""The rules of all Services as one ruleset, updated incrementally: the cost of a change does not depend on the number
of Services.

If two Services claim the same key of a map, the first by name gets it, as in `ruleset.merge`.
"""

from collections.abc import Hashable, Mapping
from heapq import heappop, heappush
from typing import Any

from kajitori.network.kernel.tables.ruleset import Names, Ruleset

_NOTHING = Ruleset()


class _Claims[Value]:
    """A map in which several owners can set the same key. `effective` has the value of the lowest-sorting owner."""

    def __init__(self) -> None:
        self.effective: dict[str, Value] = {}
        self._owners: dict[str, Any] = {}
        self._others: dict[str, _Queue[Value]] = {}
        """For each key, the claims of the other owners, which take effect when the current one is withdrawn."""

    def add(self, owner: Any, key: str, value: Value) -> None:
        """Record an owner's value for a key. Of several owners, the one that sorts first counts; the others wait."""
        first = self._owners.get(key)
        if first is None or first == owner:
            self._owners[key], self.effective[key] = owner, value
            return
        others = self._others.setdefault(key, _Queue())
        if owner < first:
            others.add(first, self.effective[key])
            self._owners[key], self.effective[key] = owner, value
        else:
            others.add(owner, value)

    def remove(self, owner: Any, key: str) -> None:
        """Withdraw an owner's value for a key. If it was the effective one, the next owner's value takes its place."""
        others = self._others.get(key)  # the waiting claims, if the key has any
        if self._owners[key] != owner:  # this claim was only waiting
            assert others is not None
            others.claims.pop(owner)
        elif others:
            self._owners[key], self.effective[key] = others.take_first()
        else:
            del self._owners[key], self.effective[key]
        if others is not None and not others:
            del self._others[key]


class _Queue[Value]:
    """The waiting claims for one key, from which that of the lowest-sorting owner can be taken.

    It uses a heap, because all Services may claim the same key, and a scan would then be slow.
    """

    def __init__(self) -> None:
        self.claims: dict[Any, Value] = {}
        self._order: list[Any] = []
        """A heap of owners. It may still contain owners that have withdrawn; `take_first` skips them."""

    def __bool__(self) -> bool:
        return bool(self.claims)

    def add(self, owner: Any, value: Value) -> None:
        self.claims[owner] = value
        heappush(self._order, owner)
        if len(self._order) > 2 * len(self.claims) + 8:
            # Without this, an owner that claims and withdraws again and again would let the heap grow without bound.
            self._order = sorted(self.claims)

    def take_first(self) -> tuple[Any, Value]:
        """Remove the first owner's claim, and return the owner with the value."""
        owner = heappop(self._order)
        while owner not in self.claims:
            owner = heappop(self._order)
        return owner, self.claims.pop(owner)


class Union:
    """Merges the rulesets of many owners. Owners must be hashable and orderable."""

    def __init__(self) -> None:
        self._parts: dict[Hashable, Ruleset] = {}
        self._chains: _Claims[tuple[str, ...]] = _Claims()
        self._maps: dict[str, _Claims[str]] = {}
        self._elements: dict[str, _Claims[None]] = {}
        self._sets: _Claims[str] = _Claims()
        self.touched = Names()
        """The names that may have changed since `settle`."""

    def has(self, owner: Hashable) -> bool:
        return owner in self._parts

    def put(self, owner: Hashable, rules: Ruleset | None) -> None:
        """Replace the owner's rules; None removes them."""
        if self._parts.get(owner) == rules:
            return
        before, after = self._parts.pop(owner, _NOTHING), rules or _NOTHING
        # Only the difference is handled: one endpoint of a large Service changes a few of its thousands of elements.
        removed, added = _without(before, after), _without(after, before)
        self._remove(owner, removed)
        self._add(owner, added)
        self.touched.add(removed)
        self.touched.add(added)
        if rules is not None:
            self._parts[owner] = rules

    def settle(self) -> None:
        """Forget the touched names, because the kernel has the current rules."""
        self.touched = Names()

    @property
    def rules(self) -> Ruleset:
        """The merged ruleset. It is a view that also reflects later changes, not a copy."""
        return Ruleset(
            self._chains.effective,
            {name: claims.effective for name, claims in self._maps.items()},
            {name: claims.effective.keys() for name, claims in self._elements.items()},
            self._sets.effective,
        )

    def _add(self, owner: Hashable, rules: Ruleset) -> None:
        for name, lines in rules.chains.items():
            self._chains.add(owner, name, lines)
        for name, entries in rules.maps.items():
            verdicts = self._maps.setdefault(name, _Claims())
            for key, verdict in entries.items():
                verdicts.add(owner, key, verdict)
        for name, members in rules.elements.items():
            shared = self._elements.setdefault(name, _Claims())
            for member in members:
                shared.add(owner, member, None)
        for name, declaration in rules.sets.items():
            self._sets.add(owner, name, declaration)

    def _remove(self, owner: Hashable, rules: Ruleset) -> None:
        for name in rules.chains:
            self._chains.remove(owner, name)
        for name, entries in rules.maps.items():
            for key in entries:
                self._maps[name].remove(owner, key)
        for name, members in rules.elements.items():
            for member in members:
                self._elements[name].remove(owner, member)
        for name in rules.sets:
            self._sets.remove(owner, name)


def _without(rules: Ruleset, other: Ruleset) -> Ruleset:
    """The parts of `rules` that `other` lacks, or has with another content."""
    if other is _NOTHING or rules is _NOTHING:
        return rules
    return Ruleset(
        _differing(rules.chains, other.chains),
        {name: _differing(entries, other.maps.get(name, {})) for name, entries in rules.maps.items()},
        {name: members - other.elements.get(name, frozenset()) for name, members in rules.elements.items()},
        _differing(rules.sets, other.sets),
    )


def _differing[Value](entries: Mapping[str, Value], others: Mapping[str, Value]) -> dict[str, Value]:
    return {key: value for key, value in entries.items() if others.get(key) != value}

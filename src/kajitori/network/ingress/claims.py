"""An index from keys to the owners that need them."""

from collections.abc import Hashable, Iterable


class Claims[K: Hashable, Owner: Hashable]:
    """A key exists as long as it has an owner."""

    def __init__(self) -> None:
        self.owners: dict[K, set[Owner]] = {}
        self._keys: frozenset[K] | None = None

    @property
    def keys(self) -> frozenset[K]:
        if self._keys is None:
            self._keys = frozenset(self.owners)
        return self._keys

    def replace(self, owner: Owner, before: Iterable[K], after: Iterable[K]) -> list[K]:
        """Returns the keys that have lost their last owner."""
        kept, lost = set(after), []
        for key in kept:
            if key not in self.owners:
                self._keys = None
            self.owners.setdefault(key, set()).add(owner)
        for key in set(before) - kept:
            self.owners[key].remove(owner)
            if not self.owners[key]:
                del self.owners[key]
                lost.append(key)
                self._keys = None
        return lost

    def of(self, keys: Iterable[K]) -> set[Owner]:
        return {owner for key in keys for owner in self.owners.get(key, ())}

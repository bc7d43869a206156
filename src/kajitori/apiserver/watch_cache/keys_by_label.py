"""Indexes a kind's keys by label, so that a list by label need not examine every object."""

from collections.abc import Mapping

from kajitori.api.selectors import LabelSelector
from kajitori.api.selectors.requirements import IN

LABELS_MAX = 64
"""An object with more is a candidate for every selector: indexing it would take far more memory than storing it."""


class KeysByLabel:
    def __init__(self) -> None:
        self._keys: dict[tuple[str, str], set[str]] = {}
        self._unindexed: set[str] = set()

    def add(self, key: str, labels: Mapping[str, str]) -> None:
        if len(labels) > LABELS_MAX:
            self._unindexed.add(key)
            return
        for label in labels.items():
            self._keys.setdefault(label, set()).add(key)

    def remove(self, key: str, labels: Mapping[str, str]) -> None:
        """Removes a key that was added with these labels."""
        if len(labels) > LABELS_MAX:
            self._unindexed.remove(key)
            return
        for label in labels.items():
            self._keys[label].remove(key)
            if not self._keys[label]:
                del self._keys[label]

    def candidates(self, selector: LabelSelector, count_max: int) -> set[str] | None:
        """The keys with the rarest label that the selector requires; None if it requires none, or they are too many."""
        choices = (
            [self._unindexed, *(self._keys.get((each.key, value), ()) for value in each.values)]
            for each in selector.requirements
            if each.operator == IN
        )
        rarest = min(choices, key=lambda groups: sum(map(len, groups)), default=None)
        return None if rarest is None or sum(map(len, rarest)) > count_max else set[str]().union(*rarest)

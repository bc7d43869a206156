"""Counts of pods on nodes by their labels. The pods of one controller have equal labels: a new term is matched against
one of them for all, and only against sets with a label that the term requires.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from kajitori.kit.cache import BoundedCache
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.terms import Anchor, Term, anchor_choices

_LabelSet = tuple[object, ...]
"""Namespace, whether the pods are being deleted, and labels with their values."""
LABELS_MAX = 64
"""Labels that have an index of label sets; the oldest index is dropped, and built again if asked for again."""


@dataclass(slots=True)
class _Alike:
    """One of the pods with equal labels, and their number by row."""

    one: PodView
    rows: dict[int, int] = field(default_factory=dict)


class LabelSets:
    def __init__(self) -> None:
        self._sets: dict[_LabelSet, _Alike] = {}
        self._by_label: BoundedCache[str, dict[Anchor, dict[_LabelSet, None]]] = BoundedCache(LABELS_MAX)

    def count(self, row: int, pod: PodView, sign: int) -> None:
        """Count a pod that came to a row (+1) or left it (-1)."""
        labels = pod.namespace, pod.deleting, pod.labels_key
        alike = self._sets.get(labels)
        if alike is None:
            alike = self._sets[labels] = _Alike(pod)
            for label, found in self._by_label.items():
                if label in pod.labels:
                    found.setdefault((pod.namespace, label, pod.labels[label]), {})[labels] = None
        alike.rows[row] = alike.rows.get(row, 0) + sign
        if not alike.rows[row]:
            del alike.rows[row]
            if not alike.rows:
                self._forget(labels, pod)

    def _forget(self, labels: _LabelSet, pod: PodView) -> None:
        del self._sets[labels]
        for label, found in self._by_label.items():
            if label in pod.labels:
                anchor = (pod.namespace, label, pod.labels[label])
                del found[anchor][labels]
                if not found[anchor]:
                    del found[anchor]

    def selected(self, term: Term, namespaces: Mapping[str, Mapping[str, str]]) -> Iterator[Mapping[int, int]]:
        """Numbers of the pods that the term selects, by row, in several parts."""
        for labels in self._candidates(term):
            alike = self._sets[labels]
            if term.matches(alike.one, namespaces):
                yield alike.rows

    def _candidates(self, term: Term) -> list[_LabelSet]:
        """Those with the rarest label that the term requires."""
        choices = anchor_choices(term)
        if any(namespace == "" for namespace, _, _ in choices[0]):
            return list(self._sets)
        found = [[self._having(anchor[1]).get(anchor, {}) for anchor in anchors] for anchors in choices]
        return [labels for some in min(found, key=lambda parts: sum(map(len, parts))) for labels in some]

    def _having(self, label: str) -> dict[Anchor, dict[_LabelSet, None]]:
        found = self._by_label.get(label)
        if found is None:
            found = self._by_label[label] = {}
            for labels, alike in self._sets.items():
                if label in alike.one.labels:
                    anchor = (alike.one.namespace, label, alike.one.labels[label])
                    found.setdefault(anchor, {})[labels] = None
        return found

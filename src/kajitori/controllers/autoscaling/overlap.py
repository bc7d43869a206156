"""Finds autoscalers whose targets share a pod: they would pull one workload in two directions."""

from collections.abc import Iterable

from kajitori.api.meta import Object, ObjectKey, labels_of
from kajitori.api.selectors import LabelSelector
from kajitori.api.selectors.indexes import SelectorIndex


class Overlap:
    """The selector of each autoscaler's target."""

    def __init__(self) -> None:
        self._selectors = SelectorIndex[ObjectKey]()

    def put(self, key: ObjectKey, selector: LabelSelector) -> None:
        self._selectors.put(key, key.namespace, selector)

    def drop(self, key: ObjectKey) -> None:
        self._selectors.drop(key)

    def of(self, namespace: str, pods: Iterable[Object]) -> list[ObjectKey]:
        """All autoscalers that select one of these pods."""
        return sorted({key for pod in pods for key in self._selectors.selecting(namespace, labels_of(pod))})

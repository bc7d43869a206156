"""The events that wait to be written, in a separate order for each namespace."""

from collections import OrderedDict
from collections.abc import Container

from kajitori.client.event_series import Occurrence, Series


class EventQueue:
    """Each series waits once, however often it repeats: one write covers all its occurrences until then."""

    def __init__(self) -> None:
        self._of_namespaces: OrderedDict[str, OrderedDict[Series, Occurrence]] = OrderedDict()
        """In the order of their turns."""
        self._length = 0

    def __len__(self) -> int:
        return self._length

    def put(self, series: Series, event: Occurrence) -> None:
        waiting = self._of_namespaces.setdefault(series.namespace, OrderedDict())
        if series not in waiting:
            waiting[series] = event
            self._length += 1

    def take(self, count: int, skipped: Container[str]) -> list[tuple[Series, Occurrence]]:
        """Remove and return up to `count` events. The namespaces take turns, except those in `skipped`."""
        taken: list[tuple[Series, Occurrence]] = []
        while len(taken) < count:
            namespace = next((each for each in self._of_namespaces if each not in skipped), None)
            if namespace is None:
                break
            self._of_namespaces.move_to_end(namespace)
            taken += self._remove_oldest(namespace, count - len(taken))
        return taken

    def drop_one(self) -> None:
        """Drop the oldest event of the namespace that has the most."""
        self._remove_oldest(max(self._of_namespaces, key=lambda each: len(self._of_namespaces[each])), 1)

    def _remove_oldest(self, namespace: str, count: int) -> list[tuple[Series, Occurrence]]:
        waiting = self._of_namespaces[namespace]
        removed = [waiting.popitem(last=False) for _ in range(min(count, len(waiting)))]
        self._length -= len(removed)
        if not waiting:
            del self._of_namespaces[namespace]
        return removed

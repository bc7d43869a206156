"""The objects of a kind at a recent revision: the present ones, with the later changes undone."""

from collections.abc import Iterator
from heapq import merge

from kajitori.api.selectors import EVERYTHING, LabelSelector
from kajitori.apiserver.watch_cache.entry import Entry
from kajitori.apiserver.watch_cache.kind_cache import KindCache


def key_of(entry: Entry) -> str:
    return f"{entry.namespace}/{entry.name}" if entry.namespace else entry.name


class Snapshot:
    """Iterates over a kind's entries as they were at `revision`, from the key `start` on.

    An empty `namespace` means all namespaces. A snapshot is valid only until the cache changes; after that, make a new
    one for the same revision. Raises TooOld.
    """

    def __init__(
        self, kind: KindCache, revision: int, namespace: str, start: str, labels: LabelSelector = EVERYTHING
    ) -> None:
        """The iteration may skip entries that do not match `labels`."""
        self._kind, self._namespace, self._start, self._labels = kind, namespace, start, labels
        self._before: dict[str, Entry | None] = {}
        """The keys that have changed since, and their entries at the revision."""
        for event in kind.since(revision):
            entry = event.entry or event.previous
            assert entry is not None, "an event has one of the two"
            if namespace in ("", entry.namespace) and (key := key_of(entry)) >= start:
                self._before.setdefault(key, event.previous)  # the first change has the state at the revision

    def __iter__(self) -> Iterator[Entry]:
        present = self._kind.range(self._namespace, self._start, self._labels)
        if not self._before:
            return present
        unchanged = (entry for entry in present if key_of(entry) not in self._before)
        earlier = (entry for key in sorted(self._before) if (entry := self._before[key]) is not None)
        return merge(unchanged, earlier, key=key_of)

    def count(self) -> int:
        """The number of entries at the revision."""
        existed_then = sum(entry is not None for entry in self._before.values())
        exist_now = sum(self._kind.get(key) is not None for key in self._before)
        return self._kind.count(self._namespace, self._start) - exist_now + existed_then

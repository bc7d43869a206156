"""The waiting jobs in the order of their ranks, indexed so that a long queue is not scanned at every event."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from kajitori.lab.jobs import Job
from kajitori.lab.queues.capacity import Shape

K = TypeVar("K")
Entry = tuple[Any, int, Job, Shape]
"""The rank, a unique number that keeps equal ranks in the order of their arrival, the job and its shape."""


class Waiting:
    def __init__(self) -> None:
        self.entries: dict[Job, Entry] = {}
        self.ordered: list[Entry] = []
        self._by_tenant: dict[str, list[Entry]] = {}
        self.firsts: list[Job] = []
        """The first job of each tenant, in their order."""
        self.by_shape: dict[Shape, list[Entry]] = {}
        self._heads: list[Entry] = []
        """The first job of each shape, in their order."""
        self._added = 0

    def add(self, job: Job, shape: Shape, rank: Any) -> None:
        self._added += 1
        self.entries[job] = entry = rank, self._added, job, shape
        insort(self.ordered, entry)
        insort(own := self._by_tenant.setdefault(job.tenant, []), entry)
        if own[0] is entry:
            if len(own) > 1:
                self.firsts.remove(own[1][2])
            insort(self.firsts, job, key=self.entries.__getitem__)
        insort(alike := self.by_shape.setdefault(shape, []), entry)
        if alike[0] is entry:
            if len(alike) > 1:
                del self._heads[bisect_left(self._heads, alike[1])]
            insort(self._heads, entry)

    def discard(self, job: Job) -> None:
        if entry := self.entries.pop(job, None):
            del self.ordered[bisect_left(self.ordered, entry)]
            if (own := self._by_tenant[job.tenant])[0] is entry:
                self.firsts.remove(job)
                if len(own) > 1:
                    insort(self.firsts, own[1][2], key=self.entries.__getitem__)
            _remove(self._by_tenant, job.tenant, entry)
            if (alike := self.by_shape[entry[3]])[0] is entry:
                del self._heads[bisect_left(self._heads, entry)]
                if len(alike) > 1:
                    insort(self._heads, alike[1])
            _remove(self.by_shape, entry[3], entry)

    def admitted(self, admits: Callable[[Shape], bool], cpu_milli: int) -> Iterator[Entry]:
        """The jobs of at most this CPU in their order, without those whose shape has been rejected once.

        Jobs may leave meanwhile.
        """
        most = max(cpu_milli, 0)
        entries = [entry for entry in self._heads if entry[3].size.cpu_milli <= most]
        for entry in entries:  # the list grows behind this entry
            if admits(shape := entry[3]):
                if self.entries.get(entry[2]) is entry:
                    yield entry
                alike = self.by_shape.get(shape, [])
                if (following := bisect_right(alike, entry)) < len(alike):
                    insort(entries, alike[following])


def _remove(index: dict[K, list[Entry]], key: K, entry: Entry) -> None:
    entries = index[key]
    del entries[bisect_left(entries, entry)]
    if not entries:
        del index[key]

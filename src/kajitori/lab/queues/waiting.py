"""The waiting jobs in the order of their ranks, indexed so that a long queue is not scanned at every event."""

import heapq
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import Any, TypeVar

from kajitori.lab.jobs import Job
from kajitori.lab.queues.capacity import Shape

K = TypeVar("K")
Entry = tuple[Any, int, Job, Shape]
"""The rank, a unique number that keeps equal ranks in the order of their arrival, the job and its shape."""
_CPU = attrgetter("size.cpu_milli")


class Waiting:
    def __init__(self) -> None:
        self.entries: dict[Job, Entry] = {}
        self.ordered: list[Entry] = []
        self._by_tenant: dict[str, list[Entry]] = {}
        self.firsts: list[Job] = []
        """The first job of each tenant, in their order."""
        self.by_shape: dict[Shape, list[Entry]] = {}
        self._shapes: list[Shape] = []
        """The keys of `by_shape`, by their CPU."""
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
        if shape not in self.by_shape:
            insort(self._shapes, shape, key=_CPU)
        insort(self.by_shape.setdefault(shape, []), entry)

    def discard(self, job: Job) -> None:
        if entry := self.entries.pop(job, None):
            del self.ordered[bisect_left(self.ordered, entry)]
            if (own := self._by_tenant[job.tenant])[0] is entry:
                self.firsts.remove(job)
                if len(own) > 1:
                    insort(self.firsts, own[1][2], key=self.entries.__getitem__)
            _remove(self._by_tenant, job.tenant, entry)
            _remove(self.by_shape, entry[3], entry)
            if entry[3] not in self.by_shape:
                self._shapes.remove(entry[3])

    def admitted(self, admits: Callable[[Shape], bool], cpu_milli: int) -> Iterator[Entry]:
        """The jobs of at most this CPU in their order, without those whose shape has been rejected once.

        Jobs may leave meanwhile.
        """
        small = self._shapes[: bisect_right(self._shapes, max(cpu_milli, 0), key=_CPU)]
        heap = [self.by_shape[shape][0] for shape in small if admits(shape)]
        heapq.heapify(heap)
        while heap:
            _, _, job, shape = entry = heapq.heappop(heap)
            if not admits(shape):
                continue
            if self.entries.get(job) is entry:
                yield entry
            alike = self.by_shape.get(shape, [])
            if (following := bisect_right(alike, entry)) < len(alike):
                heapq.heappush(heap, alike[following])


def _remove(index: dict[K, list[Entry]], key: K, entry: Entry) -> None:
    entries = index[key]
    del entries[bisect_left(entries, entry)]
    if not entries:
        del index[key]

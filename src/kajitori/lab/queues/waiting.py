"""The waiting jobs in the order of their ranks, indexed so that a long queue is not scanned at every event."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from heapq import heappop, heappush
from typing import Any, Final

from kajitori.lab.jobs import Job
from kajitori.lab.queues.capacity import Shape

Entry = tuple[Any, int, Job, Shape, int]
"""The rank, a unique number that keeps equal ranks in the order of their arrival, the job, its shape and its CPU."""
# Indexes into an Entry. It is a plain tuple, because a named one is slower to create.
RANK: Final = 0
JOB: Final = 2
SHAPE: Final = 3
CPU_MILLI: Final = 4


class _Groups[K]:
    """The entries of each group, and the first of every group, all in their order."""

    def __init__(self) -> None:
        self.of: dict[K, list[Entry]] = {}
        self.firsts: list[Entry] = []

    def add(self, key: K, entry: Entry) -> None:
        group = self.of.setdefault(key, [])
        insort(group, entry)
        if group[0] is entry:
            if len(group) > 1:
                former_first = group[1]
                del self.firsts[bisect_left(self.firsts, former_first)]
            insort(self.firsts, entry)

    def remove(self, key: K, entry: Entry) -> None:
        group = self.of[key]
        if group[0] is not entry:
            del group[bisect_left(group, entry)]
            return
        del group[0]
        del self.firsts[bisect_left(self.firsts, entry)]
        if group:
            insort(self.firsts, group[0])
        else:
            del self.of[key]


class Waiting:
    def __init__(self) -> None:
        self.entries: dict[Job, Entry] = {}
        self.ordered: list[Entry] = []
        self.by_shape: _Groups[Shape] = _Groups()
        self._by_tenant: _Groups[str] | None = None
        """None until a policy asks for it."""
        self._added = 0

    def add(self, job: Job, shape: Shape, rank: Any) -> None:
        self._added += 1
        entry = (rank, self._added, job, shape, shape.size.cpu_milli)
        self.entries[job] = entry
        insort(self.ordered, entry)
        self.by_shape.add(shape, entry)
        if self._by_tenant:
            self._by_tenant.add(job.tenant, entry)

    def discard(self, job: Job) -> None:
        if entry := self.entries.pop(job, None):
            del self.ordered[bisect_left(self.ordered, entry)]
            self.by_shape.remove(entry[SHAPE], entry)
            if self._by_tenant:
                self._by_tenant.remove(job.tenant, entry)

    def first_of_tenants(self) -> list[Job]:
        if not self._by_tenant:
            self._by_tenant = _Groups()
            for job, entry in self.entries.items():
                self._by_tenant.add(job.tenant, entry)
        return [entry[JOB] for entry in self._by_tenant.firsts]

    def admitted(self, admits: Callable[[Shape], bool], cpu_milli: int) -> Iterator[Entry]:
        """Yield the entries of at most this CPU in their order. Once `admits` rejects a shape, its jobs are skipped.

        Jobs may leave meanwhile.
        """
        cpu_limit = max(cpu_milli, 0)
        # A heap that merges the shapes' sorted lists. It has the next entry of each shape that is still admitted.
        to_visit = [entry for entry in self.by_shape.firsts if entry[CPU_MILLI] <= cpu_limit]
        while to_visit:
            entry = heappop(to_visit)
            if not admits(entry[SHAPE]):
                continue
            is_still_waiting = self.entries.get(entry[JOB]) is entry
            if is_still_waiting:
                yield entry
            if following := self._find_next_of_shape(entry):
                heappush(to_visit, following)

    def _find_next_of_shape(self, entry: Entry) -> Entry | None:
        """The first waiting entry of the same shape after this one, which itself may have left."""
        same_shape = self.by_shape.of.get(entry[SHAPE], [])
        is_first = same_shape and same_shape[0] is entry
        index = 1 if is_first else bisect_right(same_shape, entry)
        return same_shape[index] if index < len(same_shape) else None

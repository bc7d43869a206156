"""The waiting jobs in the order of their ranks, indexed so that a long queue is not scanned at every event."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from typing import Any, Generic, TypeVar

from kajitori.lab.jobs import Job
from kajitori.lab.queues.capacity import Shape

K = TypeVar("K")
Entry = tuple[Any, int, Job, Shape, int]
"""The rank, a unique number that keeps equal ranks in the order of their arrival, the job, its shape and its CPU."""


class _Groups(Generic[K]):
    """The entries of each group, and the first of every group, all in their order."""

    def __init__(self) -> None:
        self.of: dict[K, list[Entry]] = {}
        self.firsts: list[Entry] = []

    def add(self, key: K, entry: Entry) -> None:
        insort(group := self.of.setdefault(key, []), entry)
        if group[0] is entry:
            if len(group) > 1:
                del self.firsts[bisect_left(self.firsts, group[1])]
            insort(self.firsts, entry)

    def remove(self, key: K, entry: Entry) -> None:
        if (group := self.of[key])[0] is not entry:
            del group[bisect_left(group, entry)]
            return
        del group[0], self.firsts[bisect_left(self.firsts, entry)]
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
        self.entries[job] = entry = rank, self._added, job, shape, shape.size.cpu_milli
        insort(self.ordered, entry)
        self.by_shape.add(shape, entry)
        if self._by_tenant:
            self._by_tenant.add(job.tenant, entry)

    def discard(self, job: Job) -> None:
        if entry := self.entries.pop(job, None):
            del self.ordered[bisect_left(self.ordered, entry)]
            self.by_shape.remove(entry[3], entry)
            if self._by_tenant:
                self._by_tenant.remove(job.tenant, entry)

    def first_of_tenants(self) -> list[Job]:
        if not self._by_tenant:
            self._by_tenant = _Groups()
            for job, entry in self.entries.items():
                self._by_tenant.add(job.tenant, entry)
        return [entry[2] for entry in self._by_tenant.firsts]

    def admitted(self, admits: Callable[[Shape], bool], cpu_milli: int) -> Iterator[Entry]:
        """The jobs of at most this CPU in their order, without those whose shape has been rejected once.

        Jobs may leave meanwhile.
        """
        most = max(cpu_milli, 0)
        entries = [entry for entry in self.by_shape.firsts if entry[4] <= most]
        for entry in entries:  # the list grows behind this entry
            if admits(shape := entry[3]):
                if self.entries.get(entry[2]) is entry:
                    yield entry
                alike = self.by_shape.of.get(shape, [])
                following = 1 if alike and alike[0] is entry else bisect_right(alike, entry)
                if following < len(alike):
                    insort(entries, alike[following])

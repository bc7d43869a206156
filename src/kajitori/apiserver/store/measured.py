"""Measures the calls to a store of any kind: etcd_request_duration_seconds and related metrics."""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from kajitori.apiserver.store.documents import ROOT
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Distribution, Family, Labels, Sample
from kajitori.storage.interface import LATEST, Change, Conflict, Delete, Key, Page, Record, Revision, Storage

BUCKETS_S = (0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60)


class _Metrics:
    """The measurements of one operation on one kind."""

    __slots__ = ("buckets", "errors", "records", "sum_s")

    def __init__(self) -> None:
        self.buckets = [0] * (len(BUCKETS_S) + 1)
        self.sum_s = 0.0
        self.errors = 0
        self.records = 0
        """Records that lists returned."""


class MeasuredStorage:
    """Passes every call on to the store, and measures reads, lists and writes."""

    def __init__(self, storage: Storage, clock: Clock) -> None:
        self._storage = storage
        self._now_s = clock.monotonic
        self._metrics: dict[tuple[str, str], _Metrics] = {}
        self.known_revision = storage.known_revision  # called for every read, so without a detour

    def __getattr__(self, name: str) -> Any:
        return getattr(self._storage, name)

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        began_s, failed = self._now_s(), True
        try:
            revision = await self._storage.commit(change, expect)
            failed = False
            return revision
        except Conflict:
            failed = False
            raise
        finally:
            operation = "delete" if isinstance(change, Delete) else "update" if expect else "create"
            self._note(operation, change.key, began_s, failed)

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        began_s, failed = self._now_s(), True
        try:
            record = await self._storage.read(key, at)
            failed = False
            return record
        finally:
            self._note("get", key, began_s, failed)

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        began_s, failed, records = self._now_s(), True, 0
        try:
            page = await self._storage.scan(prefix, start, limit, at)
            failed = False
            records = len(page.records)
            return page
        finally:
            self._note("list", prefix, began_s, failed, records)

    def _note(self, operation: str, key: Key, began_s: float, failed: bool, records: int = 0) -> None:
        duration_s = self._now_s() - began_s
        prefix = key[: key.find("/", key.find("/", 10) + 1) + 1]
        metrics = self._metrics.get((operation, prefix))
        if metrics is None:
            metrics = self._metrics[operation, prefix] = _Metrics()
        metrics.buckets[bisect_left(BUCKETS_S, duration_s)] += 1
        metrics.sum_s += duration_s
        metrics.errors += failed
        metrics.records += records

    def forget_kind(self, group: str, plural: str) -> None:
        prefix = f"{ROOT}{group}/{plural}/"
        self._metrics = {key: metrics for key, metrics in self._metrics.items() if key[1] != prefix}

    def families(self) -> Iterator[Family]:
        """The labels are operation, group and resource, so their number is bounded by the number of kinds."""
        yield from self._lists()
        shown: tuple[tuple[str, str, Callable[[_Metrics], float]], ...] = (
            ("etcd_requests_total", "Requests to the store.", lambda metrics: sum(metrics.buckets)),
            ("etcd_request_errors_total", "Requests that the store could not serve.", lambda metrics: metrics.errors),
        )
        for name, help, value in shown:
            yield Family(name, "counter", help, partial(self._samples, value))
        yield Family(
            "etcd_request_duration_seconds",
            "histogram",
            "Latency of datastore requests.",
            partial(self._samples, lambda metrics: Distribution(BUCKETS_S, metrics.buckets, metrics.sum_s)),
        )

    def _lists(self) -> Iterator[Family]:
        """Every record that the store returns is examined and used, so three of upstream's counters have the same value
        here."""
        shown: tuple[tuple[str, str, Callable[[_Metrics], int]], ...] = (
            ("total", "Lists read from the store.", lambda metrics: sum(metrics.buckets)),
            ("fetched_objects_total", "Objects that the store returned for lists.", lambda metrics: metrics.records),
            ("evaluated_objects_total", "Objects that were examined for lists.", lambda metrics: metrics.records),
            ("returned_objects_total", "Objects that lists returned.", lambda metrics: metrics.records),
        )
        for name, help, value in shown:
            yield Family(f"apiserver_storage_list_{name}", "counter", help, partial(self._of_lists, value))

    def _of_lists(self, value: Callable[[_Metrics], int]) -> list[Sample]:
        found: list[Sample] = []
        for (operation, prefix), metrics in self._metrics.items():
            if operation == "list":
                labels = _labels(operation, prefix)
                found.append(({"group": labels["group"], "resource": labels["resource"]}, value(metrics)))
        return found

    def _samples(self, value: Callable[[_Metrics], float | Distribution]) -> list[Sample]:
        return [(_labels(operation, prefix), value(metrics)) for (operation, prefix), metrics in self._metrics.items()]


def _labels(operation: str, prefix: str) -> Labels:
    _, _, group, plural, *_ = (*prefix.split("/"), "", "", "")
    return {"operation": operation, "group": "" if group == "core" else group, "resource": plural}

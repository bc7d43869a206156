"""Chooses what a full journal evicts, so that a busy namespace, kind or object displaces only its own entries. Pure."""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable

from kajitori.apiserver.journal.blocks import Lane

_DELETED = "/"
"""All deleted namespaces share one part: otherwise short-lived ones would shrink the parts of all others."""


def evict(
    lanes: Iterable[tuple[Lane, int]], excess: int, exists: Callable[[str], bool], drop_oldest: Callable[[Lane], int]
) -> None:
    """Frees `excess` bytes, block by block, each from the largest lane of the largest namespace.

    `lanes` has their sizes, `exists` says whether a namespace does, and `drop_oldest` returns the bytes that it freed.
    """
    parts: defaultdict[str, list[tuple[int, Lane]]] = defaultdict(list)
    for lane, size in lanes:
        parts[lane.namespace if not lane.namespace or exists(lane.namespace) else _DELETED].append((-size, lane))
    largest = [(sum(size for size, _ in part), name) for name, part in parts.items()]
    heapq.heapify(largest)
    for part in parts.values():
        heapq.heapify(part)
    while excess > 0 and largest:
        total, name = heapq.heappop(largest)
        size, lane = heapq.heappop(parts[name])
        freed = drop_oldest(lane)
        excess -= freed
        if freed and size + freed < 0:
            heapq.heappush(parts[name], (size + freed, lane))
        if parts[name]:
            heapq.heappush(largest, (total + freed, name))

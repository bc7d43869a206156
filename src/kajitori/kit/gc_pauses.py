"""Keeps the pauses of Python's garbage collector short, however much a process holds.

Whenever the objects have grown by a quarter, Python looks at every one of them again: with 20,000 objects in a cache
that takes 30 ms, in which no request is answered, and more with every object. So objects that survive a collection
are frozen (`gc.freeze`): they are still freed when nothing refers to them any more, only cycles
among them are not found. A rare full collection finds those, some time after a freeze; an idle process does not
collect. Then the freed memory goes back to the system; by itself, glibc returns only the top of its heap.
"""

import ctypes
import gc
import logging
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Any

from kajitori.kit.clock import Clock, Timer
from kajitori.kit.interpreter import YOUNG_MAX

THOROUGH_AFTER_S = 120.0
THOROUGH_SHARE_MAX = 0.005
"""The share of a core for full collections: a large process waits longer than `THOROUGH_AFTER_S`."""
LOGGED_FROM_S = 0.02
PAUSE_MESSAGE = "longest garbage collection pause so far: %.0f ms, and %.0f ms of CPU time"

log = logging.getLogger(__name__)


def give_back_memory() -> None:
    """Takes up to a tenth of a second per gigabyte, while other threads continue. Only glibc has this call."""
    trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if trim is not None:
        trim(0)


def _now() -> tuple[float, float]:
    return time.perf_counter(), time.thread_time()


class _ShortCollections:
    """`call_soon` must be safe in any thread: Python calls `collecting` in whichever thread happens to run a
    collection."""

    def __init__(self, clock: Clock, call_soon: Callable[[Callable[[], None]], object], spared_blocks: int) -> None:
        self._clock = clock
        self._search_from_blocks = sys.getallocatedblocks() + spared_blocks if spared_blocks else 0
        self._call_soon = call_soon
        self._planned = False
        self._began = _now()
        self._longest = (LOGGED_FROM_S, 0.0)
        self._timer: Timer | None = None
        self._spent_s = 0.0
        """The CPU time of the last full collection."""

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def collecting(self, phase: str, _info: Mapping[str, Any]) -> None:
        if phase == "start":
            self._began = _now()
            return
        self._paused(self._began)
        gc.freeze()
        if not self._planned:
            self._planned = True
            self._call_soon(self._plan)

    def _paused(self, began: tuple[float, float]) -> None:
        """Logs a pause that is the longest so far."""
        wall_s, cpu_s = (now - then for now, then in zip(_now(), began, strict=True))
        longest = max(wall_s, self._longest[0]), max(cpu_s, self._longest[1])
        if wall_s >= LOGGED_FROM_S and longest != self._longest:
            self._longest = longest
            self._call_soon(partial(log.info, PAUSE_MESSAGE, *(each * 1e3 for each in longest)))

    def _plan(self) -> None:
        wait_s = max(THOROUGH_AFTER_S, self._spent_s / THOROUGH_SHARE_MAX)
        self._timer = self._clock.call_later(wait_s, self._collect_all)

    def _collect_all(self) -> None:
        if sys.getallocatedblocks() >= self._search_from_blocks:
            self._search_from_blocks, began_s = 0, time.thread_time()
            gc.unfreeze()
            gc.collect()  # `collecting` freezes the survivors again
            self._spent_s = time.thread_time() - began_s
        self._planned = False
        threading.Thread(target=give_back_memory, name="freed memory", daemon=True).start()


@contextmanager
def short_collections(
    clock: Clock, call_soon: Callable[[Callable[[], None]], object], spared_blocks: int = 0
) -> Iterator[None]:
    """Shortens the collections of the whole process; `call_soon` must work until the block ends.

    Old cycles are first searched when the process has grown by `spared_blocks` (`sys.getallocatedblocks`).
    """
    gc.collect()
    gc.freeze()
    collections = _ShortCollections(clock, call_soon, spared_blocks)
    gc.callbacks.append(collections.collecting)
    usual = gc.get_threshold()
    gc.set_threshold(YOUNG_MAX, *usual[1:])
    try:
        yield
    finally:
        gc.set_threshold(*usual)
        gc.callbacks.remove(collections.collecting)
        collections.close()

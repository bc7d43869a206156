"""Keeps the pauses of Python's garbage collector short, however much a process holds.

Whenever the objects have grown by a quarter, Python looks at every one of them again: with 20,000 objects in a cache
that takes 30 ms, in which no request is answered, and more with every object. So objects that survive a collection
are frozen (`gc.freeze`): they are still freed when nothing refers to them any more, only cycles
among them are not found. `old_cycles` finds those in short steps, some time after a freeze; an idle process does not
collect. Then the freed memory goes back to the system; by itself, glibc returns only the top of its heap.
"""

import asyncio
import ctypes
import gc
import logging
import sys
import threading
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Any

from kajitori.kit.clock import Clock, Timer
from kajitori.kit.interpreter import YOUNG_MAX
from kajitori.kit.old_cycles import collect_in_steps, is_large

THOROUGH_AFTER_S = 120.0
THOROUGH_SHARE_MAX = 0.005
"""The share of a core for the search of old cycles: a large process waits longer than `THOROUGH_AFTER_S`."""
BETWEEN_STEPS_S = 0.002
COUNT_EVERY_S, COUNT_AFTER_CPU_S = 1.0, 0.1
"""Python subtracts freed objects from the new ones, so it never collects while a cache is being replaced, and later
looks at all of it at once. A large process therefore counts its unfrozen objects itself."""
FEW_GARBAGE, UNSEARCHED_MAX = 20, 3
"""After such a collection found this little, the next ones only freeze, and leave any cycles to `old_cycles`."""
LOGGED_FROM_S = 0.02
PAUSE_MESSAGE = "longest garbage collection pause so far: %.0f ms, and %.0f ms of CPU time"

log = logging.getLogger(__name__)


def give_back_memory() -> None:
    """Takes up to a tenth of a second per gigabyte, while other threads go on. Only glibc has this call."""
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
        self._counted_at_s = time.process_time()
        self._counting: Timer | None = None
        self._unsearched = 0
        self._next_step: Timer | None = None
        self._steps: Generator[None, None, None] | None = None
        self._spent_s = 0.0
        """The CPU time of the last search of old cycles."""

    def close(self) -> None:
        for timer in (self._counting, self._next_step):
            if timer is not None:
                timer.cancel()
        if self._steps is not None:
            self._steps.close()

    def collecting(self, phase: str, _info: Mapping[str, Any]) -> None:
        if phase == "start":
            self._began = _now()
            return
        self._paused(self._began)
        gc.freeze()
        if not self._planned:
            self._planned = True
            self._call_soon(self._plan)
        if self._counting is None and is_large():
            self._call_soon(self._count_later)

    def _paused(self, began: tuple[float, float]) -> float:
        """Logs a pause that is the longest so far. Returns its CPU time."""
        wall_s, cpu_s = (now - then for now, then in zip(_now(), began, strict=True))
        longest = max(wall_s, self._longest[0]), max(cpu_s, self._longest[1])
        if wall_s >= LOGGED_FROM_S and longest != self._longest:
            self._longest = longest
            self._call_soon(partial(log.info, PAUSE_MESSAGE, *(each * 1e3 for each in longest)))
        return cpu_s

    def _count_later(self) -> None:
        self._counting = self._counting or self._clock.call_later(COUNT_EVERY_S, self._count)

    def _count(self) -> None:
        self._counting = self._clock.call_later(COUNT_EVERY_S, self._count)
        if time.process_time() - self._counted_at_s < COUNT_AFTER_CPU_S:
            return
        self._counted_at_s = time.process_time()
        if self._unsearched:
            self._unsearched -= 1
            gc.freeze()
        # In one call: while the lists exist, another thread could not finish a tuple that it is building.
        elif sum(map(len, map(gc.get_objects, range(3)))) > YOUNG_MAX // 2 and gc.collect() <= FEW_GARBAGE:
            self._unsearched = UNSEARCHED_MAX

    def _plan(self) -> None:
        wait_s = max(THOROUGH_AFTER_S, self._spent_s / THOROUGH_SHARE_MAX)
        self._next_step = self._clock.call_later(wait_s, self._step)

    def _step(self) -> None:
        if self._search_from_blocks and sys.getallocatedblocks() < self._search_from_blocks:
            self._finish()
            return
        if self._steps is None:
            self._search_from_blocks = 0
            self._steps = collect_in_steps([sys.modules, asyncio.get_running_loop(), *asyncio.all_tasks()])
            self._spent_s = 0.0
        began = _now()
        is_done = next(self._steps, True)
        self._spent_s += self._paused(began)
        if is_done:
            self._finish()
        else:
            self._next_step = self._clock.call_later(BETWEEN_STEPS_S, self._step)

    def _finish(self) -> None:
        self._steps, self._planned, self._unsearched = None, False, 0
        if self._counting is not None and not is_large():
            self._counting.cancel()
            self._counting = None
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

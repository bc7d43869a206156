"""Sets up the garbage collector of a long-running process, and logs its longest pauses."""

import gc
import logging
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial

from kajitori.kit.interpreter import YOUNG_MAX

LOGGED_FROM_S = 0.02
PAUSE_MESSAGE = "longest garbage collection pause so far: %.0f ms, and %.0f ms of CPU time"

log = logging.getLogger(__name__)


@contextmanager
def logged_collections(call_soon: Callable[[Callable[[], None]], object]) -> Iterator[None]:
    """Excludes the imported code from collections, and logs each pause that is the longest so far.

    `call_soon` must be safe in any thread: a collection runs in whichever thread allocates, perhaps within `logging`.
    """
    began, longest = (0.0, 0.0), (0.0, 0.0)

    def collecting(phase: str, _info: Mapping[str, int]) -> None:
        nonlocal began, longest
        now = time.perf_counter(), time.thread_time()
        if phase == "start":
            began = now
            return
        wall_s, cpu_s = now[0] - began[0], now[1] - began[1]
        if wall_s >= LOGGED_FROM_S and (wall_s > longest[0] or cpu_s > longest[1]):
            longest = max(wall_s, longest[0]), max(cpu_s, longest[1])
            call_soon(partial(log.info, PAUSE_MESSAGE, longest[0] * 1e3, longest[1] * 1e3))

    gc.collect()
    gc.freeze()
    usual = gc.get_threshold()
    gc.set_threshold(YOUNG_MAX)
    gc.callbacks.append(collecting)
    try:
        yield
    finally:
        gc.callbacks.remove(collecting)
        gc.set_threshold(*usual)

"""Work on large documents, done in a thread beside the event loop.

A body of 3 MiB can mean seconds of work in Python: a million YAML scalars, forty thousand list items to be merged. In
another thread that work and the loop take turns every few milliseconds, so that other clients are still served. There
is one thread: several would leave the loop a smaller share each, and large documents can wait for each other.
"""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar

from kajitori.kit.computation import compute
from kajitori.kit.shares import SharedSlots

LARGE_BYTES = 64 * 1024
"""Documents up to this size cost less than a tenth of a second, whatever their content; offloading costs 0.1 ms."""


NAMESPACE: ContextVar[str] = ContextVar("namespace", default="")
"""That of the current request. Namespaces take turns in the thread."""
_is_inline: ContextVar[bool] = ContextVar("inline", default=False)


class TooSlowForLoop(Exception):
    """Raised by inline work that turns out to be too slow for the event loop. It is then run again in the thread."""


def is_inline_attempt() -> bool:
    """Whether the caller may raise TooSlowForLoop."""
    return _is_inline.get()


class Offloader:
    """Runs work inline or in the thread. Priority and fairness bounds the number of waiting calls."""

    def __init__(self, thread_name: str = "large-documents") -> None:
        self._thread_name = thread_name
        self._thread: ThreadPoolExecutor | None = None
        self._turns = SharedSlots(each=1, spare=1)
        self.busy = 0
        """The number of calls that are queued or running in the thread."""

    async def run[**P, T](self, size_bytes: int, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """The result of `work`, which must touch nothing that the event loop changes meanwhile. It runs inline
        unless `size_bytes` is large."""
        if size_bytes <= LARGE_BYTES:
            return work(*args, **kwargs)
        return await self._in_thread(lambda: work(*args, **kwargs))

    async def attempt[**P, T](self, size_bytes: int, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """The same for work whose duration its size does not predict: it may raise TooSlowForLoop."""
        if size_bytes <= LARGE_BYTES:
            token = _is_inline.set(True)
            try:
                return work(*args, **kwargs)
            except TooSlowForLoop:
                pass
            finally:
                _is_inline.reset(token)
        return await self._in_thread(lambda: work(*args, **kwargs))

    async def _in_thread[T](self, work: Callable[[], T]) -> T:
        if self._thread is None:
            self._thread = ThreadPoolExecutor(1, thread_name_prefix=self._thread_name)
        self.busy += 1
        namespace = NAMESPACE.get()
        try:
            await self._turns.acquire(namespace)
            try:
                return await compute(work, self._thread)
            finally:
                self._turns.release(namespace)
        finally:
            self.busy -= 1

    def close(self) -> None:
        """Work that has started runs to completion, and is not awaited."""
        if self._thread is not None:
            self._thread.shutdown(wait=False, cancel_futures=True)

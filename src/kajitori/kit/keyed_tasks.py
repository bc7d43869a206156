"""Reconciles each key of a work queue in a task of its own, so that a key that hangs delays no other."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Hashable

from kajitori.kit.activity import working_on
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.workqueue import WorkQueue

logger = logging.getLogger(__name__)

RETRY = Backoff(initial_s=0.5, max_s=120.0)


class KeyedTasks[K: Hashable]:
    """There is at most one task for each key. `reconcile` returns the seconds until it wants to run again, or None.
    After an exception it is retried with back-off; one that is not `expected` is logged with its traceback."""

    def __init__(
        self,
        clock: Clock,
        subject: str,
        reconcile: Callable[[K], Awaitable[float | None]],
        expected: tuple[type[Exception], ...],
    ) -> None:
        self._subject = subject
        self._reconcile = reconcile
        self._expected = expected
        self._queue: WorkQueue[K] = WorkQueue(clock, RETRY, subject)

    def add(self, key: K) -> None:
        self._queue.add(key)

    async def run(self) -> None:
        """Runs until cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    group.create_task(self._work(await self._queue.get()))
        finally:
            self._queue.close()

    async def _work(self, key: K) -> None:
        try:
            again_s = await working_on(self._subject, key, self._reconcile(key))
        except Exception as error:
            is_defect = not isinstance(error, self._expected)
            logger.warning("%s %s: %s; retrying", self._subject, key, error, exc_info=is_defect)
            self._queue.add_failed(key)
        else:
            self._queue.forget(key)
            if again_s is not None:
                self._queue.add_after(key, again_s)
        finally:
            self._queue.done(key)

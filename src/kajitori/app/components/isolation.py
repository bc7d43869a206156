"""Runs the components of a node's network independently: if one fails, it is restarted while the others continue."""

import asyncio
import logging
from collections.abc import Awaitable, Callable

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Problems, describe_error

logger = logging.getLogger(__name__)

RESTART = Backoff(initial_s=0.5, max_s=60.0)
STABLE_AFTER_S = 60.0
"""After running this long a component counts as recovered: its next failure is counted as the first."""
FAILURES_MAX = 4
"""The number of failures in a row after which the node no longer waits for a component (3.5 s of attempts)."""

OnFailure = Callable[[str, str], None]
"""Called with the name of a component that failed, and a sentence that gives the reason."""


class Components:
    """Runs components for ever. One that has exited is among the `problems` until it has run for a while."""

    def __init__(self, clock: Clock, problems: Problems, reported: OnFailure = lambda name, why: None) -> None:
        self._clock = clock
        self._problems = problems
        self._reported = reported
        self._hopeless: dict[str, asyncio.Event] = {}

    async def keep(self, name: str, run: Callable[[], Awaitable[None]]) -> None:
        """Run a component until cancelled. When it raises or ends it is restarted, after a longer pause each time."""
        failures = 0
        while True:
            began_s = self._clock.monotonic()
            recovery = self._clock.call_later(STABLE_AFTER_S, lambda: self._recovered(name))
            try:
                await run()
                why = "it exited"
            except Exception as error:
                why = describe_error(error)
                logger.debug("%s", name, exc_info=True)
            finally:
                recovery.cancel()
            failures = 1 if self._clock.monotonic() - began_s >= STABLE_AFTER_S else failures + 1
            delay_s = RESTART.delay_s(failures)
            logger.warning("%s failed: %s; restarting it in %.1f s", name, why, delay_s)
            self._problems.report(name, why)
            if failures >= FAILURES_MAX:
                self._given_up(name).set()
            self._reported(name, why)
            await self._clock.sleep(delay_s)

    async def settled(self, name: str, ready: asyncio.Event) -> None:
        """Return when a component is ready, or has failed so often that the node must work without it."""
        waiting = [asyncio.ensure_future(event.wait()) for event in (ready, self._given_up(name))]
        try:
            await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in waiting:
                task.cancel()

    def _given_up(self, name: str) -> asyncio.Event:
        return self._hopeless.setdefault(name, asyncio.Event())

    def _recovered(self, name: str) -> None:
        if name in self._problems.reasons:
            logger.info("%s has recovered", name)
            self._problems.clear(name)

"""Ends pods properly when the machine shuts down (KEP-2000): critical ones last, each group in its own time.

The machine's login manager is asked to delay the shutdown, and announces it.
"""

import logging
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from dataclasses import replace
from typing import Protocol

from kajitori.api.meta import Object
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kubelet.pods.interruption import BY_SHUTDOWN
from kajitori.kubelet.pods.lifecycle import is_over
from kajitori.kubelet.pods.termination import spec_grace_s
from kajitori.kubelet.pods.worker import PodWorker

logger = logging.getLogger(__name__)

REJECTION = ("NodeShutdown", "Pod was rejected as the node is shutting down.")
SHUTTING_DOWN = "node is shutting down"
RETRY = Backoff(initial_s=1.0, max_s=300.0)
POLL_INTERVAL_S = 0.5


class Announcer(Protocol):
    """Announces shutdowns, and can delay them. Every method raises OSError when that is not possible."""

    async def delay(self, grace_s: float) -> None:
        """Make shutdowns wait for `release`, but at most for this long."""

    async def release(self) -> None: ...

    def announcements(self) -> AsyncIterator[bool]:
        """Yields True when a shutdown is about to begin, False when it was called off. Ends when no more will come."""


class Shutdown:
    def __init__(
        self,
        announcer: Announcer,
        clock: Clock,
        stages: Sequence[tuple[int, float]],
        workers: Callable[[], Iterable[PodWorker]],
        changed: Callable[[bool], None],
    ) -> None:
        """`stages` are pairs of a priority and the seconds for pods from that priority on, the lowest first. `changed`
        is called when a shutdown begins or is called off."""
        self._announcer = announcer
        self._clock = clock
        self._grace_s = sum(grace_s for _, grace_s in stages)
        self._stages = stages
        self._workers = workers
        self._changed = changed
        self.is_near = False

    async def run(self) -> None:
        """Runs until cancelled."""
        failures = 0
        while True:
            try:
                await self._announcer.delay(self._grace_s)
                async for begins in self._announcer.announcements():
                    failures = 0
                    await self._take(begins)
            except OSError as error:
                logger.warning("graceful node shutdown is unavailable: %s", error)
            failures += 1
            await self._clock.sleep(RETRY.delay_s(failures))

    async def _take(self, begins: bool) -> None:
        self.is_near = begins
        self._changed(begins)
        if not begins:
            await self._announcer.delay(self._grace_s)
            return
        logger.info("the machine is shutting down; stopping pods first")
        try:
            for stage, (_, grace_s) in enumerate(self._stages):
                await self._end([w for w in self._workers() if self._stage_of(w.state.pod) == stage], grace_s)
        finally:
            await self._announcer.release()

    def _stage_of(self, pod: Object) -> int:
        """The number of the stage in which a pod ends; a pod below all of them ends in the first."""
        priority = int(pod["spec"].get("priority") or 0)
        return max(sum(least <= priority for least, _ in self._stages) - 1, 0)

    async def _end(self, workers: list[PodWorker], grace_s: float) -> None:
        until_s = self._clock.monotonic() + grace_s
        for worker in workers:
            if not is_over(worker.state):  # a pod that waits only for its sidecars keeps its result
                worker.stop(replace(BY_SHUTDOWN, grace_s=min(grace_s, spec_grace_s(worker.state.pod))))
        while self._clock.monotonic() < until_s and any(not worker.state.torn_down for worker in workers):
            await self._clock.sleep(POLL_INTERVAL_S)

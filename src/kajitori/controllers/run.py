"""The controller manager: runs the controllers of a process on shared informers."""

import asyncio
import contextlib
import logging
import random
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from kajitori.client.cache import Cache, Informer
from kajitori.client.informer import Trim
from kajitori.client.interface import Client
from kajitori.client.service_accounts import ACTING
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Factory, Loop
from kajitori.controllers.names import QUEUES, account_of
from kajitori.controllers.settings import Settings
from kajitori.kit import workqueue_metrics
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within

Lead = Callable[[Callable[[], Awaitable[None]]], Awaitable[None]]
"""Runs the given function whenever this process is the leader, and cancels it when leadership is lost."""


STARTS = Backoff(initial_s=1.0, max_s=300.0)
STEADY_S = 600.0
"""A controller that ran this long before it failed starts again with the shortest back-off."""
LISTED_WITHIN_S = 30.0
"""If a kind cannot be listed, the controllers that need it wait; the others start after this time at the latest."""

log = logging.getLogger("kajitori.controllers")


class ControllerManager:
    """Attaches controllers to shared informers, and runs them until cancelled.

    Controllers are independent: one that fails is restarted with backoff, and one whose kinds cannot be listed waits
    for them. `lead` runs leader election; None disables it. The election starts once the caches are synced, and a
    standby lists again when it wins. Leadership can be lost and regained. `trim` reduces each cached object.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        controllers: Iterable[Factory] | None = None,
        *,
        lead: Lead | None = None,
        rng: random.Random | None = None,
        settings: Settings | None = None,
        trim: Trim | None = None,
    ) -> None:
        if controllers is None:
            from kajitori.controllers.catalogue import CONTROLLERS

            controllers = CONTROLLERS
        self.cache = Cache(client, clock, rng, trim=trim)
        self.context = Context(client, clock, self.cache, rng, settings)
        self.controllers: list[Loop[Any]] = []
        self._needed: dict[str, frozenset[Informer]] = {}
        self.troubles: dict[str, str] = {}
        """Controllers that do not run, with the reason."""
        for make in controllers:
            # `asked` then collects the informers of this one controller, which must sync before it starts.
            self.context.asked.clear()
            controller = make(self.context)
            controller.attach()
            self.controllers.append(controller)
            self._needed[controller.name] = frozenset(self.context.asked)
        if any(not type(each).__module__.startswith("kajitori.") for each in self.controllers):
            self.context.kinds.keep_whole_objects()  # a user's controller may read any kind without declaring it
        queues = {QUEUES.get(loop.name, loop.name): loop.queue for loop in self.controllers}
        self.context.metrics.register(*workqueue_metrics.families(queues))
        self._lead = lead
        self._has_run = False
        self._clock = clock

    def trouble(self, name: str) -> str:
        """The reason why a controller is not running; empty if it is."""
        return self.troubles.get(name, "")

    async def run(self) -> None:
        """Run the informers and the controllers until cancelled."""
        caches = asyncio.ensure_future(self.cache.run())
        loops = asyncio.ensure_future(self._act())
        try:
            await asyncio.gather(caches, loops)
        finally:
            for task in (loops, caches):
                if not task.cancelling():  # a second time would interrupt the return of the lease
                    task.cancel()
            await asyncio.gather(loops, caches, return_exceptions=True)

    async def synced(self) -> None:
        """Wait until every informer has its initial list, or until the timeout."""
        with contextlib.suppress(TimeoutError):
            await within(self._clock, LISTED_WITHIN_S, self.cache.synced())

    async def _act(self) -> None:
        """Wait for the caches, then run the controllers: with leader election, only while this process leads."""
        await self.synced()
        if self._lead is None:
            await self._run_loops()
        else:
            await self._lead(self._take_over)

    async def _take_over(self) -> None:
        await self.cache.catch_up()
        await self._run_loops()

    async def _run_loops(self) -> None:
        """Run all controllers until cancelled. This is called again each time the leadership is regained."""
        again = self._has_run
        self._has_run = True
        tasks = [asyncio.ensure_future(self._keep(controller, again=again)) for controller in self.controllers]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _keep(self, controller: Loop[Any], *, again: bool) -> None:
        """Run one controller once its informers have synced, and restart it with backoff whenever it ends.

        `again` means that this process has regained the leadership. All keys are then requeued, because another leader
        may have acted meanwhile.
        """
        name, failures = controller.name, 0
        # The requests of this task, and of the tasks that it starts, use the controller's service account.
        ACTING.set(account_of(type(controller)))
        unsynced = sorted(i.resource.qualified_name for i in self._needed[name] if not i.has_synced)
        if unsynced:
            self.troubles[name] = f"is waiting for the initial list of {', '.join(unsynced)}"
            log.warning("%s %s", name, self.troubles[name])
            await asyncio.gather(*(informer.synced() for informer in self._needed[name]))
        if again:
            controller.requeue_all()
        while True:
            self.troubles.pop(name, None)
            began_s = self._clock.monotonic()
            try:
                await controller.run()
                why = "it ended"
            except Exception as error:
                log.exception("%s failed (a defect)", name)
                why = f"{type(error).__name__}: {error}"
            failures = 1 if self._clock.monotonic() - began_s > STEADY_S else failures + 1
            pause_s = STARTS.delay_s(failures)
            self.troubles[name] = f"{why}; restarting in {pause_s:g} s"
            log.warning("%s: %s", name, self.troubles[name])
            await self._clock.sleep(pause_s)
            # The controller's queue was closed when it ended, so all its keys must be queued again.
            controller.requeue_all()

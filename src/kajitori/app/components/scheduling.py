"""Runs the scheduler as part of a process: creates it from its configuration while leading, and serves its state."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from typing import Any

from kajitori.api.objects import components
from kajitori.app.components.stop_requests import StopRequests
from kajitori.app.settings.scheduler import (
    configuration_of,
    decision_log_of,
    document_of,
    leading_options,
    read_serving,
    warn_about_ignored,
    whole_configuration,
)
from kajitori.app.wiring.status_port import Status, configuration_page
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import client_of
from kajitori.cluster.credentials.identities import SCHEDULER
from kajitori.cluster.datadir.flags import Flags
from kajitori.kit.clock import Clock
from kajitori.kit.system import signals
from kajitori.scheduler.scheduler import Scheduler, scores_log
from kajitori.upstream.features import active

log = logging.getLogger("kajitori.scheduler")

SCORES_VERBOSITY = 10
"""The log verbosity from which scores are logged, as upstream has it."""

Lead = Callable[..., Awaitable[None]]
"""One of the functions `lead` and `keep_leading` of `leading`."""


class Scheduling:
    """Creating it may raise CommandError. It registers its kinds with the cache at once: a new leader starts warm."""

    def __init__(self, cache: Cache, clock: Clock, options: ComponentOptions) -> None:
        self._cache = cache
        self._clock = clock
        self._options = options
        self._client = client_of(options, SCHEDULER, clock)
        self._document = document_of(options)
        self._gates = active().enabled_gates()
        self._decision_log = decision_log_of(options, clock)
        self._settings = configuration_of(self._document, self._gates)
        warn_about_ignored(self._document)
        self._port, self._lease = read_serving(options.scheduler, self._settings)
        self._status = Status(self._client, "kube-scheduler", options.scheduler)
        reported = whole_configuration(options, self._document)
        self._status.pages["/configz"] = configuration_page("componentconfig", reported)
        # Scores are too many for `--log-level debug`.
        logs_scores = Flags(options.scheduler).number("v", 0) >= SCORES_VERBOSITY
        scores_log.setLevel(logging.DEBUG if logs_scores else logging.INFO)
        self._scheduler: Scheduler | None = self._make()

    def services(self, lead: Lead, stops: StopRequests) -> list[Coroutine[Any, Any, None]]:
        """The services to run beside the cache."""
        self._status.health.ready["started"] = partial(stops.problem, components.SCHEDULER)
        serving = self._status.serve(self._options, SCHEDULER, self._port, self._clock)
        return [self._run(lead, stops), serving, self._dump_on_signal()]

    async def _run(self, lead: Lead, stops: StopRequests) -> None:
        await self._cache.synced()
        elected = leading_options(self._options, self._settings)
        leading = partial(lead, elected, self._client, self._clock, self._lease, self._act, self._status.metrics)
        await stops.run(components.SCHEDULER, leading)

    def _make(self) -> Scheduler:
        """A scheduler with new plugins, which must not remember anything from before another process led."""
        settings = configuration_of(self._document, self._gates)
        made: Scheduler = Scheduler(
            self._client,
            self._cache,
            self._clock,
            EventRecorder(self._client, self._clock, settings.name, busy=lambda: made.is_writing),
            name=settings.name,
            profiles=settings.profiles,
            backoff=settings.backoff,
            extenders=settings.extenders,
        )
        if self._decision_log:
            made.core.records.listeners.append(self._decision_log)
        self._status.metrics.register(*made.metrics())
        return made

    async def _act(self) -> None:
        await self._cache.catch_up()
        scheduler = self._scheduler = self._scheduler or self._make()
        try:
            await scheduler.run()
        finally:
            scheduler.close()
            if self._decision_log:
                self._decision_log.flush()
            self._scheduler = None

    async def _dump_on_signal(self) -> None:
        """On SIGUSR2, write the scheduler's state to the log, as upstream does."""
        asked = asyncio.Event()
        signals.on_signal((signals.SIGUSR2,), lambda _: asked.set())
        while True:
            await asked.wait()
            asked.clear()
            if self._scheduler is None:
                log.info("there is no state to log: another scheduler is the leader")
                continue
            for entry in self._scheduler.dump():
                log.info("%s", entry)
                await asyncio.sleep(0)

"""Starts Envoy again whenever it ends."""

import asyncio
import logging
from collections.abc import Callable

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.network.envoy.process.envoy import Envoy

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=0.5, max_s=30.0)
_STABLE_AFTER_S = 10.0
"""An Envoy that lived this long is restarted without a pause when it ends."""


async def keep_alive(envoy: Envoy, clock: Clock, ready: asyncio.Event, started: Callable[[], None]) -> None:
    """`ready` is clear while no Envoy runs. Raises the error that keeps it from starting."""
    failures = 0
    while True:
        began_s = clock.monotonic()
        await envoy.ended()
        ready.clear()
        failures = 0 if clock.monotonic() - began_s >= _STABLE_AFTER_S else failures + 1
        logger.warning("Envoy exited; restarting it: %s", envoy.log_tail(2))
        if failures:
            await clock.sleep(_RETRY.delay_s(failures))
        await envoy.start()
        ready.set()
        started()

"""Starts Envoy again whenever it ends, or an upgrade has replaced its program."""

import asyncio
import logging
from collections.abc import Callable

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.kit.duty import Duty
from kajitori.kit.upgrades import CHECK_EVERY_S
from kajitori.network.envoy.process.envoy import Envoy

logger = logging.getLogger(__name__)


_RETRY = Backoff(initial_s=0.5, max_s=30.0)


async def keep_alive(envoy: Envoy, clock: Clock, duty: Duty, ready: asyncio.Event, started: Callable[[], None]) -> None:
    """`ready` is clear while no Envoy runs. Raises the error that keeps it from starting after it has ended."""
    early_exits = 1
    while True:
        try:
            await within(clock, CHECK_EVERY_S, envoy.ended())
        except TimeoutError:
            early_exits = 0  # one that has lived this long is restarted without a pause
            with duty.attempt():
                if envoy.is_replaced():
                    logger.info("restarting Envoy, because its program has changed")
                    await envoy.start()
                    started()
            continue

        ready.clear()
        duty.fail(f"it exited, and is restarted: {envoy.log_tail(2)}")
        if early_exits:
            await clock.sleep(_RETRY.delay_s(early_exits))
        early_exits += 1
        await envoy.start()
        ready.set()
        started()

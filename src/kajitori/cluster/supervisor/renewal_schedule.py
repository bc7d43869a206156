"""Decides when the supervisor renews certificates. Standard library only, as all that the supervisor keeps in memory.

The renewal itself is a process of its own (`cluster/certificates/renewal.py`).
"""

import asyncio
import json
import logging
import subprocess
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress

from kajitori.cluster.datadir.addresses import outside_addresses
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.host.processes import renewal_command
from kajitori.kit.clock import Clock, within

CHECK_INTERVAL_S = 60.0
"""How often the clock and the machine's addresses are checked: machines sleep, move, and have their clocks set."""
TRIED_AGAIN_S = 60.0
"""Time until the next attempt after a renewal has failed. A new CA waits for every machine."""
FINISHED_WITHIN_S = 3.0
"""The time that a renewal gets when the cluster stops."""

logger = logging.getLogger("kajitori.supervisor")


async def _outside_addresses() -> tuple[str, ...]:
    return await asyncio.to_thread(outside_addresses)


class RenewalScheduler:
    """`renew` renews what is due and returns when it is to be called again; `find` finds this machine's addresses."""

    def __init__(
        self,
        clock: Clock,
        renew: Callable[[], Awaitable[float]],
        find: Callable[[], Awaitable[Collection[str]]] = _outside_addresses,
    ) -> None:
        self._clock = clock
        self._renew = renew
        self._find = find
        self._reported = asyncio.Event()

    def check_now(self) -> None:
        self._reported.set()

    async def run(self) -> None:
        """Renew when a certificate is due, when the clock was put back, when this machine has an address that the API
        server's certificate must contain, and on request. The first time is a minute after the start."""
        renewed_s, due_s, named = self._clock.now(), 0.0, set(await self._find())
        while True:
            with suppress(TimeoutError):
                await within(self._clock, CHECK_INTERVAL_S, self._reported.wait())
            addresses, now_s = set(await self._find()), self._clock.now()
            if self._reported.is_set() or not renewed_s <= now_s < due_s or not addresses <= named:
                self._reported.clear()
                renewed_s, named = now_s, addresses
                due_s = await self._renew()


async def renew_in_process(layout: Layout, clock: Clock, restart: Callable[[str], Awaitable[None]]) -> float:
    """Renew what is due, and restart the components that read it only at their start. Returns when to renew again."""
    command = renewal_command(layout)
    process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        reported, errors = await process.communicate()
    except asyncio.CancelledError:  # it must not write to a data directory that is removed or restored next
        try:
            await within(clock, FINISHED_WITHIN_S, process.wait())
        except TimeoutError:
            process.kill()
            await process.wait()
        raise
    try:
        found = json.loads(reported)
        for name in found["restart"]:
            logger.info("restarting %s for new certificates or a new IP address", name)
            await restart(name)
        return float(found["due_s"])
    except ValueError, KeyError, TypeError:
        reason = errors.decode(errors="replace").strip() or f"exit code {process.returncode}"
        logger.error("certificate renewal failed and will be retried: %s", reason)
        return clock.now() + TRIED_AGAIN_S

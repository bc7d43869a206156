"""Decides when the supervisor renews certificates. Standard library only, as all that the supervisor keeps in memory.

The renewal itself is a process of its own (`certificates/renewal.py`).
"""

import asyncio
import json
import logging
import subprocess
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress

from kajitori.app.host.processes import renewal_command
from kajitori.app.state.addresses import outside_addresses
from kajitori.app.state.layout import Layout
from kajitori.app.supervisor.resting import LOOKED_AT_S
from kajitori.kit.clock import Clock, within

TRIED_AGAIN_S = 60.0
"""Time until the next attempt after a renewal has failed. A new CA waits for every machine."""
FINISHED_WITHIN_S = 3.0
"""The time that a renewal gets when the cluster stops."""

logger = logging.getLogger("kajitori.supervisor")


async def _outside_addresses() -> tuple[str, ...]:
    return await asyncio.to_thread(outside_addresses)


class CertificateUpkeep:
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
        self._told = asyncio.Event()
        self._is_waiting = self._has_rested = self._is_stopped = False
        self.renewed_s = self.due_s = 0.0
        self.named: set[str] = set()
        """The machine's addresses at the last renewal."""

    @property
    def is_idle(self) -> bool:
        return self._is_waiting and not self._told.is_set()

    def resume(self, renewed_s: float, due_s: float, named: Collection[str]) -> None:
        """Continue with the values of an earlier object. `run` then begins with a look."""
        self.renewed_s, self.due_s, self.named, self._has_rested = renewed_s, due_s, set(named), True

    def look_now(self) -> None:
        self._told.set()

    def stop(self) -> None:
        """No further renewal begins."""
        self._is_stopped = True

    async def run(self) -> None:
        """Renew when a certificate is due, when the clock was put back, when this machine has an address that the API
        server's certificate must contain, and when told. The first time is a minute after the start."""
        if self._has_rested:
            await self._look()
        else:
            self.renewed_s, self.named = self._clock.now(), set(await self._find())
        while True:
            self._is_waiting = True
            with suppress(TimeoutError):
                await within(self._clock, LOOKED_AT_S, self._told.wait())
            self._is_waiting = False
            await self._look()

    async def _look(self) -> None:
        addresses, now_s = set(await self._find()), self._clock.now()
        is_due = self._told.is_set() or not self.renewed_s <= now_s < self.due_s or not addresses <= self.named
        if is_due and not self._is_stopped:
            self._told.clear()
            self.renewed_s, self.named = now_s, addresses
            self.due_s = await self._renew()


async def renew_in_process(layout: Layout, clock: Clock, restart: Callable[[str], Awaitable[None]]) -> float:
    """Renew what is due, and restart the components that read it only at their start. Returns when to renew again."""
    command = renewal_command(layout)
    process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        told, errors = await process.communicate()
    except asyncio.CancelledError:  # it must not write to a data directory that is removed or restored next
        try:
            await within(clock, FINISHED_WITHIN_S, process.wait())
        except TimeoutError:
            process.kill()
            await process.wait()
        raise
    try:
        found = json.loads(told)
        for name in found["restart"]:
            logger.info("restarting %s for new certificates or a new IP address", name)
            await restart(name)
        return float(found["due_s"])
    except (ValueError, KeyError, TypeError):
        reason = errors.decode(errors="replace").strip() or f"exit code {process.returncode}"
        logger.error("certificate renewal failed and will be retried: %s", reason)
        return clock.now() + TRIED_AGAIN_S

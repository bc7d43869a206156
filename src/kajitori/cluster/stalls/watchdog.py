"""Watches the heartbeat of a child process: reports a stall, logs its stacks, and kills the process if it is stuck."""

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.cluster.stalls.heartbeat import Heartbeat
from kajitori.cluster.stalls.suspects import Suspects
from kajitori.cluster.stalls.verdict import CHECK_S, START_LIMIT_S, Silence
from kajitori.kit import log
from kajitori.kit.clock import Clock
from kajitori.kit.system import signals
from kajitori.kit.system.children import Process
from kajitori.kit.system.inspection import read_usage, request_stacks

STACKS_AFTER_S = 20.0
"""The charged time after which the stacks are first logged. A process that is only held up is not disturbed."""
_STACKS_WAIT_S = 1.0

logger = logging.getLogger("kajitori.supervisor")


@dataclass(slots=True)
class Watchdog:
    """Watches one run of a process."""

    name: str
    process: Process
    log_file: Path
    """The process's own log."""
    on_change: Callable[[str], None]
    """Called with the description of a stall, and with an empty one when the process has recovered."""
    clock: Clock
    limit_s: float = START_LIMIT_S
    """The parent lowers this when the process is ready."""
    killed_for: str = ""
    """The stall for which the process was killed."""
    suspects: Suspects = field(default_factory=Suspects)
    """Gets the work during which the process is killed."""

    @contextmanager
    def watching(self, heartbeat: Heartbeat | None) -> Iterator[None]:
        """Watch the process during the block, and then close its heartbeat."""
        if heartbeat is None:
            yield
            return
        task = asyncio.create_task(self._watch(heartbeat), name=f"watchdog of {self.name}")
        try:
            yield
        finally:
            task.cancel()
            heartbeat.close()

    async def _watch(self, heartbeat: Heartbeat) -> None:
        while not self.killed_for:
            beats = heartbeat.beats
            await self.clock.sleep(CHECK_S)
            # A child that is still starting has not beaten yet.
            if beats and heartbeat.beats == beats:
                await self._follow_silence(heartbeat, beats)

    async def _follow_silence(self, heartbeat: Heartbeat, beats: int) -> None:
        """Returns at the next heartbeat, or when the process has been killed."""
        silence, has_logged_stacks = Silence(), False
        while heartbeat.beats == beats:
            reported = silence.report
            silence = silence.extend(read_usage(self.process.pid), heartbeat.label)
            if silence.report != reported:
                self._log(f"{self.name} is stalled: {silence.report}")
                self.on_change(silence.report)
            is_stuck = silence.charged_s >= self.limit_s
            if is_stuck or (silence.report and silence.charged_s >= STACKS_AFTER_S and not has_logged_stacks):
                await self._log_stacks(heartbeat)
                has_logged_stacks = True
            if is_stuck and heartbeat.beats == beats:
                self._kill(silence)
                return
            await self.clock.sleep(CHECK_S)
        if silence.report:
            self._log(f"{self.name} responds again")
            self.on_change("")

    def _kill(self, silence: Silence) -> None:
        self.killed_for = silence.report
        if silence.label:
            self.suspects.add(silence.label, self.clock.now())
        self.process.send_signal(signals.SIGKILL)  # the handler of SIGTERM would need the event loop
        self._log(f"killed {self.name} after a stall of {silence.length_s:.0f} s")

    async def _log_stacks(self, heartbeat: Heartbeat) -> None:
        request_stacks(self.process.pid)
        await self.clock.sleep(_STACKS_WAIT_S)
        if stacks := heartbeat.take_stacks():
            self._log(f"the stacks of {self.name}:\n{stacks}")

    def _log(self, message: str) -> None:
        with suppress(OSError):  # a full disk must not prevent the restart
            log.append_warning(self.log_file, logger.name, message)

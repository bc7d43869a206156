"""systemd's login manager, by its own commands: it delays a shutdown while a process asks for that, and announces
it."""

import asyncio
import contextlib
import json
import logging
from collections.abc import AsyncIterator
from pathlib import Path

from kajitori.kubelet.command import run

logger = logging.getLogger(__name__)

SETTINGS = Path("/run/systemd/logind.conf.d/zz-kajitori.conf")
"""The setting for how long shutdowns may be delayed, which is five seconds by default. The last file by name wins, and
unattended-upgrades brings one with 30 s. The file is gone after the next boot."""
_EARLIER_NAME = "99-kajitori.conf"
_MANAGER = ("org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager")
_RELOAD_TRIES, _RELOAD_TRY_S = 20, 0.1
SIGNAL = "type='signal',interface='org.freedesktop.login1.Manager',member='PrepareForShutdown'"


class Logind:
    def __init__(self, bus: str = "", settings: Path = SETTINGS) -> None:
        """`bus` is the address of another bus than the system's."""
        self._bus = (f"--address={bus}",) if bus else ("--system",)
        self._settings = settings
        self._lock: asyncio.subprocess.Process | None = None

    async def delay(self, grace_s: float) -> None:
        if self._lock is not None and self._lock.returncode is None:
            return
        if await self._allowed_s() < grace_s:
            await self._allow(grace_s)
        # `cat` ends, and with it the lock, when this process closes the pipe or dies.
        self._lock = await asyncio.create_subprocess_exec(
            "systemd-inhibit", "--what=shutdown", "--mode=delay", "--who=kajitori",
            "--why=pods are stopped first", "cat",
            stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL,
        )  # fmt: skip

    async def _allowed_s(self) -> float:
        """The longest delay that logind grants now."""
        code, output = await run("busctl", *self._bus, "get-property", *_MANAGER, "InhibitDelayMaxUSec")
        if code or not (microseconds := output.rpartition(" ")[2]).isdigit():
            raise OSError(f"systemd-logind does not respond: {output}")
        return int(microseconds) / 1e6

    async def _allow(self, grace_s: float) -> None:
        self._settings.parent.mkdir(parents=True, exist_ok=True)
        self._settings.write_text(f"[Login]\nInhibitDelayMaxSec={grace_s:g}\n")
        await _reload()
        for _ in range(_RELOAD_TRIES):
            if (allowed_s := await self._allowed_s()) >= grace_s:
                return
            await asyncio.sleep(_RELOAD_TRY_S)
        logger.warning(
            "shutdowns wait only %g s for pods instead of %g s, because another file sets InhibitDelayMaxSec: "
            "see `systemd-analyze cat-config systemd/logind.conf`",
            *(allowed_s, grace_s),
        )

    async def remove_settings(self) -> None:
        """Undo what `delay` has changed in logind's configuration."""
        if found := [path for path in (self._settings, self._settings.with_name(_EARLIER_NAME)) if path.exists()]:
            for path in found:
                path.unlink()
            with contextlib.suppress(OSError):
                await _reload()
                self._settings.parent.rmdir()

    async def release(self) -> None:
        if self._lock is not None and self._lock.stdin is not None:
            self._lock.stdin.close()
            await self._lock.wait()
        self._lock = None

    async def announcements(self) -> AsyncIterator[bool]:
        process = await asyncio.create_subprocess_exec(
            "busctl", *self._bus, "monitor", "--json=short", f"--match={SIGNAL}",
            stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL,
        )  # fmt: skip
        assert process.stdout is not None
        try:
            while line := await process.stdout.readline():
                if (begins := announced(line)) is not None:
                    yield begins
        finally:
            if process.returncode is None:
                process.terminate()
        raise OSError(f"busctl monitor exited ({await process.wait()}): is systemd running?")


def announced(line: bytes) -> bool | None:
    """Whether a shutdown begins, from a line of busctl's output; None when the line is about something else."""
    try:
        message = json.loads(line)
        return bool(message["payload"]["data"][0]) if message["member"] == "PrepareForShutdown" else None
    except ValueError, KeyError, TypeError, IndexError:
        return None


async def _reload() -> None:
    code, output = await run("systemctl", "kill", "--signal=HUP", "systemd-logind.service")
    if code:
        raise OSError(f"systemd-logind cannot be reloaded: {output}")

"""Rotates Envoy's access log."""

from pathlib import Path

from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty
from kajitori.network.envoy.process.admin import Admin
from kajitori.network.envoy.resources.access_log import LOG_FILE

SIZE_MAX = 32 << 20
CHECK_INTERVAL_S = 60.0


async def keep_log_small(directory: Path, admin: Admin, clock: Clock, duty: Duty) -> None:
    """Move the file aside when it has grown large, in place of the one moved before. Runs until cancelled."""
    log = directory / LOG_FILE
    while True:
        await clock.sleep(CHECK_INTERVAL_S)
        with duty.attempt():
            if log.exists() and log.stat().st_size > SIZE_MAX:
                log.replace(directory / f"{LOG_FILE}.1")
                await admin.reopen_logs()

"""Problems of scheduled backups become events and metrics."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from kajitori.app.components.backup_monitor import BackupMonitor
from kajitori.cluster.reports import BackupStatus
from kajitori.kit.clock import VirtualClock

GOOD = BackupStatus(6, "file", 7.0, "")
HANGS = None


@pytest.mark.parametrize(
    ("status", "reasons", "failed_overdue_time"),
    [
        (GOOD, [], [0, 0, 7]),
        (replace(GOOD, error="full"), ["BackupFailed"] * 2, [1, 0, 7]),
        (replace(GOOD, overdue=True), ["BackupOverdue"] * 2, [0, 1, 7]),
        (HANGS, ["BackupFailed"] * 2, [1, 0, 0]),
    ],
)
async def test_a_lasting_problem_is_reported_twice_an_hour(status, reasons, failed_overdue_time):
    clock, events = VirtualClock(), []

    async def create(_, event):
        events.append(event["reason"])

    async def read():
        return status or await asyncio.Future()

    monitor = BackupMonitor(SimpleNamespace(create=create), clock, read)
    task = asyncio.create_task(monitor.run())
    await clock.advance(3500)
    task.cancel()
    assert events == reasons
    assert [value for family in monitor.families() for _, value in family.read()] == failed_overdue_time

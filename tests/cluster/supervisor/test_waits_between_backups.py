"""The pauses of the backup schedule."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from kajitori.cluster.datadir.backups import MissingDisk
from kajitori.cluster.supervisor import backup_schedule
from kajitori.cluster.supervisor.backup_schedule import schedule_backups
from kajitori.kit.errors import CommandError


async def test_failures_back_off_and_a_missing_disk_is_logged_once_per_outage(tmp_path, monkeypatch, caplog):
    missing, failed = MissingDisk("no disk"), CommandError("full")
    attempt = AsyncMock(side_effect=[missing, missing, None, *[failed] * 6, missing, EOFError])
    monkeypatch.setattr(backup_schedule, "within", lambda _clock, _limit_s, work: work)
    clock, layout = AsyncMock(), SimpleNamespace(backup_failure=tmp_path / "failure")
    with pytest.raises(EOFError):
        await schedule_backups(layout, clock, attempt)
    assert [each.args[0] / 60 for each in clock.sleep.mock_calls] == [1, 1, 1, 1, 15, 30, 60, 120, 240, 240, 1]
    assert caplog.text.count("no disk") == 2 and layout.backup_failure.read_text() == "full"
    attempt.assert_called_with(layout, clock)

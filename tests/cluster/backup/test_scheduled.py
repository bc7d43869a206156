"""Scheduled backups: when they are due, which are kept, and what `status` shows."""

import asyncio
import json
from dataclasses import replace
from random import Random

import pytest

from kajitori.app.commands.status import cluster_status
from kajitori.cluster.backup import scheduled
from kajitori.cluster.backup.scheduled import make_scheduled_backup
from kajitori.cluster.datadir.backups import is_backup_due, list_backups
from kajitori.cluster.datadir.record import read_record, write_record
from kajitori.cluster.supervisor.backup_schedule import back_up_if_due, schedule_backups
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.kit.errors import CommandError
from tests.support.cluster.used_directory import NOW_S, RECORD, serve, used_directory


@pytest.fixture
def layout(tmp_path):
    return used_directory(tmp_path / "data")


def kept(layout):
    return [backup.number for backup in list_backups(layout, read_record(layout))]


def test_a_backup_is_due_after_the_interval_or_a_step_of_the_clock(layout):
    assert is_backup_due(layout, RECORD, NOW_S)
    for change in ({"backup_interval": 0}, {"store": "memory"}, {"control_plane": False}):
        assert not is_backup_due(layout, replace(RECORD, **change), NOW_S)
    make_scheduled_backup(layout, NOW_S)
    assert [hours for hours in (-999, 0, 5, 6) if is_backup_due(layout, RECORD, NOW_S + hours * 3600)] == [-999, 6]


def test_a_cluster_of_an_earlier_release_has_no_schedule(layout):
    layout.record.write_text(json.dumps({"format": 1}))
    assert read_record(layout).backup_interval == 0


def test_only_the_oldest_backups_of_this_cluster_are_deleted_whatever_the_clock(layout, tmp_path):
    record = replace(RECORD, backup_retention=2, backup_dir=str(tmp_path))
    for each in (layout, other := used_directory(tmp_path / "other")):
        write_record(each, record)
        make_scheduled_backup(each, NOW_S)
    (mine := list_backups(layout, record)[0].path.with_name("mine.tar.gz")).touch()
    for days in (1, 2):
        make_scheduled_backup(layout, NOW_S - days * 86400)
    assert (kept(layout), kept(other), mine.exists()) == ([2, 3], [1], True)


def test_the_size_is_bounded_and_a_failure_deletes_nothing(layout, monkeypatch):
    write_record(layout, replace(RECORD, backup_size=1))
    serve(layout, "/large", value=Random(1).randbytes(400_000))
    for _ in range(3):
        make_scheduled_backup(layout, NOW_S)
    serve(layout, "/larger", value=Random(2).randbytes(800_000))
    with pytest.raises(CommandError, match="needs 2 MiB: raise --backup-size"):
        make_scheduled_backup(layout, NOW_S)
    write_record(layout, replace(RECORD, apiserver=("--encryption-provider-config={data-dir}/settings/key.yaml",)))
    with pytest.raises(CommandError, match=r"key\.yaml is missing"):
        make_scheduled_backup(layout, NOW_S)
    monkeypatch.setattr(scheduled, "RESERVE_BYTES", 1 << 60)
    with pytest.raises(CommandError, match="free space"):
        make_scheduled_backup(layout, NOW_S)
    assert kept(layout) == [2, 3]


def test_status_shows_a_failure_until_a_retry_succeeds(layout):
    errors, clock = [], VirtualClock()

    async def attempt(*_):
        errors.append(cluster_status(layout.root).backup.error)
        if len(errors) < 3:
            raise CommandError("the disk is full")

    async def run():
        task = asyncio.create_task(schedule_backups(layout, clock, attempt))
        await clock.advance(60 + 900 + 1800 + 90)
        task.cancel()

    asyncio.run(run())
    assert errors == ["", "the disk is full", "the disk is full", ""]


@pytest.mark.slow
def test_the_supervisor_makes_a_backup_that_status_shows(layout):
    for _ in range(2):
        asyncio.run(back_up_if_due(layout, SystemClock()))
    (backup,) = list_backups(layout, RECORD)
    assert cluster_status(layout.root).backup.file == str(backup.path)

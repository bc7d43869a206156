"""Scheduled backups keep fewer generations before they leave a volume out, and never delete a volume's last one."""

import os
import shutil
from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

from kajitori.cluster.backup.health import backup_status
from kajitori.cluster.backup.scheduled import make_scheduled_backup
from kajitori.cluster.datadir.backup_ledger import read_ledger
from kajitori.cluster.datadir.backups import is_backup_due
from kajitori.cluster.datadir.record import read_record, write_record
from kajitori.kit.disk_space import MIB, SpaceLimit
from tests.support.cluster.used_directory import NOW_S, used_directory
from tests.support.cluster.volumes import RECORD, add_volume


@pytest.fixture
def layout(tmp_path, monkeypatch):
    """Its volume `pvc-a` has 2 MiB that cannot be compressed, and `pvc-b` is small."""
    monkeypatch.setattr("kajitori.kubelet.volumes.copying.source._MARGIN_S", -1)  # nothing is being written
    write_record(layout := used_directory(tmp_path / "data"), RECORD)
    layout.node("node-1").root.mkdir(parents=True)
    for name in "ab":
        add_volume(layout, name)
    (layout.volumes / "pvc-a/large").write_bytes(Random(1).randbytes(2 * MIB))
    return layout


def use_disk(layout, monkeypatch, *, total_mib, room_mib):
    """`room_mib` is what the backups have in all."""

    def room_bytes(*_):
        return int(room_mib * MIB) - sum(path.stat().st_size for path in layout.backups.rglob("*") if path.is_file())

    monkeypatch.setattr(SpaceLimit, "room_bytes", room_bytes)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=total_mib * MIB))


def back_up(layout, times=1):
    """Return the volumes of each backup that is kept, by its number."""
    for _ in range(times):
        make_scheduled_backup(layout, NOW_S)
    entries = read_ledger(layout).entries
    assert len(list(layout.backups.iterdir())) == len(entries)
    return {each.number: "".join(sorted(name[-1] for name in each.volumes)) for each in entries}


def problem_of(layout):
    return backup_status(layout, read_record(layout), NOW_S, is_running=True).problem


@pytest.mark.parametrize(("total_mib", "room_mib", "kept"), [(1000, 900, 4), (35, 30, 3), (1000, 10, 2), (7, 6, 1)])
def test_the_number_of_generations_follows_the_disk(layout, monkeypatch, total_mib, room_mib, kept):
    use_disk(layout, monkeypatch, total_mib=total_mib, room_mib=room_mib)
    assert back_up(layout, 4) == dict.fromkeys(range(5 - kept, 5), "ab")
    assert not problem_of(layout)


def test_old_generations_make_room_for_the_next(layout, monkeypatch):
    write_record(layout, replace(RECORD, backup_size=1000))
    back_up(layout, 3)
    use_disk(layout, monkeypatch, total_mib=1000, room_mib=7.5)
    assert back_up(layout) == {2: "ab", 3: "ab", 4: "ab"}


@pytest.mark.parametrize(
    ("size_mib", "room_mib", "reason"),
    [(1, 900, "only 1 MiB: raise --backup-size"), (0, 2, "only 1 MiB: free some space")],
)
def test_the_rest_is_saved_if_not_even_one_fits(layout, monkeypatch, size_mib, room_mib, reason):
    write_record(layout, replace(RECORD, backup_size=size_mib))
    use_disk(layout, monkeypatch, total_mib=1000, room_mib=room_mib)
    assert back_up(layout) == {1: "b"}
    problem = problem_of(layout)
    assert all(words in problem for words in ("claim shop/a", reason, "--backup-dir")) and "shop/b" not in problem


def test_the_objects_are_saved_even_if_each_busy_volume_outgrows_its_estimate(layout, monkeypatch):
    monkeypatch.setattr("kajitori.kubelet.volumes.copying.source._MARGIN_S", 3600)  # so each file is there twice
    shutil.copy(layout.volumes / "pvc-a/large", layout.volumes / "pvc-b")
    write_record(layout, replace(RECORD, backup_size=3))
    assert back_up(layout) == {1: ""} and "claim shop/a, claim shop/b" in problem_of(layout)


def test_the_limit_applies_to_the_compressed_size(layout):
    write_record(layout, replace(RECORD, backup_size=1))
    (layout.volumes / "pvc-a/large").write_bytes(b"x" * 2 * MIB)
    assert back_up(layout) == {1: "ab"}


def test_the_last_backup_of_a_lost_volume_outlasts_the_retention(layout):
    write_record(layout, replace(RECORD, backup_retention=1))
    back_up(layout, 2)
    shutil.rmtree(layout.volumes / "pvc-a")
    assert back_up(layout, 3) == {2: "ab", 5: "b"}
    (layout.volumes / "pvc-a").mkdir()
    assert back_up(layout) == {6: "ab"} and not problem_of(layout)


def test_an_incomplete_backup_is_repeated_only_after_a_restart(layout):
    write_record(layout, record := replace(RECORD, backup_size=1))
    back_up(layout)
    written_s = layout.backup_ledger.stat().st_mtime
    layout.supervisor_pid.touch()
    for started_s, is_due in ((written_s - 1, False), (written_s + 1, True)):
        os.utime(layout.supervisor_pid, (started_s, started_s))
        assert is_backup_due(layout, record, NOW_S) == is_due


def test_the_owner_can_leave_the_volumes_out(layout):
    write_record(layout, replace(RECORD, backup_volumes=False))
    assert back_up(layout) == {1: ""} and not problem_of(layout)

"""Backups delete only their own old archives and abandoned drafts."""

import socket
from hashlib import sha256
from types import SimpleNamespace

import pytest

from kajitori.cluster.backup import save, scheduled
from kajitori.cluster.datadir.backup_ledger import Entry, Ledger, write_ledger
from kajitori.cluster.datadir.layout import Layout
from tests.support.bystanders import CleanUp

DRAFT = f"cluster.backups/.kajitori-backup@{socket.gethostname()}"
ARCHIVES = [f"cluster.backups/00000{number}-20260101T000000Z.tar.gz" for number in (1, 2, 3)]


def rotate(root):
    entries = (Entry(number, len(name), sha256(name.encode()).hexdigest()) for number, name in enumerate(ARCHIVES, 1))
    write_ledger(Layout(root), Ledger(Layout(root).backups, tuple(entries)))
    scheduled._Generations(Layout(root), SimpleNamespace(backup_dir="", backup_retention=2, backup_size=1)).rotate(())


def start_two_backups(root):
    with save._scratch_directory(root / "cluster.backups") as first, save._scratch_directory(root / "cluster.backups"):
        assert first.is_dir()


CLEAN_UPS = [
    CleanUp(rotate, ARCHIVES[:1], [*ARCHIVES[1:], f"{ARCHIVES[0]}.keep", "cluster.backups/000000-mine.tar.gz"]),
    CleanUp(
        start_two_backups,
        [f"{DRAFT}@1/a"],
        [f"{DRAFT}2@1/a", f"{DRAFT}@2 -> cluster.backups/mine", "cluster.backups/mine/a"],
    ),
]


@pytest.mark.parametrize("clean_up", CLEAN_UPS)
async def test_clean_up_removes_only_its_own_files(tmp_path, clean_up):
    await clean_up.assert_only_own_files_are_removed(tmp_path)

"""The names of scheduled backups, and when the next is due. The supervisor imports this."""

import re
import socket
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.sandbox import PRIVATE_DIRECTORIES, this_sandbox
from kajitori.kit.errors import CommandError
from kajitori.kit.system.support import HAS_CONTAINERS

_NAME = re.compile(r"(\d{6,})-(\d{8}T\d{6}Z)\.tar\.gz")


class Backup(NamedTuple):
    """Backups are ordered by their number, because the clock may have been wrong."""

    number: int
    time_s: float
    size_bytes: int
    path: Path


def can_back_up(record: ClusterRecord) -> bool:
    return HAS_CONTAINERS and record.role.is_server and record.store != "memory"


def backup_directory(layout: Layout, record: ClusterRecord) -> Path:
    """Clusters and machines that share a --backup-dir must not delete each other's backups."""
    if not record.backup_dir:
        return layout.backups
    return Path(record.backup_dir, f"{socket.gethostname()}-{layout.root.name}-{layout.runtime.name}")


def check_backup_dir(record: ClusterRecord) -> None:
    """It is never created, because its disk may not be mounted. Raises CommandError."""
    if not record.backup_dir:
        return
    if not can_back_up(record):
        raise CommandError("--backup-dir: backups need Linux, and a datastore that is not in memory")
    if not Path(record.backup_dir).is_dir():
        raise CommandError(f"--backup-dir {record.backup_dir} is not a directory: create or mount it")
    if this_sandbox() and str(Path(record.backup_dir).resolve()) in PRIVATE_DIRECTORIES:
        raise CommandError(f"--backup-dir: this cluster has its own, temporary {record.backup_dir}: choose another")


def list_backups(layout: Layout, record: ClusterRecord) -> list[Backup]:
    """The oldest comes first. Files with other names are the user's."""
    found = []
    with suppress(OSError):
        for path in backup_directory(layout, record).iterdir():
            if match := _NAME.fullmatch(path.name):
                with suppress(FileNotFoundError, ValueError):
                    time_s = datetime.fromisoformat(match[2]).timestamp()
                    found.append(Backup(int(match[1]), time_s, path.stat().st_size, path))
    return sorted(found)


def last_backup(layout: Layout, record: ClusterRecord) -> Backup | None:
    return max(list_backups(layout, record), default=None)


def next_backup_path(layout: Layout, record: ClusterRecord, now_s: float) -> Path:
    last = last_backup(layout, record)
    name = f"{last.number + 1 if last else 1:06}-{datetime.fromtimestamp(now_s, UTC):%Y%m%dT%H%M%SZ}.tar.gz"
    return backup_directory(layout, record) / name


def is_backup_due(layout: Layout, record: ClusterRecord, now_s: float) -> bool:
    if not (record.backup_interval and can_back_up(record)):
        return False
    last = last_backup(layout, record)
    return last is None or abs(now_s - last.time_s) >= record.backup_interval * 3600

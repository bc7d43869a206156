"""Makes one scheduled backup, and deletes the oldest ones.

The supervisor runs `python -m kajitori.cluster.backup.scheduled DATA_DIR`, so that it does not keep these modules.
"""

import os
import shutil
import sys
import time
from pathlib import Path

from kajitori.cluster.backup.save import as_command_error, back_up
from kajitori.cluster.datadir.backups import check_backup_dir, list_backups, next_backup_path
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.kit.errors import CommandError

RESERVE_BYTES = 64 << 20
"""A backup leaves this much of the disk to the datastore."""


def make_scheduled_backup(layout: Layout, now_s: float) -> None:
    """No backup is deleted before the new one is verified and on disk. Raises CommandError."""
    record = require_record(layout)
    check_backup_dir(record)
    archive = next_backup_path(layout, record, now_s)
    with as_command_error(archive, "choose another --backup-dir"):
        archive.parent.mkdir(mode=0o700, exist_ok=True)
        _require_space(layout, archive.parent)
        size_bytes = back_up(layout.root, archive)
        if size_bytes > record.backup_size << 20:
            archive.unlink()
            raise CommandError(f"one backup needs {(size_bytes >> 20) + 1} MiB: raise --backup-size")
        _delete_oldest(layout, record)


def _require_space(layout: Layout, directory: Path) -> None:
    """The datastore is copied first, and the archive may be as large again."""
    files = (layout.store, Path(f"{layout.store}-wal"), layout.etcd.data / "member" / "snap" / "db")
    needed = 2 * sum(file.stat().st_size for file in files if file.exists()) + RESERVE_BYTES
    if shutil.disk_usage(directory).free < needed:
        raise CommandError(f"{directory} needs {needed >> 20} MiB of free space: free some, or set --backup-dir")


def _delete_oldest(layout: Layout, record: ClusterRecord) -> None:
    total_bytes = 0
    for count, backup in enumerate(reversed(list_backups(layout, record)), 1):
        total_bytes += backup.size_bytes
        if count > record.backup_retention or total_bytes > record.backup_size << 20:
            backup.path.unlink()


def main() -> None:
    os.nice(10)
    try:
        make_scheduled_backup(Layout(Path(sys.argv[1])), time.time())
    except CommandError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()

"""Makes one scheduled backup, and deletes the oldest of those in the ledger.

The supervisor runs `python -m kajitori.cluster.backup.scheduled DATA_DIR`, so that it does not keep these modules.
"""

import hashlib
import math
import shutil
import sys
import time
from collections.abc import Collection, Iterable
from pathlib import Path

from kajitori.cluster.backup.save import Backup, TooLarge, as_command_error, datastore_bytes, preparing_backup
from kajitori.cluster.datadir.backup_ledger import Entry, Ledger, write_ledger
from kajitori.cluster.datadir.backups import (
    check_backup_dir,
    claim_directory,
    list_backups,
    next_backup,
    require_backup_disk,
)
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.kit.disk_space import MIB, describe_size
from kajitori.kit.errors import CommandError

DISK_SHARE = 1 / 5
"""Without --backup-size, older backups are kept while all together take at most this share of their disk."""
_OTHER_DIRECTORY = "choose another --backup-dir"
_REMEDIES = "name another disk with --backup-dir, or back up volumes yourself and set --backup-volumes=false"


def make_scheduled_backup(layout: Layout, now_s: float) -> None:
    """The latest backup of the objects and of each volume is deleted only when a newer one is verified and on disk.
    Raises CommandError. Volumes that could not be saved are noted in the ledger."""
    record = require_record(layout)
    require_backup_disk(layout, record)
    check_backup_dir(record)
    with as_command_error(Path(record.backup_dir or layout.backups), _OTHER_DIRECTORY):
        generations = _Generations(layout, record)
        number, archive = next_backup(generations.directory, now_s)
        generations.make_room(2 * datastore_bytes(layout))
        with preparing_backup(layout, generations.directory, volumes=record.backup_volumes) as backup:
            _write_what_fits(backup, archive, generations)
        try:
            generations.add(number, archive, backup)
        except OSError:
            archive.unlink()  # or each retry would leave one that nothing rotates
            raise
        generations.rotate({each.name for each in backup.volumes.failures})
    backup.report_saved()


def _write_what_fits(backup: Backup, archive: Path, generations: _Generations) -> None:
    """Write the backup, and after each attempt that is too large, leave out more volumes. Only an attempt shows how far
    the data can be compressed, and how much of it changes meanwhile."""
    volumes, budget_bytes = backup.volumes, generations.single_limit_bytes()
    while volumes.included:
        generations.make_room(min(backup.size_bytes, budget_bytes) + MIB)
        room_bytes = generations.room_bytes()
        if backup.size_bytes > room_bytes:  # an attempt that will probably fail must not crowd the pods
            room_bytes //= 2
        limit_bytes = max(min(budget_bytes, room_bytes), 0)
        try:
            backup.write_file(archive, _OTHER_DIRECTORY, limit_bytes)
            return
        except TooLarge:
            remedy = "raise --backup-size" if limit_bytes == backup.record.backup_size * MIB > 0 else "free some space"
            reason = (
                f"a backup in {generations.directory} may take only {describe_size(limit_bytes)}: {remedy}, {_REMEDIES}"
            )
            volumes.keep_within(min(limit_bytes - backup.objects_bytes, volumes.size_bytes - 1), reason)
    backup.write_file(archive, _OTHER_DIRECTORY, backup.record.backup_size * MIB or math.inf)


class _Generations:
    """The scheduled backups that this server may delete, and their budget. Methods raise OSError."""

    def __init__(self, layout: Layout, record: ClusterRecord) -> None:
        self._layout, self._record = layout, record
        self._ledger = claim_directory(layout, record)
        self.directory = self._ledger.directory
        if not record.backup_dir:
            self.directory.mkdir(mode=0o700, exist_ok=True)
        self._paths = {each.number: each.path for each in list_backups(layout, record)}
        self._entries = [each for each in self._ledger.entries if each.number in self._paths]
        """The oldest comes first."""

    def room_bytes(self) -> int:
        return read_space_limit(self._layout).room_bytes(self.directory)

    def single_limit_bytes(self) -> int:
        """By default, half of the space that backups can have, so that the next one fits beside this one."""
        available_bytes = self.room_bytes() + sum(each.size_bytes for each in self._entries)
        return self._record.backup_size * MIB or max(available_bytes // 2, 0)

    def _total_limit_bytes(self) -> float:
        of_disk = math.inf if self._record.backup_size else shutil.disk_usage(self.directory).total * DISK_SHARE
        return min(self.single_limit_bytes(), of_disk)

    def _select_spare(self) -> list[Entry]:
        """Return the backups that have nothing of which there is no later one."""
        latest = self._select_latest({name for each in self._entries for name in each.volumes})
        return [each for each in self._entries if each not in latest]

    def _select_latest(self, volumes: Collection[str]) -> set[Entry]:
        """Return the latest backup, and the latest one of each of these volumes."""
        of_volumes = {name: each for each in self._entries for name in each.volumes if name in volumes}
        return {*self._entries[-1:], *of_volumes.values()}

    def make_room(self, size_bytes: int) -> None:
        """Delete the oldest backups until this much can be written, if that is possible."""
        spare = self._select_spare()
        if self.room_bytes() + sum(each.size_bytes for each in spare) >= size_bytes:
            for entry in spare:
                if self.room_bytes() < size_bytes:
                    self._delete([entry])

    def add(self, number: int, archive: Path, backup: Backup) -> None:
        saved = tuple(each.volume.name for each in backup.volumes.included)
        self._paths[number] = archive
        self._entries.append(Entry(number, archive.stat().st_size, _hash_file(archive), saved))
        self._ledger = self._ledger._replace(omitted="; ".join(backup.volumes.describe_failures()))
        self._save()

    def rotate(self, unsaved: Collection[str]) -> None:
        """Delete the backups beyond the number and the budget, but not the last one of a volume in `unsaved`."""
        needed, limit_bytes = self._select_latest(unsaved), self._total_limit_bytes()
        total_bytes = 0
        excess = []
        for count, entry in enumerate(reversed(self._entries), 1):
            total_bytes += entry.size_bytes
            if entry not in needed and (count > self._record.backup_retention or total_bytes > limit_bytes):
                excess.append(entry)
        self._delete(excess)

    def _delete(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            if _hash_file(self._paths[entry.number]) == entry.sha256:  # otherwise, it is somebody else's file
                self._paths[entry.number].unlink()
            self._entries.remove(entry)
        self._save()

    def _save(self) -> None:
        write_ledger(self._layout, Ledger(self.directory, tuple(self._entries), self._ledger.omitted))


def _hash_file(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def main() -> None:
    # This process keeps the usual priority, because a slow last pass would prolong the pause of containers.
    try:
        make_scheduled_backup(Layout(Path(sys.argv[1])), time.time())
    except CommandError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()

"""Whether scheduled backups work. `status`, the events and the metrics all show this result."""

from kajitori.cluster.datadir.backups import (
    MissingDisk,
    last_backup,
    list_unowned_backups,
    omitted_by_last,
    require_backup_disk,
    start_time_s,
)
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.reports import BackupStatus

LATE_S = 3600.0
"""A backup is overdue this long after it was due."""
CATCH_UP_S = 180.0
"""The time that a server has after its start for a backup that it missed while it was stopped."""


def backup_status(layout: Layout, record: ClusterRecord, now_s: float, *, is_running: bool) -> BackupStatus:
    last = last_backup(layout, record)
    is_overdue = False
    if is_running and record.backup_interval:
        started_s = start_time_s(layout, now_s)
        due_s = last.time_s + record.backup_interval * 3600 if last else started_s
        is_overdue = now_s > max(due_s + LATE_S, started_s + CATCH_UP_S)
    return BackupStatus(
        record.backup_interval,
        str(last.path) if last else "",
        last.time_s if last else None,
        _read_error(layout, record) if record.backup_interval else "",
        overdue=is_overdue,
        unowned=[str(each.path) for each in list_unowned_backups(layout, record)],
    )


def _read_error(layout: Layout, record: ClusterRecord) -> str:
    try:
        require_backup_disk(layout, record)
        return layout.backup_failure.read_text(errors="replace")
    except MissingDisk as error:
        return str(error)
    except OSError:
        omitted = omitted_by_last(layout, record)
        return omitted and f"it lacks the data of {omitted}. `kajitori restart` repeats it"

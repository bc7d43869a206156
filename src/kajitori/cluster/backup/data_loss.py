"""`kajitori up --accept-data-loss` continues with what is left of a cluster. It deletes nothing."""

import os
from dataclasses import replace

from kajitori.cluster.datadir.backup_ledger import disown_backups
from kajitori.cluster.datadir.datastore_check import datastore_fault, reached_revision, reject_lost_state
from kajitori.cluster.datadir.etcd_identity import read_identity, write_identity
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.known_servers import read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import lock_data_dir
from kajitori.cluster.datadir.lost_state import begin_first_start, lost_keys, set_aside
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import known_members, member_address, member_name, peer_url, write_initial_cluster
from kajitori.kit.errors import CommandError
from kajitori.storage.interface import StorageError
from kajitori.storage.sqlite_file import RESTORED_SKIP, skip_revisions, stored_revision, unavailable


def accept_data_loss(layout: Layout, record: ClusterRecord) -> None:
    """`record` is the stored one, unless that is lost. Raises CommandError."""
    held = lock_data_dir(layout)
    try:
        _reject_second_cluster(layout, record)
        if _has_lost_state(layout, record):
            disown_backups(layout)
        reached = reached_revision(layout)
        if datastore_fault(layout, record):
            _discard_datastore(layout, record)
        if record.store == "sqlite" or layout.store.exists():
            _skip_lost_revisions(layout, reached)
        if record.has_external_etcd:
            write_identity(layout, replace(read_identity(layout), is_loss_accepted=True))
        begin_first_start(layout)
    except OSError as error:
        raise CommandError(about_file(error, layout.root)) from error
    except StorageError as error:
        raise CommandError(str(error)) from error
    finally:
        os.close(held)


def _has_lost_state(layout: Layout, record: ClusterRecord) -> bool:
    """A rollback of etcd shows only when it runs, so it is assumed."""
    try:
        reject_lost_state(layout, record)
    except CommandError:
        return True
    return record.runs_etcd


def _reject_second_cluster(layout: Layout, record: ClusterRecord) -> None:
    has_others = max(len(known_members(layout)), len(read_servers(layout.servers))) > 1
    if record.runs_etcd and has_others and (datastore_fault(layout, record) or lost_keys(layout)):
        raise CommandError(
            "this would start a second cluster beside the other servers: copy lost keys from one of them, and resync "
            "lost objects with `kajitori store rejoin`"
        )


def _skip_lost_revisions(layout: Layout, reached: int) -> None:
    """Clients and the journal know the lost revisions, which must not get other content."""
    with unavailable(layout.store):
        revision = stored_revision(layout.store) or 0
    if revision < reached:
        _reject_hiding_etcd(layout)
        set_aside(layout, sorted(layout.root.glob(f"{layout.journal.name}*")))
        skip_revisions(layout.store, 0, reached + RESTORED_SKIP)


def _discard_datastore(layout: Layout, record: ClusterRecord) -> None:
    _reject_hiding_etcd(layout)
    set_aside(layout, [*sorted(layout.root.glob(f"{layout.store.name}*")), layout.etcd.data])
    if record.runs_etcd:
        write_initial_cluster(layout, {member_name(record): peer_url(member_address(record))}, joins=False)


def _reject_hiding_etcd(layout: Layout) -> None:
    if layout.etcd.has_data:
        raise CommandError(
            f"the objects are in {layout.etcd.data}: use --store etcd, and move {layout.store} away if it exists"
        )

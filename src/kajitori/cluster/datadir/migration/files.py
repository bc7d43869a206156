"""Converts the files of earlier releases in a stopped data directory or an unpacked backup.

A step recognizes its old form by the files alone, and leaves nothing half done that looks complete. So the migration
can be killed at any point, and repeated. `up` must not load SQLite without need, so steps import it late.
"""

import hashlib
import shutil
from contextlib import closing, suppress

from kajitori.cluster.datadir.checksums import with_checksum
from kajitori.cluster.datadir.data_dir import volume_directories
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.lost_state import uses_sqlite
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_inventory import write_volume_list
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.storage.revision_mark import read_mark, write_mark

_ENVOY_FILES = ("clusters.json", "listeners.json", "routes.json")
_ENVOY_DIRECTORIES = ("certificates", "endpoints", "routes")
_AUDIT_POLICIES = (
    "88a57593d898b1a20e22193aa5b2e7ac5abb00cb2c25006a477ca8e75288932a",
    "2a13300d45a8d09560794c8f164cb53c8b6a8c036cb0e12b5f81677910df7a5b",
    "7ae14f76e04488f46df9a6655f3f3efb002351617ff18d6b03e91beeefda662e",
)
"""The SHA-256 of the default policies that had no checksum."""


def migrate(layout: Layout, record: ClusterRecord) -> None:
    """Bring the files to today's form. No process of the cluster may run. Raises CommandError."""
    try:
        if _lacks_revision_mark(layout, record):
            _write_revision_mark(layout)
        if _lacks_volume_list(layout, record):
            _write_volume_list(layout, record)
        for node in layout.node_folders():
            _remove_envoy_files(layout, node)
            _remove_registry_links(layout, node)
    except OSError as error:
        raise CommandError(f"cannot upgrade the data directory: {about_file(error, layout.root)}") from error
    _mark_default_audit_policy(layout)


def migration_loads_sqlite(layout: Layout, record: ClusterRecord) -> bool:
    return _lacks_revision_mark(layout, record) or _lacks_volume_list(layout, record)


def _lacks_revision_mark(layout: Layout, record: ClusterRecord) -> bool:
    is_checked = uses_sqlite(layout, record) or record.has_external_etcd
    return is_checked and layout.journal.exists() and read_mark(layout.revision_mark) is None


def _write_revision_mark(layout: Layout) -> None:
    """Earlier releases noted only in the journal which revision the datastore has reached."""
    import apsw

    from kajitori.storage.sqlite_file import open_reader

    with suppress(apsw.Error), closing(open_reader(layout.journal)) as journal:
        # A mark of 0 would say that the cluster has never run.
        if position := int(journal.execute("SELECT value FROM meta WHERE name = 'position'").get or 0):
            write_mark(layout.revision_mark, position)


def _lacks_volume_list(layout: Layout, record: ClusterRecord) -> bool:
    if not record.nodes or layout.volume_list.exists() or not layout.store.exists():
        return False
    return bool(volume_directories(layout))


def _write_volume_list(layout: Layout, record: ClusterRecord) -> None:
    """Earlier releases kept no list. If the objects cannot be read here, the node writes it when it starts."""
    from kajitori.cluster.datadir.stored_objects import stored_volumes
    from kajitori.storage.interface import StorageError

    with suppress(StorageError):
        if (volumes := stored_volumes(layout.store, record)) is not None:
            write_volume_list(layout, volumes)


def _remove_envoy_files(layout: Layout, node: str) -> None:
    """Earlier releases gave Envoy its resources in files, private keys among them."""
    directory = layout.node(node).root / "ingress"
    for name in _ENVOY_FILES:
        if (directory / name).exists():
            (directory / name).unlink()
    for name in _ENVOY_DIRECTORIES:
        if (directory / name).exists():
            shutil.rmtree(directory / name)


def _remove_registry_links(layout: Layout, node: str) -> None:
    """Earlier releases linked to the host's settings of registries, which the node would now overwrite."""
    for entry in (layout.node(node).containerd / "certs.d").glob("*"):
        if entry.is_symlink():
            entry.unlink()


def _mark_default_audit_policy(layout: Layout) -> None:
    """With a checksum, the API server recognizes the file as unedited, and replaces it with today's default."""
    path = layout.settings / "audit-policy.yaml"
    try:
        policy = path.read_bytes()
    except OSError:
        return  # reading the configuration reports it, if the file is in use
    if hashlib.sha256(policy).hexdigest() not in _AUDIT_POLICIES:
        return
    try:
        replace_file(path.resolve(), with_checksum(policy), path.stat().st_mode & 0o777, durable=True)
    except OSError as error:  # the owner may have protected it
        warn(f"{path} omits some changes, and cannot be upgraded ({error.strerror}): make it writable, and restart")

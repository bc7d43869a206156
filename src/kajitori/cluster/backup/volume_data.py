"""Takes the inventory of volumes with the newest objects: those of the API server, a datastore or a backup."""

import asyncio
import os
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

import orjson

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.meta import annotations_of
from kajitori.api.objects import local_path
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.claim_history import read_history
from kajitori.cluster.datadir.claim_rule import History
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.stored_objects import KEY_PREFIX, read_objects, read_volumes, stored_volumes
from kajitori.cluster.datadir.volume_claims import read_claims
from kajitori.cluster.datadir.volume_disk import purged_volumes
from kajitori.cluster.datadir.volume_inventory import Volume, is_same_place, take_inventory
from kajitori.cluster.datadir.volume_objects import is_own_volume, own_volumes, record_history
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.storage.interface import Put, StorageError
from kajitori.storage.sqlite import SqliteStorage

RESPONSE_LIMIT_S = 5.0


def read_inventory(layout: Layout, record: ClusterRecord, store: Path | None = None) -> list[Volume]:
    """Return the inventory. `store` is a copy of the datastore, if the caller has one. Raises OSError."""
    objects = None
    with suppress(StorageError):
        objects = stored_volumes(store or layout.store, record)
    if objects is None and is_running(layout):
        with suppress(CommandError, TimeoutError):
            listed = ask(layout, lambda client: asyncio.wait_for(client.list(PERSISTENT_VOLUME), RESPONSE_LIMIT_S))
            objects = own_volumes(record, listed.items)
    return take_inventory(layout, objects)


def update_history(layout: Layout, record: ClusterRecord) -> History:
    """Record the bindings of a stopped machine's objects, if they can be read, and return the history of its claims.
    Otherwise, the node does that when it starts. Raises OSError."""
    volumes = None
    with suppress(StorageError):
        volumes = read_volumes(layout.store)
    return read_history(layout.volumes) if volumes is None else record_history(layout, record, volumes)


def relocate_volumes(layout: Layout, record: ClusterRecord, store: Path, names: Collection[str]) -> None:
    """Point these PersistentVolumes in a backup's `store` at this data directory, and those whose directory has yet to
    be created. Raises StorageError."""
    changes = []
    for name, volume in read_objects(store, PERSISTENT_VOLUME.plural):
        path = str(layout.volumes / name)
        is_here = name in names or local_path.NEW_ANNOTATION in annotations_of(volume)
        if not (is_here and is_own_volume(record, volume)):
            continue
        if not is_same_place(earlier := Path(local_path.path_of(volume)), Path(path)) and os.path.lexists(earlier):
            progress(f"pods will use {path}; {earlier} is unchanged")
        before = orjson.dumps(volume)
        (volume["spec"].get(local_path.LOCAL) or volume["spec"][local_path.HOST_PATH])["path"] = path
        for source in map(Path, local_path.being_cloned(volume)):
            if source.name in names:
                volume["metadata"]["annotations"][local_path.SOURCE_ANNOTATION] = str(layout.volumes / source.name)
        if orjson.dumps(volume) != before:
            changes.append(Put(KEY_PREFIX.format(PERSISTENT_VOLUME.plural) + name, orjson.dumps(volume)))
    if changes:
        asyncio.run(_write(store, changes))


async def _write(store: Path, changes: Sequence[Put]) -> None:
    storage = await SqliteStorage.open(store)
    try:
        for change in changes:
            await storage.commit(change)
    finally:
        await storage.close()


def describe_purged(layout: Layout, record: ClusterRecord) -> list[str]:
    """One line for each volume whose data a purge deletes: its directory and its claim. A link loses no data."""
    notes = {layout.node_files(node).name: f" (hostPath volumes of {node})" for node in layout.node_folders()}
    notes |= {name: f" (formerly claim {claim})" for name, claim in read_claims(layout.volumes).items()}
    lines = []
    for volume in purged_volumes(layout, read_inventory(layout, record)):
        if not volume.entry.is_symlink():
            note = f" ({volume.title})" if volume.declared else notes.get(volume.name, "")
            lines.append(f"{volume.entry.resolve()}{note}")
    return lines

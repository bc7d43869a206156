"""Reads objects from a SQLite datastore, without an API server."""

from collections.abc import Iterator
from pathlib import Path

import orjson

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.meta import Object
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_inventory import VolumeObject
from kajitori.cluster.datadir.volume_objects import own_volumes
from kajitori.storage.copying import read_records

KEY_PREFIX = "/registry/core/{}/"


def read_objects(store: Path, plural: str) -> Iterator[tuple[str, Object]]:
    """Yield the objects of a core kind with their names. An encrypted object is empty. Raises StorageError."""
    prefix = KEY_PREFIX.format(plural)
    for record in read_records(store, prefix) if store.exists() else ():
        document = orjson.loads(record.value) if record.value.startswith(b"{") else {"metadata": {}}
        yield record.key.removeprefix(prefix), document


def read_volumes(store: Path) -> list[Object] | None:
    """Return all PersistentVolumes; None if the file is missing or encrypts them. Raises StorageError."""
    volumes = [volume for _, volume in read_objects(store, PERSISTENT_VOLUME.plural)]
    return volumes if store.exists() and all("spec" in each for each in volumes) else None


def stored_volumes(store: Path, record: ClusterRecord) -> list[VolumeObject] | None:
    """Return this machine's volumes in a SQLite file; None if it is missing or encrypts them. Raises StorageError."""
    volumes = read_volumes(store)
    return None if volumes is None else own_volumes(record, volumes)

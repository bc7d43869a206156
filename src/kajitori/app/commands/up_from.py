"""`kajitori up --from` creates a cluster whose datastore holds the copy of another."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

from kajitori.app.commands.copying import copy_of, show_report, without_webhooks
from kajitori.clone.build import Copy
from kajitori.clone.settings import CONTROLLERS
from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import StorageError


def reject_existing(layout: Layout) -> None:
    """Raises CommandError unless the data directory is new or empty."""
    if any(path not in (layout.sandbox.root, layout.start_lock) for path in data_dir.entries(layout)):
        raise CommandError(
            f"--from needs a new cluster, but {layout.root} is not empty: choose another --name or --data-dir. To "
            "start an existing copy again, omit --from"
        )


def as_copy(record: ClusterRecord) -> ClusterRecord:
    """The record with the settings of a copy. Raises CommandError."""
    if record.store != "sqlite":
        raise CommandError(f"--store {record.store}: a copy is kept in SQLite; omit --store, or use `kajitori test`")
    if any(":" in each.services for each in record.ranges):
        raise CommandError("--from: simulated pods have only IPv4 addresses; omit the IPv6 ranges")
    chosen = () if Flags(record.controllers).list("controllers") else (f"--controllers={','.join(CONTROLLERS)}",)
    return replace(
        record, is_copy=True, apiserver=without_webhooks(record.apiserver), controllers=(*record.controllers, *chosen)
    )


def read_copy(origin: str, record: ClusterRecord) -> Copy:
    """Raises CommandError."""
    others = json.loads(record.node_groups) if record.node_groups else record.simulated_nodes
    return copy_of(origin, others, record.ranges[0].services)


def store_copy(copy: Copy, layout: Layout) -> None:
    """Raises CommandError."""
    try:
        replace_file(layout.unfinished_copy, b"", durable=True)
        asyncio.run(_write(copy, layout.store))
        layout.unfinished_copy.unlink()
        show_report(copy, layout)
    except OSError as error:
        raise CommandError(about_file(error, layout.root)) from error
    except StorageError as error:
        raise CommandError(f"cannot store the copy: {error}") from error


async def _write(copy: Copy, path: Path) -> None:
    storage = await open_storage(path)
    try:
        await copy.write(storage)
    finally:
        await storage.close()

"""The data directory of a cluster that has served, without any process."""

import asyncio
from pathlib import Path

from kajitori.app.components.datastore import open_sqlite
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.lost_state import begin_first_start
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.storage.interface import Put
from tests.support.cluster.admin_key import shared_admin_key

NOW_S = 1_800_000_000.0
RECORD = ClusterRecord(nodes=0)


def used_directory(root: Path) -> Layout:
    root.mkdir()
    begin_first_start(layout := Layout(root))
    write_record(layout, RECORD)
    prepare(layout, RECORD, NOW_S, shared_admin_key)
    serve(layout, "/first")
    return layout


def serve(layout: Layout, *keys: str, value: bytes = b"value", before_stop=lambda: None) -> list[str]:
    """Opens the datastore as the API server does, and writes the keys. Returns all keys."""

    async def run() -> list[str]:
        storage = await open_sqlite(layout, RECORD)
        for key in keys:
            await storage.commit(Put(key, value))
        await storage.compact(1)  # the writer takes this after it has advanced the mark
        before_stop()
        page = await storage.scan("/")
        await storage.close()
        return [record.key for record in page.records]

    return asyncio.run(run())

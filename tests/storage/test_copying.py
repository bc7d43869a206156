"""A store moves into etcd and back: all objects stay, and revisions go on."""

import asyncio

import apsw
import pytest

from kajitori.kit.clock import SystemClock
from kajitori.storage.copying import copy_to_etcd, copy_to_sqlite
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.interface import ABSENT, CannotOpen, Compacted, Conflict, Delete, Put
from kajitori.storage.sqlite import SqliteStorage

pytestmark = pytest.mark.slow

OLD = 5_000_000


async def filled(path, count: int) -> SqliteStorage:
    """A store at a high revision."""
    store = await SqliteStorage.open(path)
    await store.close()
    connection = apsw.Connection(str(path))
    connection.execute("UPDATE meta SET value = ? WHERE name IN ('revision', 'oldest')", (OLD,))
    connection.close()
    store = await SqliteStorage.open(path)
    await asyncio.gather(*(store.commit(Put(f"/things/{n:05}", f"value {n}".encode())) for n in range(count)))
    await store.commit(Delete("/things/00000"))
    return store


def values(page) -> dict[str, bytes]:
    return {record.key: record.value for record in page.records}


async def test_a_store_moves_into_etcd_and_back(etcd, connected, tmp_path):
    before = await filled(tmp_path / "before.db", 2_500)
    last, there = await before.revision(), await before.scan("")
    target = await connected(etcd.address)
    await target.close()
    target = EtcdStorage(EtcdAddress.parse(etcd.address), SystemClock())
    assert await copy_to_etcd(before, target, skipped=7) == 2_499
    await target.close()

    moved = await connected(etcd.address)
    page = await moved.scan("")
    assert values(page) == values(there)
    assert min(record.modified for record in page.records) > last
    assert await moved.revision() > last + 7
    for known in (last, last - 1, 3):
        with pytest.raises(Compacted):
            await anext(moved.watch("", known))
        with pytest.raises(Compacted):
            await moved.read("/things/00001", known)
    with pytest.raises(Conflict):
        await moved.commit(Put("/things/00001", b"late"), there.records[0].modified)
    with pytest.raises(Conflict):
        await moved.commit(Put("/things/00001", b"late"), ABSENT)
    events = moved.watch("", page.revision)
    record = page.records[0]
    revision = await moved.commit(Put(record.key, b"new"), record.modified)
    event = await anext(events)
    assert (event.revision, event.previous, event.record.value) == (revision, record, b"new")
    assert (await moved.read(record.key, page.revision)).value == record.value
    assert await moved.history("", page.revision, revision, 10) == [event]
    with pytest.raises(CannotOpen, match="already has objects"):
        await copy_to_etcd(before, moved)

    assert await copy_to_sqlite(moved, tmp_path / "after.db") == 2_499
    back = await SqliteStorage.open(tmp_path / "after.db")
    assert values(await back.scan("")) == values(await moved.scan(""))
    assert await back.revision() > await moved.revision()
    assert await back.commit(Delete(record.key)) == await back.revision()
    for store in (before, moved, back):
        await store.close()

"""The store that a tab saves and restores."""

import orjson
import pytest

from kajitori.learn.playground import store
from kajitori.learn.playground.store import SavedStorage
from kajitori.storage.interface import Delete, Put, TooLarge

POD = "/registry/core/pods/default/"


def saved(*changes):
    """The content of the page's database after these changes."""
    records = {key: row for each in changes for key, row in each["records"].items()}
    document = {"revision": changes[-1]["revision"], "records": {key: row for key, row in records.items() if row}}
    return orjson.loads(orjson.dumps(document))


async def test_the_saved_changes_restore_the_records_and_the_revision():
    first = SavedStorage({})
    for change in (Put("/a", b"1"), Put("/b", b"2"), Put("/a", b"\xff\0" + "舵".encode())):
        await first.commit(change)
    earlier = first.take_changes()
    await first.commit(Delete("/b"))
    second = SavedStorage(saved(earlier, first.take_changes()))
    assert first.take_changes() is None
    assert await second.scan("/") == await first.scan("/")
    assert await second.commit(Put("/c", b"")) == await first.revision() + 1


async def test_a_full_store_rejects_only_new_objects(monkeypatch):
    monkeypatch.setattr(store, "PODS_MAX", 1)
    monkeypatch.setattr(store, "BYTES_MAX", 10)

    first = SavedStorage({})
    await first.commit(Put(f"{POD}a", b"12345"))
    second = SavedStorage(saved(first.take_changes()))
    for change in (Put(f"{POD}b", b""), Put("/other", b"123456")):
        with pytest.raises(TooLarge, match="at most 1 pods"):
            await second.commit(change)
    for change in (Put("/other", b"1"), Put(f"{POD}a", b"x" * 20), Delete(f"{POD}a"), Put(f"{POD}b", b"x" * 9)):
        await second.commit(change)

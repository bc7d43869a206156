"""`up --secure-defaults` leaves no plain Secret in the files of an existing datastore."""

import asyncio
from pathlib import Path

import pytest

from kajitori.api.kinds.core import SECRET
from kajitori.apiserver.encryption.configuration import read_encryption
from kajitori.apiserver.store.documents import encode, key_in_store
from kajitori.app.commands.plain_secrets import erase_plain_secrets
from kajitori.app.settings.secure_defaults import ENCRYPTION, secured
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.storage.copying import read_records
from kajitori.storage.interface import Delete, Put
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_file import stored_revision

PLAIN, PASSWORD = ClusterRecord(nodes=0), "correct-horse"


def secret(name: str, value: str) -> Put:
    document = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": {"a": value}}
    return Put(key_in_store(SECRET, "default", name), encode(SECRET, document))


KEPT = secret("kept", PASSWORD)


async def fill(path: Path) -> None:
    """A replaced value, a deleted Secret with pages of its own, and the present one."""
    store, gone = await SqliteStorage.open(path), secret("gone", PASSWORD * 5000)
    for change in (secret("kept", f"earlier {PASSWORD}"), gone, Delete(gone.key), KEPT):
        await store.commit(change)
    await store.close()


def has_password(layout: Layout) -> bool:
    return any(PASSWORD.encode() in each.read_bytes() for each in layout.root.rglob("*") if each.is_file())


@pytest.mark.parametrize("is_second_attempt", [False, True])
def test_no_file_keeps_a_plain_value_and_the_secret_stays(tmp_path: Path, is_second_attempt: bool) -> None:
    asyncio.run(fill((layout := Layout(tmp_path)).store))
    record = secured(layout, PLAIN)
    assert has_password(layout)
    erase_plain_secrets(layout, record if is_second_attempt else PLAIN, record)
    assert not has_password(layout)
    (stored,) = read_records(layout.store, "")
    transformer = read_encryption(layout.settings / ENCRYPTION).transformer_of("core", "secrets")
    assert transformer.open(stored.value, stored.key) == KEPT.value
    assert stored_revision(layout.store) == stored.modified


def test_a_store_without_plain_secrets_or_without_encryption_is_not_touched(tmp_path: Path) -> None:
    asyncio.run(fill((layout := Layout(tmp_path)).store))
    erase_plain_secrets(layout, PLAIN, PLAIN)
    assert has_password(layout)
    erase_plain_secrets(layout, PLAIN, record := secured(layout, PLAIN))
    written = layout.store.stat().st_mtime_ns
    erase_plain_secrets(layout, record, record)
    assert layout.store.stat().st_mtime_ns == written

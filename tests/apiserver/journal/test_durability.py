"""The journal across restarts, crashes, failures of its file, and changes of encryption."""

import base64
import shutil
from contextlib import closing

import apsw
import pytest

from kajitori.api.kinds import core
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.journal.file import JournalFile
from kajitori.app.wiring.encrypted_store import encrypted_storage
from kajitori.history.reading import changes
from kajitori.kit.clock import VirtualClock
from kajitori.storage.copying import copy_to_sqlite
from kajitori.storage.memory import MemoryStorage
from kajitori.storage.sqlite import SqliteStorage
from tests.support.apiserver.journal import config_map, journaled, reasons, revision_of, set_data


@pytest.fixture
def config(tmp_path):
    return JournalConfig(tmp_path / "journal")


async def begin(config, storage):
    async with journaled(config, storage) as (_, alice):
        await alice.create(core.NAMESPACE, {"metadata": {"name": "kube-system"}})
        await alice.create(core.CONFIG_MAP, config_map("a", k="first"))
        await set_data(alice, "a", k="second")


async def history(config, storage, cipher=None):
    """The user and the new value of each change, the oldest first, and the reasons of the gaps."""
    async with journaled(config, storage, cipher=cipher) as (_, alice):
        page = await changes(alice, "default", "configmaps", "a", oldest_first=True, detail="states")
    return [(each["user"], each["after"] and each["after"]["data"]["k"]) for each in page["items"]], reasons(page)


BEGUN = [("alice", "first"), ("alice", "second")]


async def test_a_restart_loses_nothing(config):
    await begin(config, storage := MemoryStorage())
    assert await history(config, storage) == (BEGUN, [])
    assert config.path.stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("page_bytes", [None, 4096, 16384], ids=["new", "earlier and small", "earlier"])
async def test_a_small_update_writes_less_to_the_journal_than_to_the_datastore(config, page_bytes):
    def logged_bytes():
        return [config.path.with_name(f"{name}-wal").stat().st_size for name in ("journal", "store.db")]

    await begin(config, storage := await SqliteStorage.open(config.path.with_name("store.db")))
    if page_bytes:
        with closing(apsw.Connection(str(config.path))) as earlier:
            earlier.execute(f"PRAGMA journal_mode = TRUNCATE; PRAGMA page_size = {page_bytes}; VACUUM").fetchall()
    assert await history(config, storage) == (BEGUN, [])
    async with journaled(config, storage) as (server, alice):
        await server.journal.flush()
        before = logged_bytes()
        for number in range(10):
            await set_data(alice, "a", k=str(number))
            await server.journal.flush()
        journal, datastore = (now - then for now, then in zip(logged_bytes(), before, strict=True))
    await storage.close()
    assert 0 < journal < datastore


@pytest.mark.parametrize(
    ("is_compacted", "expected"),
    [
        (False, ([*BEGUN, ("", "third"), ("", "fourth")], ["unattributed"])),
        (True, ([BEGUN[0], ("alice", None), ("", "fourth")], ["unrecorded", "unattributed"])),
    ],
)
async def test_writes_lost_in_a_crash_are_recovered_or_reported(config, is_compacted, expected):
    store, saved = config.path.with_name("store.db"), config.path.with_name("saved")
    await begin(config, storage := await SqliteStorage.open(store))
    shutil.copy(config.path, saved)
    async with journaled(config, storage) as (_, alice):
        third = await set_data(alice, "a", k="third")
        await set_data(alice, "a", k="fourth")
    if is_compacted:
        await storage.compact(revision_of(third))
    await storage.close()
    saved.replace(config.path)
    storage = await SqliteStorage.open(store)
    assert await history(config, storage) == expected
    await storage.close()


async def test_a_migration_to_another_store_keeps_the_journal_and_leaves_a_gap(config):
    await begin(config, source := MemoryStorage())
    await copy_to_sqlite(source, store := config.path.with_name("store.db"))
    storage = await SqliteStorage.open(store)
    async with journaled(config, storage) as (_, alice):
        await set_data(alice, "a", k="third")
    assert await history(config, storage) == ([BEGUN[0], ("alice", None), ("alice", "third")], ["unrecorded"])
    await storage.close()


async def test_the_journal_of_another_cluster_is_discarded(config):
    await begin(config, MemoryStorage())
    async with journaled(None, other := MemoryStorage()) as (_, alice):
        for name in ("kube-system", *"bcde"):
            await alice.create(core.NAMESPACE, {"metadata": {"name": name}})
    assert await history(config, other) == ([], ["unrecorded"])


async def test_damaged_journal_is_recreated(config):
    await begin(config, storage := MemoryStorage())
    config.path.write_bytes(b"rubbish" * 1000)
    assert await history(config, storage) == ([], ["unrecorded"])


async def test_a_full_disk_fails_no_write_or_query_and_leaves_a_gap(config, monkeypatch):
    def full(*_):
        raise apsw.FullError("disk is full")

    await begin(config, storage := MemoryStorage())
    async with journaled(config, storage) as (_, alice):
        with monkeypatch.context() as patched:
            patched.setattr(JournalFile, "_expire", full)
            lost = revision_of(await set_data(alice, "a", k="third"))
            results = [await changes(alice), await changes(alice)]
        results.append(await changes(alice))
    for found in results:
        assert found["items"] == results[-1]["items"] != []
        assert [(gap["reason"], gap["fromRevision"], gap["toRevision"]) for gap in found["gaps"]] == [
            ("dropped", lost, lost)
        ]


async def encrypted(storage, folder, *keys):
    listed = ", ".join(f"{{name: {key}, secret: {base64.b64encode(key.encode() * 32).decode()}}}" for key in keys)
    (file := folder / "encryption.yaml").write_text(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n"
        f"- resources: [configmaps]\n  providers: [{{aesgcm: {{keys: [{listed}]}}}}, {{identity: {{}}}}]\n"
    )
    return (await encrypted_storage(storage, file, VirtualClock())).storage


async def test_an_encrypted_resource_is_encrypted_in_the_journal_too(config, tmp_path):
    await begin(config, plain := MemoryStorage())
    assert b'"k":"first"' in config.path.read_bytes()
    storage = await encrypted(plain, tmp_path, "k")
    async with journaled(config, storage, cipher=storage) as (_, alice):
        await set_data(alice, "a", k="third")
        await set_data(alice, "a", k="fourth")
    assert not any(b'"k":' in file.read_bytes() for file in tmp_path.glob("journal*"))
    expected = [("alice", None), ("alice", "second"), ("alice", "third"), ("alice", "fourth")]
    assert await history(config, storage, storage) == (expected, [])

    rotated = await encrypted(plain, tmp_path, "m", "k")
    async with journaled(config, rotated, cipher=rotated):
        assert await rotated.renew() == 1
    retired = await encrypted(plain, tmp_path, "m")
    expected = [("alice", None)] * 3 + [("alice", "fourth"), ("system:apiserver", "fourth")]
    assert await history(config, retired, retired) == (expected, [])

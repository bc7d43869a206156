"""The SQLite store's own promises: it survives, it stays small, and it explains errors."""

import asyncio
import itertools
import shutil
from contextlib import asynccontextmanager
from pathlib import Path

import apsw
import pytest

from kajitori.storage import sqlite_writer
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import FIRST, CannotOpen, Compacted, Delete, Put, Record, Unavailable
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_file import open_writer

A, B = "/pods/a", "/pods/b"


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "data" / "state.db"


@pytest.fixture(autouse=True)
def never_quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the writer's thread tidy up only between writes, so that a test may look at its connection in the
    meantime."""
    monkeypatch.setattr(sqlite_writer, "QUIET_S", 3_600.0)


async def swept(store, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the writer tidy up completely, though nothing is written."""
    oldest = store._writer._compaction.oldest
    monkeypatch.setattr(sqlite_writer, "QUIET_S", 0.0)
    await store.compact(oldest)  # it looks at the time again
    while store._writer._compaction.pending:
        await asyncio.sleep(0.01)
    await store.compact(oldest)  # its last step is over when it responds


@asynccontextmanager
async def open_store(path: Path, **options):
    store = await SqliteStorage.open(path, **options)
    try:
        async with asyncio.timeout(30):
            yield store
    finally:
        await store.close()


async def fill(store, count, size=10, key=A):
    await asyncio.gather(*(store.commit(Put(key, b"%d" % n + b"x" * size)) for n in range(count)))


async def test_everything_is_there_after_a_restart(path: Path):
    async with open_store(path) as store:
        one = await store.commit(Put(A, b"1"))
        await store.commit(Put(B, b"1"))
        await store.commit(Put(A, b"2"))
        await store.commit(Delete(B))

    async with open_store(path) as store:
        assert await store.revision() == one + 3
        assert await store.read(A) == Record(A, b"2", one, one + 2)
        assert await store.read(A, one) == Record(A, b"1", one, one)
        assert [r.key for r in (await store.scan("")).records] == [A]
        assert await store.commit(Put(B, b"2")) == one + 4


async def test_watch_from_before_a_restart_is_replayed(path: Path):
    async with open_store(path) as store:
        await fill(store, 1_300)
    async with open_store(path) as store:
        stream = store.watch("/pods/", FIRST)
        events = [await anext(stream) for _ in range(1_300)]
        await store.commit(Delete(A))
        events.append(await anext(stream))
        await stream.aclose()
        assert [e.revision for e in events] == list(range(FIRST + 1, FIRST + 1_302))
        assert all(e.previous == b.record for b, e in itertools.pairwise(events))
        assert events[-1].record is None


async def test_what_was_compacted_before_a_restart_stays_so(path: Path):
    async with open_store(path) as store:
        await fill(store, 10)
        await store.commit(Delete(A))
        await store.compact(await store.revision())

    async with open_store(path) as store:
        assert await store.revision() == FIRST + 11
        with pytest.raises(Compacted):
            await anext(store.watch("", FIRST + 5))
        assert await store.commit(Put(A, b"")) == FIRST + 12


async def test_writes_that_wait_share_a_transaction(path: Path):
    commits = 0

    async with open_store(path) as store:

        def count() -> bool:
            nonlocal commits
            commits += 1
            return False

        store._writer._connection.set_commit_hook(count)
        await fill(store, 1_000)

    assert commits <= 50


async def test_the_file_is_durable_and_gives_space_back(path: Path):
    async with open_store(path) as store:
        pragma = store._writer._connection.pragma
        assert (pragma("journal_mode"), pragma("synchronous"), pragma("auto_vacuum")) == ("wal", 2, 2)


async def test_repeatedly_written_key_does_not_grow_the_file(path: Path):
    sizes = []
    for _ in range(10):
        async with open_store(path, history_revisions=200) as store:
            await fill(store, 1_000, size=4_000)
        sizes.append(path.stat().st_size)
    # 200 revisions of history, a step of 500 and 1,000 spare pages make 7 MB; 40 MB have been written.
    assert max(sizes) < 12 << 20


async def test_space_of_deleted_records_is_reclaimed(path: Path):
    async with open_store(path, history_revisions=100) as store:
        await asyncio.gather(*(store.commit(Put(f"/pods/{n}", b"x" * 8_000)) for n in range(3_000)))

    full = path.stat().st_size
    async with open_store(path, history_revisions=100) as store:
        await asyncio.gather(*(store.commit(Delete(f"/pods/{n}")) for n in range(3_000)))
        await fill(store, 2_000)

    assert path.stat().st_size < full / 2


async def test_only_its_owner_may_read_the_file(path: Path):
    async with open_store(path) as store:
        await fill(store, 1)
    assert path.stat().st_mode & 0o077 == 0


async def test_a_second_opening_names_the_data_directory(path: Path):
    async with open_store(path) as store:
        with pytest.raises(CannotOpen, match=rf"{path.parent} is in use by process \d+: .*--data-dir"):
            await SqliteStorage.open(path)
        await fill(store, 1)

    async with open_store(path) as store:
        await fill(store, 1)


async def test_another_data_format_is_rejected(path: Path):
    async with open_store(path) as store:
        await fill(store, 1)
    with apsw.Connection(str(path)) as connection:
        connection.execute("UPDATE meta SET value = 99 WHERE name = 'format'")
    connection.close()
    with pytest.raises(CannotOpen, match=r"state.db: data format 99, but this version reads format 1: use the version"):
        async with open_store(path) as store:
            await fill(store, 1)


async def test_someone_elses_database_is_rejected(path: Path):
    path.parent.mkdir()
    connection = apsw.Connection(str(path))
    connection.execute("CREATE TABLE kine (id INTEGER)")
    connection.close()
    with pytest.raises(CannotOpen, match="not a Kajitori store"):
        async with open_store(path) as store:
            await fill(store, 1)


async def test_a_file_that_is_no_database_is_rejected(path: Path):
    path.parent.mkdir()
    path.write_bytes(b"hello" * 1000)
    with pytest.raises(CannotOpen, match="damaged"):
        async with open_store(path) as store:
            await fill(store, 1)


async def test_a_folder_that_cannot_be_made_is_named(tmp_path: Path):
    (tmp_path / "file").write_text("")
    with pytest.raises(CannotOpen, match="file"):
        async with open_store(tmp_path / "file" / "state.db") as store:
            await fill(store, 1)


async def test_failed_open_releases_the_lock(path: Path):
    path.parent.mkdir()
    path.write_bytes(b"hello" * 1000)
    for _ in range(2):
        with pytest.raises(CannotOpen, match="damaged"):
            async with open_store(path) as store:
                await fill(store, 1)


async def test_full_disk_is_reported_and_no_acknowledged_write_is_lost(path: Path):
    async with open_store(path) as store:
        await fill(store, 10)
        pragma = store._writer._connection.pragma
        pragma("max_page_count", pragma("page_count") + 20)
        kept = {}
        for n in range(1_000):
            try:
                kept[f"/pods/{n}"] = await store.commit(Put(f"/pods/{n}", b"x" * 5_000))
            except Unavailable as error:
                assert str(error).startswith(f"{path}: the disk is full and nothing was written: free some space")
                break
        else:
            raise AssertionError("the disk never filled up")
        full_at = await store.revision()
        # Reads still work, small writes may, and once there is space all do.
        assert (await store.read(A)).value.startswith(b"9")
        pragma("max_page_count", 1 << 30)
        assert await store.commit(Put(B, b"x" * 5_000)) == full_at + 1

    assert kept
    async with open_store(path) as store:
        for key, revision in kept.items():
            assert (await store.read(key)).modified == revision
        assert await store.revision() == max(kept.values()) + 1


async def test_a_write_that_cannot_be_stored_does_not_stop_the_others(path: Path, caplog):
    async with open_store(path) as store:
        with pytest.raises(Unavailable, match="nothing was written"):
            await store.commit(Put(A, "not bytes but \ud800"))
        assert await store.commit(Put(A, b"1")) == FIRST + 1


async def test_cancelled_caller_does_not_mix_up_results(path: Path):
    async with open_store(path) as store:
        calls = [asyncio.ensure_future(store.commit(Put(A, b"%d" % n))) for n in range(20)]
        await asyncio.sleep(0)
        for call in calls[::2]:
            call.cancel()
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert results[1::2] == list(range(FIRST + 2, FIRST + 21, 2))
        assert await store.commit(Put(A, b"")) == FIRST + 21


async def test_torn_wal_preserves_a_prefix_of_history(path: Path, tmp_path: Path):
    """A crash may leave any part of the data not yet synced: the store then opens as it was at some moment."""
    async with open_store(path) as store:
        for n in range(12):
            await store.commit(Put(f"/pods/{n % 3}", b"%d" % n * 300))
        shutil.copytree(path.parent, tmp_path / "crashed")

    wal = (tmp_path / "crashed" / "state.db-wal").read_bytes()
    survived = set()
    for cut in range(len(wal), 0, -len(wal) // 40):
        torn = tmp_path / f"torn-{cut}"
        torn.mkdir()
        shutil.copy(tmp_path / "crashed" / "state.db", torn)
        (torn / "state.db-wal").write_bytes(wal[:cut] + bytes(len(wal) - cut))
        try:
            async with open_store(torn / "state.db") as store:
                newest = await store.revision()
                expected = {f"/pods/{n % 3}": b"%d" % n * 300 for n in range(newest - FIRST)}
                assert {r.key: r.value for r in (await store.scan("")).records} == expected
                assert await store.commit(Put("/pods/new", b"")) == newest + 1

            survived.add(newest)
        except CannotOpen:
            # The log was torn before even the empty tables were synced, so nothing had been acknowledged.
            assert cut < len(wal) // 3
    assert max(survived) == FIRST + 12 and min(survived) < FIRST + 12


async def test_the_factory_opens_what_a_configuration_names(tmp_path: Path):
    for where in ("memory", f"sqlite:{tmp_path}/a.db", f"{tmp_path}/b.db", tmp_path / "c.db"):
        store = await open_storage(where)
        assert await store.revision() == FIRST
        await store.close()
    for where in ("postgres", "sqlite:", "", "mysql:x"):
        with pytest.raises(CannotOpen, match="unknown type"):
            await open_storage(where)
    assert {p.name for p in tmp_path.iterdir()} >= {"a.db", "b.db", "c.db"}


def test_a_fresh_file_is_made_with_its_folder(path: Path):
    path.parent.mkdir()
    connection = open_writer(path)
    connection.close()
    assert path.exists()


async def test_compaction_of_a_long_history_blocks_no_write(path: Path, monkeypatch: pytest.MonkeyPatch):
    """Checked by the order of events, not by the clock: the write is done while most revisions are still to be
    swept."""
    async with open_store(path) as store:
        for n in range(20):
            await fill(store, 500, key=f"/pods/{n}")
        asked = await store.revision()
        compacting = asyncio.ensure_future(store.compact(asked))
        await store.commit(Put(B, b"1"))
        await compacting
        assert store._writer._compaction.pending
        with pytest.raises(Compacted):
            await store.read(A, asked - 1)
        await swept(store, monkeypatch)
        count = store._writer._connection.execute("SELECT count(*) FROM history").fetchall()
        assert count == [(21,)]


async def test_unfinished_compaction_continues_after_a_restart(path: Path, monkeypatch: pytest.MonkeyPatch):
    async with open_store(path) as store:
        await fill(store, 3_000)
        await store.compact(await store.revision())

    async with open_store(path) as store:
        assert store._writer._compaction.pending
        await swept(store, monkeypatch)
        assert store._writer._connection.pragma("synchronous") == 2
        assert store._writer._connection.execute("SELECT count(*) FROM history").fetchall() == [(1,)]

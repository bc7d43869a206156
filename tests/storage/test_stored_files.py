"""What a start, a backup and a restore read from the files of a closed store."""

from contextlib import closing

import apsw
import pytest

from kajitori.storage.copying import verify_records
from kajitori.storage.interface import Put
from kajitori.storage.revision_mark import advance_mark, read_mark, write_mark
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_file import skip_revisions, stored_revision

pytestmark = pytest.mark.anyio


@pytest.fixture
async def path(tmp_path):
    store = await SqliteStorage.open(tmp_path / "store")
    await store.commit(Put("/key", b"value"))
    await store.close()
    return tmp_path / "store"


async def test_revision_moves_ahead_by_the_count_or_to_the_minimum(path):
    before = stored_revision(path)
    for at_least, expected in ((0, before + 10), (500, 500)):
        skip_revisions(path, 10, at_least)
        assert stored_revision(path) == expected


async def test_changed_value_is_a_fault(path):
    assert verify_records(path) == ""
    with closing(apsw.Connection(str(path))) as connection:
        connection.execute("UPDATE history SET value = ?", (b"other",))
    assert "/key" in verify_records(path)


def test_empty_file_has_no_revision_and_keeps_its_log(tmp_path):
    assert stored_revision(tmp_path / "store") is None
    (tmp_path / "store").touch()
    (tmp_path / "store-wal").write_text("writes")
    assert stored_revision(tmp_path / "store") is None
    assert (tmp_path / "store-wal").read_text() == "writes"


def test_mark_replaces_a_missing_or_damaged_one(tmp_path):
    mark = tmp_path / "mark"
    advance_mark(mark / "unwritable", 1)
    assert read_mark(mark) is None
    advance_mark(mark, 100)
    assert (read_mark(mark), mark.stat().st_mode & 0o777) == (100, 0o600)
    mark.write_text("damaged" * 9)
    assert read_mark(mark) is None
    write_mark(mark, 7)
    assert read_mark(mark) == 7

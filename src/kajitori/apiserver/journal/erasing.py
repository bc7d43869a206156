"""Removes erased writes from the journal's file. These functions run in its thread, and raise Unavailable."""

import orjson

from kajitori.apiserver.journal.blocks import Block, Lane, Line
from kajitori.apiserver.journal.erasures import Erasure
from kajitori.apiserver.journal.file import JournalFile

_CONCERNED = """SELECT json_group_array(id) FROM blocks JOIN contents USING (id)
    WHERE namespace = ? AND kind = ? AND first <= ? AND instr(lines, ?)"""
_BLOCK = "SELECT namespace, kind, name, lines, bodies, plain FROM blocks JOIN contents USING (id) WHERE id = ?"


def applied(file: JournalFile) -> int:
    """The `until` of the last erasure that the file has applied."""
    with file.transaction() as connection:
        return int(connection.execute("SELECT value FROM meta WHERE name = 'erased'").get or 0)


def has_writes_until(file: JournalFile, revision: int) -> bool:
    with file.transaction() as connection:
        return bool(connection.execute("SELECT 1 FROM blocks WHERE first <= ? LIMIT 1", (revision,)).get)


def concerned(file: JournalFile, erasure: Erasure) -> list[int]:
    """The ids of the blocks that may have writes to erase."""
    needle = orjson.dumps(erasure.name) if erasure.name else b"["
    with file.transaction() as connection:
        found = connection.execute(_CONCERNED, (erasure.namespace, erasure.kind, erasure.until, needle)).get
    return list(orjson.loads(found))


def has_match(file: JournalFile, erasure: Erasure) -> bool:
    """Whether the file has a write that the erasure covers."""
    rows = (row for number in concerned(file, erasure) for row in read(file, number).rows)
    return any(erasure.covers(Line._make(row)) for row in rows)


def read(file: JournalFile, number: int) -> Block:
    with file.transaction() as connection:
        *lane, lines, bodies, is_plain = connection.execute(_BLOCK, (number,)).get
    return Block(Lane(*lane), orjson.loads(lines), [bodies], len(bodies), is_sealed=bool(bodies) and not is_plain)


def replace(file: JournalFile, number: int, block: Block) -> None:
    with file.transaction() as connection:
        if block.rows:
            content = orjson.dumps(block.rows), b"".join(block.bodies), number
            connection.execute("UPDATE contents SET lines = ?, bodies = ? WHERE id = ?", content)
        else:
            connection.execute("DELETE FROM blocks WHERE id = ?", (number,))


def finish(file: JournalFile, until: int) -> None:
    """Free pages can still hold the erased states, so the file is rewritten first. Only a file that is in use, and so
    has a position, records this."""
    file.vacuum()
    with file.transaction() as connection:
        connection.execute("INSERT OR REPLACE INTO meta SELECT 'erased', ? FROM meta WHERE name = 'position'", (until,))

"""Queries of the journal's file. They run in its thread, and raise Unavailable."""

import heapq
from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

import apsw
import orjson

from kajitori.api.kinds.journal import actor_of
from kajitori.apiserver.journal.blocks import Entry, Gap, Line, Scope
from kajitori.apiserver.journal.file import JournalFile
from kajitori.apiserver.requests.origin import read_note

NEWEST = 1 << 62
_GAPS = """SELECT json_group_array(json_array(reason, first, last, time_s, namespace, kind, name))
    FROM gaps WHERE last > ? AND first < ?"""
_LINES = """SELECT
    CAST(group_concat('[' || json_array(id, namespace, kind, first, last) || ',' || lines || ']') AS BLOB)
    FROM blocks JOIN contents USING (id) WHERE id IN (SELECT value FROM json_each(?)) AND instr(lines, ?)"""
_BATCH_BLOCKS, _BATCH_LINES = 128, 4000
"""One statement reads this much (see `file`)."""


def kinds(file: JournalFile, namespace: str | None) -> set[str]:
    """The kinds that have entries or gaps."""
    with file.transaction() as connection:
        where = "WHERE kind != ''" + ("" if namespace is None else " AND namespace = ?1")
        union = f"SELECT kind FROM lanes {where} UNION SELECT kind FROM gaps {where}"
        query = f"SELECT json_group_array(kind) FROM ({union})"
        return set(orjson.loads(connection.execute(query, () if namespace is None else (namespace,)).get))


def page(
    file: JournalFile, scope: Scope, span: tuple[int, int], limit: int, oldest_first: bool, actor: str
) -> list[Entry]:
    """The first `limit` entries between two revisions, in the given order. `actor` is a type, or empty for all."""
    (after, before), sign = span, -1 if oldest_first else 1
    best: list[tuple[int, Entry]] = []
    with file.transaction() as connection:
        for block, namespace, kind, first, last, rows in _blocks(connection, scope, after, before, oldest_first):
            if len(best) == limit and sign * (first if oldest_first else last) < best[0][0]:
                break
            floor = max(after, scope.floors[kind])
            for row in rows:
                is_better = floor < row[0] < before and (len(best) < limit or sign * row[0] > best[0][0])
                if is_better and (not actor or actor_of(read_note(row[5]).user)["type"] == actor):
                    add = heapq.heappush if len(best) < limit else heapq.heappushpop
                    add(best, (sign * row[0], Entry(Line(*row), namespace, kind, block)))
    return [entry for _, entry in sorted(best, reverse=True)]


def successors(file: JournalFile, entries: Collection[Entry], name: str) -> dict[int, Entry]:
    """The next writes of these entries' objects, by the revisions of the entries. `name` is theirs, or empty."""
    wanted: defaultdict[tuple[str, str], set[int]] = defaultdict(set)
    for entry in entries:
        wanted[entry.namespace, entry.kind].add(entry.line.revision)
    found = {}
    with file.transaction() as connection:
        for (namespace, kind), revisions in wanted.items():
            for block, *_, rows in _blocks(connection, Scope({kind: 0}, namespace, name), min(revisions), NEWEST, True):
                for row in rows:
                    if row[2] in revisions:
                        revisions.remove(row[2])
                        found[row[2]] = Entry(Line(*row), namespace, kind, block)
                if not revisions:
                    break
    return found


def first_writes(file: JournalFile, namespace: str, kind: str, after: int) -> dict[str, Entry]:
    """Each object's first write after a revision, by name."""
    found: dict[str, Entry] = {}
    with file.transaction() as connection:
        for block, *_, rows in _blocks(connection, Scope({kind: 0}, namespace), after, NEWEST, True):
            for row in rows:
                if row[0] > after and (row[1] not in found or row[0] < found[row[1]].line.revision):
                    found[row[1]] = Entry(Line(*row), namespace, kind, block)
    return found


def bodies(file: JournalFile, block: int) -> tuple[bytes, bool]:
    """The states of a block, and whether they are plain. Empty if they are gone."""
    with file.transaction() as connection:
        query = "SELECT bodies, plain FROM contents JOIN blocks USING (id) WHERE id = ?"
        return connection.execute(query, (block,)).fetchone() or (b"", True)


def gaps(file: JournalFile, scope: Scope, after: int, before: int) -> tuple[list[Gap], float]:
    """The gaps that concern a query, and when the journal began."""
    with file.transaction() as connection:
        every = map(Gap._make, orjson.loads(connection.execute(_GAPS, (after, before)).get))
        found = [gap for gap in every if not gap.kind or concerns(gap, scope)]
        return found, connection.execute("SELECT value FROM meta WHERE name = 'since_s'").get or 0.0


def position(file: JournalFile) -> int:
    """The revision up to which the file has entries or gaps."""
    with file.transaction() as connection:
        return int(connection.execute("SELECT value FROM meta WHERE name = 'position'").get or 0)


def concerns(gap: Gap, scope: Scope) -> bool:
    is_named = not scope.name or gap.name in ("", scope.name)
    return is_named and scope.namespace in (None, gap.namespace) and gap.last > scope.floors.get(gap.kind, NEWEST)


def revision_at(file: JournalFile, time_s: float) -> int:
    """The newest revision that is known to have been written by then."""
    with file.transaction() as connection:
        revisions = [
            connection.execute("SELECT max(last) FROM blocks WHERE last_s <= ?", (time_s,)).get,
            connection.execute("SELECT max(last) FROM gaps WHERE time_s <= ?", (time_s,)).get,
        ]
        # An entry shows when it was handed to the store, which is a moment before the journal saw it.
        around = "SELECT lines FROM blocks JOIN contents USING (id) WHERE last_s > ?1 AND first_s <= ?1 + 1"
        for (text,) in connection.execute(around, (time_s,)):
            lines = map(Line._make, orjson.loads(text))
            revisions += [line.revision for line in lines if round(time_of(line), 6) <= time_s]
    return max(filter(None, revisions), default=0)


def time_of(line: Line) -> float:
    return read_note(line.note).time_s or line.seen_s


class _Found(NamedTuple):
    """A block, with its rows of the query's name."""

    block: int
    namespace: str
    kind: str
    first: int
    last: int
    rows: list[list[Any]]


def _blocks(connection: apsw.Connection, scope: Scope, after: int, before: int, oldest_first: bool) -> Iterator[_Found]:
    """The blocks with entries between two revisions, by their first or else their last revision."""
    conditions: dict[str, Any] = {"last > ?": max(after, min(scope.floors.values(), default=NEWEST))}
    if len(scope.floors) == 1:
        conditions["kind = ?"] = next(iter(scope.floors))
    else:
        conditions["+kind IN (SELECT value FROM json_each(?))"] = orjson.dumps(list(scope.floors)).decode()
    if scope.namespace is not None:
        conditions["namespace = ?"] = scope.namespace
    if scope.name:
        conditions["name IN ('', ?)"] = scope.name
    conditions["first < ?"] = before
    needle = orjson.dumps(scope.name) if scope.name else b"["
    for batch in _batches(_chosen(connection, conditions, "first" if oldest_first else "-last")):
        text = connection.execute(_LINES, (orjson.dumps(batch).decode(), needle)).get or b""
        found = {head[0]: (*head, rows) for head, rows in orjson.loads(b"[%b]" % text)}
        for each in (_Found._make(found[block]) for block in batch if block in found):
            yield each._replace(rows=[row for row in each.rows if row[1] == scope.name]) if scope.name else each


def _chosen(connection: apsw.Connection, conditions: dict[str, Any], key: str) -> Iterator[list[int]]:
    """The sort key, id and number of revisions of each block, in order. Most queries need only the first few."""
    order = "last DESC" if key == "-last" else key
    where = " AND ".join(conditions)
    chosen = (
        f"SELECT {key} AS key, id, last - first AS span FROM blocks WHERE {where} ORDER BY {order} LIMIT ? OFFSET ?"
    )
    query = f"SELECT json_group_array(json_array(key, id, span)) FROM ({chosen})"
    for limit, offset in ((_BATCH_BLOCKS, 0), (-1, _BATCH_BLOCKS)):
        found = orjson.loads(connection.execute(query, (*conditions.values(), limit, offset)).get)
        yield from sorted(found)
        if len(found) < _BATCH_BLOCKS:
            return


def _batches(blocks: Iterator[list[int]]) -> Iterator[list[int]]:
    """Groups of ids. A block has no more lines than its range has revisions."""
    batch, lines = list[int](), 0
    for _, block, span in blocks:
        batch.append(block)
        lines += span + 1
        if len(batch) == _BATCH_BLOCKS or lines >= _BATCH_LINES:
            yield batch
            batch, lines = [], 0
    if batch:
        yield batch

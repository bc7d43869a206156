"""Requests to erase history. They are kept in the datastore, so that the journal of every server applies them, also
that of a server that is down at the moment.

Invariant: `until` grows from one erasure to the next, so a journal only remembers the last one that it has applied.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple, Self

import orjson

from kajitori.api.errors import TooManyRequests
from kajitori.api.kinds.journal import ERASURE, GROUP
from kajitori.apiserver.journal.blocks import Block, Gap, Line
from kajitori.apiserver.store.documents import ROOT
from kajitori.storage.interface import ABSENT, Conflict, Put, Record, Storage

KIND = f"{GROUP}/{ERASURE.plural}"
KEY = f"{ROOT}{KIND}/all"
ERASURES_MAX = 1000
"""Older ones are forgotten. A journal that has missed a forgotten one is erased as a whole."""
_ATTEMPTS = 16


class Erasure(NamedTuple):
    """Concerns the writes up to the revision `until`; without a name, those of all objects of the kind."""

    until: int
    time_s: float
    namespace: str
    kind: str
    name: str

    def covers(self, line: Line) -> bool:
        return line.revision <= self.until and self.name in ("", line.name)


class Erasures(NamedTuple):
    """`forgotten` is the `until` of the newest erasure that is no longer listed."""

    listed: tuple[Erasure, ...] = ()
    forgotten: int = 0

    @classmethod
    def of(cls, record: Record | None) -> Self:
        if record is None:
            return cls()
        stored = orjson.loads(record.value)
        return cls(tuple(map(Erasure._make, stored["listed"])), stored["forgotten"])

    def encoded(self) -> bytes:
        about = {"apiVersion": ERASURE.api_version, "kind": ERASURE.kind, "metadata": {"name": "all"}}
        return orjson.dumps({**about, "listed": [tuple(each) for each in self.listed], "forgotten": self.forgotten})

    def gaps(self, after: int) -> Iterator[Gap]:
        """They follow from the list, so the file's table of gaps does not have them."""
        return (Gap("erased", 1, *each) for each in self.listed if each.until > after)


async def request_erasure(storage: Storage, namespace: str, kind: str, name: str, now_s: float) -> int:
    """Returns the last revision that it concerns. Raises StorageError, TooManyRequests."""
    for _ in range(_ATTEMPTS):
        record = await storage.read(KEY)
        listed, forgotten = Erasures.of(record)
        if len(listed) >= ERASURES_MAX:
            listed, forgotten = listed[1:], listed[0].until
        erasure = Erasure(await storage.revision(), now_s, namespace, kind, name)
        with suppress(Conflict):
            value = Erasures((*listed, erasure), forgotten).encoded()
            await storage.commit(Put(KEY, value), record.modified if record else ABSENT)
            return erasure.until
    raise TooManyRequests("too many erasures are under way: try again")


def without(erasure: Erasure, block: Block) -> Block:
    """The block's other writes. Its bodies are plain, or empty if they are lost."""
    kept, bodies = Block(block.lane), b"".join(block.bodies)
    for line in map(Line._make, block.rows):
        if not erasure.covers(line):
            kept.rows.append((*line[:6], kept.size, *line[7:]))
            kept.bodies.append(bodies[line.offset : line.offset + line.before_bytes + line.after_bytes])
            kept.size += len(kept.bodies[-1])
    return kept

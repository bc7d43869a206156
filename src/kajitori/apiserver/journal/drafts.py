"""Packs the store's events into blocks. This runs for every write, so it decodes nothing but Secrets."""

import re
from collections import defaultdict

import orjson

from kajitori.api.kinds import scheduler_queries
from kajitori.api.redaction import redacted
from kajitori.apiserver.journal import erasures
from kajitori.apiserver.journal.blocks import Block, Lane
from kajitori.apiserver.store.documents import ROOT
from kajitori.storage.interface import Event, Record

EXCLUDED = frozenset(
    {
        "core/events",
        "events.k8s.io/events",
        f"{scheduler_queries.GROUP}/{scheduler_queries.QUERY.plural}",
        erasures.KIND,
    }
)
WITH_HEARTBEATS = frozenset({"core/nodes", "coordination.k8s.io/leases"})
"""A write that changes only their timestamps is not recorded."""
_SECRETS = "core/secrets"
_SPECIAL = EXCLUDED | WITH_HEARTBEATS | {_SECRETS}
_HEARTBEAT = re.compile(rb'"(?:renewTime|lastHeartbeatTime|time)":"\d{4}-\d\d-\d\dT[\d:.]{8,15}Z"')
_BLOCK_BYTES_MAX = 256 << 10
_LINE_BYTES = 200
"""About the size of a line with its note."""
_TRACKED_MAX = 4096


class Drafts:
    """The blocks that are not written yet. `size` is about their bytes."""

    def __init__(self, journal_bytes: int) -> None:
        self._block_bytes = min(journal_bytes // 64, _BLOCK_BYTES_MAX)
        self._noise = _HeavyHitters(journal_bytes)
        self._open: dict[str, Block] = {}
        """The blocks that take more entries, by key prefix or by the key of a noisy object."""
        self._blocks: list[Block] = []
        self.size = 0

    def add(self, event: Event, now_s: float) -> bool:
        """Returns whether the event is recorded."""
        key, previous = event.key, event.previous
        prefix, _, name = key.rpartition("/")
        block = self._open.get(prefix) or self._begin(prefix, _lane_of(prefix))
        before, after = previous.value if previous is not None else b"", b""
        if block.lane.kind in _SPECIAL:
            if (states := _states(block.lane.kind, previous, event.record)) is None:
                return False
            before, after = states
        if before and event.record is not None:
            if key in self._noise.keys:
                prefix = key
                block = self._open.get(key) or self._begin(key, block.lane._replace(name=name))
            # The next state goes to another lane, from which it may be evicted first.
            if self._noise.count(key, len(before)):
                after = after or event.record.value
        block.rows.append(
            (
                event.revision,
                name,
                previous.modified if previous is not None else 0,
                event.record is None,
                now_s,
                event.note.decode(errors="replace"),
                block.size,
                len(before),
                len(after),
            )
        )
        size = len(before) + len(after)
        if size:
            block.bodies += (before, after)
            block.size += size
        self.size += size + _LINE_BYTES
        if block.size + len(block.rows) * _LINE_BYTES > self._block_bytes:
            del self._open[prefix]
        return True

    def take(self) -> list[Block]:
        blocks, self._blocks, self._open, self.size = self._blocks, [], {}, 0
        return [block for block in blocks if block.rows]

    def _begin(self, place: str, lane: Lane) -> Block:
        block = self._open[place] = Block(lane)
        self._blocks.append(block)
        return block


class _HeavyHitters:
    """Finds the objects that account for at least 1/16 of the updated bytes in a window of 1/16 of the journal."""

    def __init__(self, journal_bytes: int) -> None:
        self._window_bytes, self._threshold = journal_bytes // 16, journal_bytes // 256
        self._bytes: defaultdict[str, int] = defaultdict(int)
        self._total = 0
        self.keys: set[str] = set()

    def count(self, key: str, size: int) -> bool:
        """Returns whether the object becomes noisy with this update."""
        if self._total > self._window_bytes or len(self._bytes) > _TRACKED_MAX:
            self.keys = {each for each in self.keys if self._bytes[each] > self._threshold}
            self._bytes.clear()
            self._total = 0
        self._total += size
        self._bytes[key] += size
        if self._bytes[key] <= self._threshold or key in self.keys:
            return False
        self.keys.add(key)
        return True


def _lane_of(prefix: str) -> Lane:
    group, plural, *namespace = prefix[len(ROOT) :].split("/", 2)
    return Lane("".join(namespace), f"{group}/{plural}")


def _states(kind: str, previous: Record | None, record: Record | None) -> tuple[bytes, bytes] | None:
    """The states before and after a write of a special kind; None if it is not recorded."""
    if kind in EXCLUDED:
        return None
    before, after = previous.value if previous else b"", record.value if record else b""
    if kind == _SECRETS:
        return _without_data(before, after) if before else (b"", b"")
    # The state after cannot come from the next write, which may be a heartbeat.
    is_heartbeat = before and len(before) == len(after) and _HEARTBEAT.sub(b"", before) == _HEARTBEAT.sub(b"", after)
    return None if is_heartbeat else (before, after)


def _without_data(before: bytes, after: bytes) -> tuple[bytes, bytes]:
    """Only here are both values known, so the state after an update is kept too: it marks the keys that changed."""
    old, new = orjson.loads(before), orjson.loads(after or before)
    for secret in (old, new):
        secret["metadata"].pop("managedFields", None)
    return orjson.dumps(redacted(old)), orjson.dumps(redacted(new, old)) if after else b""

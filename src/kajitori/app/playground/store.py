"""The datastore of a tab: in memory, with a copy that the page keeps in the browser's database."""

from collections.abc import Mapping, Sequence
from typing import Any

from kajitori.api.meta import Object
from kajitori.storage.interface import FIRST, Change, Key, Record, Revision
from kajitori.storage.memory import MemoryStorage

HISTORY_REVISIONS = 2000
_BYTES = "latin-1"
"""Turns any value into text and back."""


class SavedStorage(MemoryStorage):
    """`saved` is the sum of earlier results of `take_changes`, or empty."""

    def __init__(self, saved: Object) -> None:
        rows: Mapping[Key, Sequence[Any]] = saved.get("records", {})
        records = (Record(key, value.encode(_BYTES), *revisions) for key, (value, *revisions) in rows.items())
        super().__init__(HISTORY_REVISIONS, records, saved.get("revision", FIRST))
        self._changed: set[Key] = set()

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        revision = await super().commit(change, expect)
        self._changed.add(change.key)
        return revision

    def take_changes(self) -> Object | None:
        """The present `revision`, and the `records` that were written since the last call; None for a deleted one."""
        if not self._changed:
            return None
        revision, keys, self._changed = self.known_revision(), self._changed, set()
        records = {key: self._version(key, revision) for key in keys}
        rows = {key: each and [each.value.decode(_BYTES), each.created, each.modified] for key, each in records.items()}
        return {"revision": revision, "records": rows}

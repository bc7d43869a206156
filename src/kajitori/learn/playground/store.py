"""The datastore of a tab: in memory, with a copy that the page keeps in the browser's database."""

from collections.abc import Mapping, Sequence
from typing import Any, override

from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object
from kajitori.apiserver.store.documents import prefix_of
from kajitori.kit.translations import Message, translate
from kajitori.storage.interface import FIRST, Change, Key, Put, Record, Revision, TooLarge
from kajitori.storage.memory import MemoryStorage

HISTORY_REVISIONS = 2000
PODS_MAX, BYTES_MAX = 1000, 32 << 20
"""Beyond these, no object can be created, so that a mistyped `--replicas` does not leave a tab unusable."""
_PODS = prefix_of(POD)
_VOLUMES = "/playground/volumes/"
"""The files of volumes are stored as records that no kind has."""
_BYTES = "latin-1"
"""Turns any value into text and back."""


class SavedStorage(MemoryStorage):
    """`saved` is the sum of earlier results of `take_changes`, or empty."""

    def __init__(self, saved: Object) -> None:
        rows: Mapping[Key, Sequence[Any]] = saved.get("records", {})
        self.volumes = {key.removeprefix(_VOLUMES): row[0] for key, row in rows.items() if key.startswith(_VOLUMES)}
        """The content of the volumes, in ASCII. It is saved beside the records, and has no history."""
        self._saved_volumes = dict(self.volumes)
        rows = {key: row for key, row in rows.items() if not key.startswith(_VOLUMES)}
        records = (Record(key, value.encode(_BYTES), *revisions) for key, (value, *revisions) in rows.items())
        super().__init__(HISTORY_REVISIONS, records, saved.get("revision", FIRST))
        self.language = "en"
        """That of its errors, which reach the page in a response of the API server."""
        self._changed: set[Key] = set()
        self._pods = sum(key.startswith(_PODS) for key in rows)
        self._bytes = sum(len(value) for value, *_ in rows.values())

    @override
    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        old, new = await self.read(change.key), change if isinstance(change, Put) else None
        added_pods = (bool(new) - bool(old)) * change.key.startswith(_PODS)
        added_bytes = (len(new.value) if new else 0) - (len(old.value) if old else 0)
        if new and not old and (self._pods + added_pods > PODS_MAX or self._bytes + added_bytes > BYTES_MAX):
            limit = Message(t"the playground holds at most {PODS_MAX} pods and {BYTES_MAX >> 20} MiB of objects: ")
            raise TooLarge(translate(limit + Message("scale down, delete some, or press Reset"), self.language))
        revision = await super().commit(change, expect)
        self._changed.add(change.key)
        self._pods, self._bytes = self._pods + added_pods, self._bytes + added_bytes
        return revision

    def take_changes(self) -> Object | None:
        """The present `revision`, and the `records` that were written since the last call; None for a deleted one."""
        if not self._changed and self.volumes == self._saved_volumes:
            return None
        revision, keys, self._changed = self.known_revision(), self._changed, set()
        records = {key: self._record_at(key, revision) for key in keys}
        rows = {key: each and _row_of(each) for key, each in records.items()}
        for name, _ in self.volumes.items() ^ self._saved_volumes.items():
            rows[_VOLUMES + name] = [self.volumes[name], FIRST, FIRST] if name in self.volumes else None
        self._saved_volumes = dict(self.volumes)
        return {"revision": revision, "records": rows}

    async def snapshot(self) -> Object:
        """Everything, in the form that the constructor takes."""
        page = await self.scan("/")
        volumes = {_VOLUMES + name: [content, FIRST, FIRST] for name, content in self.volumes.items()}
        return {"revision": page.revision, "records": {each.key: _row_of(each) for each in page.records} | volumes}


def _row_of(record: Record) -> list[str | Revision]:
    return [record.value.decode(_BYTES), record.created, record.modified]

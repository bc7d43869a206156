"""Reads what the programs of a run have printed, without the values of Secrets."""

import os
from collections.abc import Iterable
from pathlib import Path

import orjson

from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object
from kajitori.apiserver.store.documents import prefix_of
from kajitori.explore.verdict.secret_values import hide_secret_values
from kajitori.storage.interface import Compacted, Storage

LOG_BYTES_MAX = 256 * 1024
"""Of a longer log, only the end is kept."""
SECRET_VALUES_MAX = 10_000
"""A run with more values has its output withheld."""
_WITHHELD = "(withheld, because the run changed too many values of Secrets to redact them all)"


def read_logs(folder: Path) -> dict[str, str]:
    """The output by the name of its program, as it was printed."""
    logs = {}
    for path in sorted(folder.glob("*.log")):
        with path.open("rb") as file:
            if file.seek(max(0, file.seek(0, os.SEEK_END) - LOG_BYTES_MAX)):
                file.readline()
            logs[path.stem] = file.read().decode(errors="replace")
    return logs


class Redactor:
    """Remembers each value that a Secret has had, because a log still has it after the test has cleaned up."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._values: set[str] = set()
        self._has_all_values = True

    async def follow(self) -> None:
        page = await self._storage.scan(prefix_of(SECRET))
        for record in page.records:
            self._remember(record.value)
        try:
            async for event in self._storage.watch(prefix_of(SECRET), page.revision):
                if event.record is not None:
                    self._remember(event.record.value)
        except Compacted:
            self._has_all_values = False

    def _remember(self, stored: bytes) -> None:
        if self._has_all_values:
            self._values.update((orjson.loads(stored).get("data") or {}).values())
            self._has_all_values = len(self._values) <= SECRET_VALUES_MAX

    def redact(self, logs: dict[str, str], objects: Iterable[Object]) -> dict[str, str]:
        """`objects` have the names that stay readable, even if a value is a part of them."""
        if not self._has_all_values:
            return dict.fromkeys(logs, _WITHHELD)
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": ""}, "data": dict(enumerate(self._values))}
        known = [secret, *objects]
        return {name: hide_secret_values(text, known) for name, text in logs.items()}

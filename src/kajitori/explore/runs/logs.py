"""Reads what the programs of a run have printed, without the values of Secrets."""

import os
from base64 import b64decode, b64encode
from collections.abc import Coroutine, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.store.documents import prefix_of
from kajitori.explore.runs.writes import read_body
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
        self._add((orjson.loads(stored).get("data") or {}).values())

    def _add(self, encoded: Iterable[str]) -> None:
        if self._has_all_values:
            self._values.update(encoded)
            self._has_all_values = len(self._values) <= SECRET_VALUES_MAX

    def around(self, application: Application) -> Application:
        """A program may log a request that a fault has kept from being stored."""

        def respond(request: Request) -> Coroutine[Any, Any, Response]:
            if request.body and "/secrets" in request.path:
                self._add(b64encode(value).decode() for value in _list_sent_values(request))
            return application(request)

        return respond

    def list_secrets(self) -> list[Object]:
        """Secrets that have all the values."""
        data = {str(at): value for at, value in enumerate(self._values)}
        return [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": ""}, "data": data}]

    def redact(self, logs: dict[str, str], objects: Iterable[Object]) -> dict[str, str]:
        """`objects` have the names that stay readable, even if a value is a part of them, and further Secrets."""
        if not self._has_all_values:
            return dict.fromkeys(logs, _WITHHELD)
        known = [*self.list_secrets(), *objects]
        return {name: hide_secret_values(text, known) for name, text in logs.items()}


def _list_sent_values(request: Request) -> list[bytes]:
    """Those in the body of a request for a Secret. The server reports a malformed body."""
    values = []
    with suppress(StatusError, AttributeError, TypeError, ValueError):
        body = read_body(request)
        values += [value.encode() for value in (body.get("stringData") or {}).values() if value]
        values += [b64decode(value) for value in (body.get("data") or {}).values() if value]
    return values

"""Keeps the files and the progress of the lessons on disk, because a browser's storage belongs to one port.

Several dashboards may share the directory, so each save merges with what is there.
"""

import asyncio
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import override

import orjson

from kajitori.api.errors import BadRequest, InternalError
from kajitori.api.meta import Object
from kajitori.dashboard.home import Entry, Home
from kajitori.dashboard.params import Params
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system.locks import locked_directory
from kajitori.kit.translations import Message

PROGRESS_BYTES_MAX = 1 << 20
_ERRORS = (OSError, CommandError, ValueError, BadRequest)


def _update_file(path: Path, change: Callable[[Object], Object]) -> Object:
    """Replace the JSON object in a file with the result of `change`, and return that. Raises one of `_ERRORS`."""
    if not path.exists() and not change({}):
        return {}
    path.parent.mkdir(0o700, parents=True, exist_ok=True)
    with locked_directory(path.parent):
        stored = orjson.loads(path.read_bytes()) if path.exists() else {}
        if not isinstance(stored, dict):
            raise ValueError("it holds no JSON object")
        if (changed := change(stored)) != stored:
            replace_file(path, orjson.dumps(changed), durable=True)
        return changed


def merge_files(base: dict[str, Entry], own: dict[str, Entry], stored: dict[str, Entry]) -> dict[str, Entry]:
    """Return `stored` with the changes from `base` to `own`. Of a file that both have changed, the stored version gets
    a number, and a change wins over a deletion."""
    merged = dict(stored)
    for path in dict.fromkeys((*base, *own)):
        before, mine, theirs = base.get(path), own.get(path), stored.get(path)
        if mine in (before, theirs):
            continue
        if mine is None:
            if theirs == before:
                del merged[path]
            continue
        merged[path] = mine
        if theirs is not None and theirs != before:
            copy = next(each for number in count(1) if (each := f"{path}.{number}") not in merged and each not in own)
            merged[copy] = theirs
    return merged


class SavedHome(Home):
    """A file that cannot be read is left as it is, and every save reports it."""

    def __init__(self, directory: Path, clock: Clock) -> None:
        super().__init__(clock)
        self._file = directory / "files.json"
        self._saved: dict[str, Entry] = {}
        self._saving = asyncio.Lock()

    @override
    async def save(self) -> str:
        """Also takes what other dashboards have saved."""
        async with self._saving:
            self.refresh()
            own = dict(self.entries)

            def change(stored: Object) -> Object:
                entries = {path: Entry.read(each) for path, each in stored.items()}
                return {path: each.document() for path, each in merge_files(self._saved, own, entries).items()}

            try:
                stored = await asyncio.to_thread(_update_file, self._file, change)
            except _ERRORS as error:
                return Message(t"cannot save the files in {self._file}: {error}")
            self._adopt(own, {path: Entry.read(each) for path, each in stored.items()})
            return ""

    def _adopt(self, own: dict[str, Entry], stored: dict[str, Entry]) -> None:
        """Take the stored entries, except where the volume was written during the save."""
        self.refresh()
        adopted = [
            path
            for path in dict.fromkeys((*stored, *own))
            if stored.get(path) != own.get(path)
            and self.entries.get(path) == own.get(path)
            and path not in self.unsaved
        ]
        for path in adopted:
            self.put(path, stored.get(path))
        self.refresh()
        # An entry that did not fit stays on disk: were it in `_saved`, the next save would take it for deleted.
        taken = {path: stored.get(path) for path in adopted if path not in self.unsaved}
        self._saved = {path: each for path, each in (own | taken).items() if each}


async def save_progress(directory: Path, params: Params) -> Object:
    """Store the results of the `changed` lessons, and return those of all. Raises StatusError."""

    def change(stored: Object) -> Object:
        if len(orjson.dumps(merged := stored | params.document("changed"))) > PROGRESS_BYTES_MAX:
            raise ValueError(f"it would have more than {PROGRESS_BYTES_MAX} bytes")
        return merged

    file = directory / "progress.json"
    try:
        return await asyncio.to_thread(_update_file, file, change)
    except _ERRORS as error:
        raise InternalError(Message(t"cannot save the progress in {file}: {error}")) from error

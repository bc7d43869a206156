"""A JSON file with assignments that must survive a restart of the node agent."""

import logging
from pathlib import Path
from typing import Any

import orjson

from kajitori.kit.files import replace_file
from kajitori.kubelet.devices.edits import DeviceProblem

logger = logging.getLogger(__name__)

VERSION = 1


class Checkpoint:
    """An unreadable file is never overwritten: new assignments could collide with those of running containers."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._problem = ""
        self.entries: dict[str, Any] = {}
        try:
            document = orjson.loads(path.read_bytes())
            if document["version"] != VERSION:
                raise ValueError(f"unknown version {document['version']}")
            self.entries = dict(document["entries"])
        except FileNotFoundError:
            pass
        except (OSError, ValueError, KeyError, TypeError) as error:
            remedy = "drain the node, delete the file and restart the node"
            self._problem = f"cannot read the checkpoint {path} ({error}): {remedy}"
            logger.error("%s", self._problem)

    def put(self, key: str, value: Any) -> None:
        """Store a value, or remove the key with None. Raises DeviceProblem, and then changes nothing."""
        if self.entries.get(key) == value:
            return
        if self._problem:
            raise DeviceProblem(self._problem)
        entries = {name: each for name, each in (self.entries | {key: value}).items() if each is not None}
        try:
            replace_file(self._path, orjson.dumps({"version": VERSION, "entries": entries}), durable=True)
        except OSError as error:
            raise DeviceProblem(f"cannot write the checkpoint {self._path}: {error.strerror}") from None
        self.entries = entries

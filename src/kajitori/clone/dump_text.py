"""Finds the objects, logs and times in the content of a dump's file. Pure."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp
from kajitori.api.yaml_documents import Budget, YamlError, load_yaml_documents, yaml_problem
from kajitori.clone.internal_lists import convert_internal_list
from kajitori.clone.source import GroupKind, LogKey, group_kind
from kajitori.kit.encodings import NotText, decode_text

LOG_BYTES_MAX = 64 << 10
"""The end of a log that is kept."""
_DEPTH_MAX = 254
"""The limit of orjson, and so of the objects that a cluster can have."""
_APPENDED = re.compile(r"^(?=apiVersion: v1\nitems:|\{)", re.MULTILINE)
"""Where the output of another command begins, if it was appended without `---`."""
_HIDDEN = re.compile(r"(?<=[:-] )\*\*\*HIDDEN\*\*\*[^\n,\"']{0,200}(?=,?$)", re.MULTILINE)
"""Support bundles are redacted as text, which can leave a value that is not valid without quotes."""
_LOG_START = re.compile(rb"(?m)^==== START (logs for container ([\w-]+) of pod ([\w-]+)/([\w.-]+) ====)\r?\n")
_TIME = re.compile(
    r"(?:creationTimestamp|lastTimestamp|(?:lastHeartbeat|lastTransition|lastObserved|renew|event)Time"
    r"|startedAt|finishedAt|LastTimestamp|LastHeartbeatTime)\"?: ?[\"']?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)[\d.]*Z"
)


class Unreadable(Exception):
    """The message continues the name of a file, and shows none of its content."""


@dataclass(slots=True)
class Contents:
    """`kinds` includes those of empty lists. `others` counts the entries that are not objects."""

    objects: list[Object] = field(default_factory=list)
    kinds: set[GroupKind] = field(default_factory=set)
    others: int = 0
    is_kubeconfig: bool = False
    time_s: float | None = None
    has_list: bool = False
    is_cut: bool = False
    """A list lacks its `kind`, which kubectl writes after the items."""

    @property
    def is_selection(self) -> bool:
        """Whether other objects of its kinds may exist."""
        return self.is_cut or (len(self.objects) == 1 and not self.has_list)


def to_utf8(data: bytes) -> bytes:
    """The sections with logs may have any bytes. `parse_contents` rejects such bytes elsewhere."""
    with suppress(NotText):
        return decode_text(data).encode()
    return data


def tail_of(log: bytes, size_bytes: int) -> bytes:
    """Begins with a whole line, if it has one."""
    tail = log[-size_bytes:]
    return tail if len(log) <= size_bytes else tail.partition(b"\n")[2] or tail


def split_logs(data: bytes) -> tuple[bytes, dict[LogKey, bytes]]:
    """Separates the sections with logs that `cluster-info dump` writes from the rest. Raises Unreadable."""
    rest, logs, position = [], {}, 0
    while start := _LOG_START.search(data, position):
        marker = b"==== END " + start[1]
        if (end := data.find(marker, start.end())) < 0:
            raise Unreadable("is incomplete, because it ends in the middle of a log")
        rest.append(data[position : start.start()])
        position = end + len(marker)
        if not data.startswith(b"Request log error:", start.end()):
            key = LogKey(start[3].decode(), start[4].decode(), start[2].decode(), False)
            logs[key] = data[start.end() : end]
    return b"".join((*rest, data[position:])), logs


def parse_contents(data: bytes, expected: Resource | None) -> Contents:
    """`expected` is the kind of the items of a list that names none. Raises Unreadable."""
    try:
        text = decode_text(data)
    except NotText as error:
        raise Unreadable(f"is not text in UTF-8 or UTF-16 (line {error.line})") from None
    contents = Contents()
    for document in _parse_documents(text):
        _add_document(contents, document, expected)
    with suppress(ValueError):
        contents.time_s = parse_timestamp(max(_TIME.findall(text)) + "Z")
    return contents


def _parse_documents(text: str) -> list[Any]:
    try:
        return list(_documents(text))
    except YamlError as error:
        quoted, count = _HIDDEN.subn(lambda value: json.dumps(value[0]), text)
        with suppress(YamlError):
            if count:
                return list(_documents(quoted))
        raise Unreadable(f"is neither YAML nor JSON ({yaml_problem(error)})") from None


def _documents(text: str) -> Iterator[Any]:
    lines, budget = 0, Budget(_DEPTH_MAX)
    for part in [text] if text.startswith("[") else _APPENDED.split(text):
        yield from load_yaml_documents(part, lines_before=lines, budget=budget)
        lines += part.count("\n")


def _add_document(contents: Contents, document: Any, expected: Resource | None) -> None:
    if not isinstance(document, dict):
        document = {"items": document} if isinstance(document, list) else {}
    contents.is_kubeconfig |= document.get("kind") == "Config" and "contexts" in document
    items, common = _items_of(convert_internal_list(document), expected)
    contents.has_list |= bool(common)
    contents.is_cut |= bool(common and document.get("apiVersion")) and "kind" not in document
    if not items and _has_type(common):
        contents.kinds.add(group_kind(common))
    for item in items:
        obj = common | item if isinstance(item, dict) else {}
        if _has_type(obj) and _has_identity(obj.get("metadata")):
            contents.objects.append(obj)
            contents.kinds.add(group_kind(obj))
        else:
            contents.others += 1


def _items_of(document: Object, expected: Resource | None) -> tuple[list[Any], Object]:
    """Also returns the type of the items, which those of a list such as PodList do not name."""
    kind = str(document.get("kind") or "")
    if (kind and not kind.endswith("List")) or not isinstance(document.get("items", 0), list | None):
        return [document], {}
    if isinstance(metadata := document.get("metadata"), dict) and metadata.get("continue") not in (
        None,
        "",
        "null",
    ):  # Rancher's word
        raise Unreadable("has only the first page of a list")
    if not kind and expected is not None:
        return document["items"] or [], {"apiVersion": expected.api_version, "kind": expected.kind}
    return document["items"] or [], {"apiVersion": document.get("apiVersion"), "kind": kind.removesuffix("List")}


def _has_type(obj: Object) -> bool:
    return all(isinstance(text, str) and text for text in (obj.get("apiVersion"), obj.get("kind")))


def _has_identity(metadata: Any) -> bool:
    if not isinstance(metadata, dict) or not metadata.get("name"):
        return False
    return all(isinstance(metadata.get(name), str | None) for name in ("name", "namespace", "uid"))

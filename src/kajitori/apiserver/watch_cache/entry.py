"""An object and a change of an object, as the cache keeps them."""

import sys
from collections.abc import Callable, Mapping
from copy import copy
from functools import lru_cache
from weakref import ref

import orjson

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.store.documents import revised, with_revision

ADDED, MODIFIED, DELETED = "ADDED", "MODIFIED", "DELETED"
_NOTHING: Mapping[str, str] = {}
_NO_PATHS: Mapping[str, int] = {}
_LABELS = b'"labels":'


@lru_cache(maxsize=4096)
def _mapping(keys: tuple[str, ...], values: tuple[str, ...]) -> Mapping[str, str]:
    """A dictionary of labels. Objects with equal labels share one, and equal values share one string."""
    return dict(zip(keys, map(sys.intern, values), strict=True))


@lru_cache(maxsize=256)
def _positions(paths: tuple[str, ...]) -> Mapping[str, int]:
    """Map each field path to its index. The result is cached, so that all entries of a kind share one dictionary."""
    return {path: position for position, path in enumerate(paths)}


class Entry:
    """One state of an object in the cache.

    `body` is the stored document with its resourceVersion; `labels` and `fields` are for selectors.
    """

    __slots__ = (
        "_converted",
        "_object",
        "_paths",
        "_values",
        "body",
        "labels",
        "messages",
        "name",
        "namespace",
        "revision",
    )

    def __init__(self, namespace: str, name: str, value: bytes, revision: int) -> None:
        self.namespace = sys.intern(namespace)
        self.name = name
        self.revision = revision
        self.body = with_revision(value, revision)
        self.labels: Mapping[str, str] = _NOTHING
        self._paths = _NO_PATHS
        self._values: tuple[str, ...] = ()
        self._object: Object | None = None
        self.messages: dict[str, bytes] | None = None
        """The object in protobuf, by the definition of each API version, once it has been encoded."""
        self._converted: dict[str, tuple[ref[object], bytes]] | None = None
        """A custom object as it is served, by API version, with the converter that made it."""

    def with_body(self, body: bytes) -> Entry:
        """A copy that shows the object differently, such as in another API version."""
        shown = copy(self)
        shown.body, shown._object = body, None
        shown.forget_forms()
        return shown

    def converted(self, api_version: str, converter: object) -> bytes | None:
        """The document kept for this version, or None. A changed CRD has a new converter, which finds none."""
        kept = self._converted.get(api_version) if self._converted is not None else None
        return kept[1] if kept is not None and kept[0]() is converter else None

    def keep_converted(self, api_version: str, converter: object, document: bytes) -> None:
        """Keep the result of a conversion with the object, so that no list is too long to profit from it.

        A document that the conversion has not changed takes no further memory.
        """
        kept = (ref(converter), self.body if document == self.body else document)
        # A new dictionary, because another thread may be reading the old one.
        self._converted = {**(self._converted or {}), api_version: kept}

    def forget_forms(self) -> None:
        """Drop the encodings and conversions that were kept for readers."""
        self.messages = self._converted = None

    def index(self, resource: Resource | None) -> Object | None:
        """Extract the labels and selectable fields from the body, for matching selectors.

        Returns the decoded object so that the caller can reuse it, or None if no decoding was necessary.
        """
        readers = resource.selectable_fields if resource is not None else {}
        # A search in the bytes is much cheaper than decoding an object that turns out to have no labels.
        if not readers and _LABELS not in self.body:
            return None
        document = self._object if self._object is not None else self.copy()
        if labels := document["metadata"].get("labels"):
            self.labels = _mapping(tuple(labels), tuple(labels.values()))
        if readers:
            self._paths = _positions(tuple(readers))
            # Interned, because many objects have the same values, such as a node's name.
            self._values = tuple([sys.intern(read(document)) for read in readers.values()])
        return document

    def field(self, path: str) -> str:
        """The value of a selectable field, such as `spec.nodeName`; "" if the kind has no such field."""
        if path == "metadata.name":
            return self.name
        if path == "metadata.namespace":
            return self.namespace
        return self._values[self._paths[path]] if path in self._paths else ""

    @property
    def fields(self) -> Mapping[str, str]:
        fields = {"metadata.name": self.name, "metadata.namespace": self.namespace}
        fields.update(zip(self._paths, self._values, strict=True))
        return fields

    @property
    def object(self) -> Object:
        """The decoded object, which is shared, and kept from now on: never change it."""
        if self._object is None:
            self._object = orjson.loads(self.body)
        return self._object

    def copy(self) -> Object:
        """A decoded object that the caller may change."""
        return orjson.loads(self.body)  # type: ignore[no-any-return]


class CachedEvent:
    """One change of an object. `entry` is None for a deletion, and `previous` is None for a creation.

    Its watch event is encoded once for each event type: the same change can be ADDED for one selector, and MODIFIED for
    another.
    """

    __slots__ = ("_lines", "at_s", "entry", "previous", "revision")

    def __init__(self, revision: int, entry: Entry | None, previous: Entry | None, at_s: float = 0.0) -> None:
        self.revision = revision
        self.entry = entry
        self.previous = previous
        self.at_s = at_s
        self._lines: dict[str, bytes] | None = None

    @property
    def type(self) -> str:
        if self.entry is None:
            return DELETED
        return ADDED if self.previous is None else MODIFIED

    @property
    def size(self) -> int:
        """The size in bytes of the event's object: its new state, or its last state if it was deleted."""
        shown = self.entry or self.previous
        return len(shown.body) if shown is not None else 0

    def body(self, type: str) -> bytes:
        """Return the object's JSON for a watch event of this type.

        A DELETED event shows the previous state, with this change's revision as its resourceVersion.
        """
        if type != DELETED:
            assert self.entry is not None
            return self.entry.body
        assert self.previous is not None
        return revised(self.previous.body, self.previous.revision, self.revision)

    def line(self, type: str) -> bytes:
        """The watch event as sent to clients."""
        if self._lines is None:
            self._lines = {}
        line = self._lines.get(type)
        if line is None:
            line = self._lines[type] = event_line(type, self.body(type))
        return line

    def shared_line(self, form: str, encode: Callable[[], bytes]) -> bytes:
        """The watch event in another form, which is encoded once for all watchers that name that form."""
        if self._lines is None:
            self._lines = {}
        if form not in self._lines:
            self._lines[form] = encode()
        return self._lines[form]

    def forget_lines(self) -> None:
        """Drops the encoded events when all watchers have them: the history keeps only the objects."""
        self._lines = None


def event_line(type: str, body: bytes) -> bytes:
    return b'{"type":"%b","object":%b}\n' % (type.encode(), body)

"""Caches stored documents as converted to a version, so that a write and all watchers of it share the work.

All custom kinds share one cache, so that its size does not grow with the number of CRDs. Reads do not depend on it:
they keep their result with the object in the watch cache (`Entry.keep_converted`).
"""

from collections import OrderedDict
from collections.abc import Callable, Hashable
from threading import Lock

import orjson

from kajitori.api.meta import Object
from kajitori.api.schema.structural_defaults import Defaults

DOCUMENTS = 16_384
BYTES = 64 << 20
"""Bytes of the cached documents and of the stored ones that they were made from. Beyond either bound the least recently
used entries are dropped."""


class Memory[K: Hashable]:
    """The cache. It has a lock: the event loop uses it, and so does the thread that works on large documents."""

    def __init__(self) -> None:
        self._kept: OrderedDict[K, tuple[bytes, int]] = OrderedDict()
        self._bytes = 0
        self._lock = Lock()

    def get(self, key: K) -> bytes | None:
        with self._lock:
            found = self._kept.get(key)
            if found is None:
                return None
            self._kept.move_to_end(key)
            return found[0]

    def put(self, key: K, document: bytes, size: int) -> None:
        """`size`: bytes that the entry holds, including those of the key."""
        with self._lock:
            if (before := self._kept.pop(key, None)) is not None:
                self._bytes -= before[1]
            self._kept[key] = (document, size)
            self._bytes += size
            while len(self._kept) > DOCUMENTS or self._bytes > BYTES:
                self._bytes -= self._kept.popitem(last=False)[1][1]


Shown = Memory[tuple[object, str, bytes]]
"""The key is the converter, the version and the stored document. Every change of a CRD makes a new converter,
which begins without entries; those of the old one age out."""


class ShownDocuments:
    """Converts a stored document to this version. Most documents need no change, and the same bytes are returned."""

    def __init__(self, kind: str, api_version: str, read: Callable[[Object], Object], memory: Shown) -> None:
        self._kind = kind
        self._api_version = api_version
        self._read = read
        self._memory = memory

    def __call__(self, body: bytes) -> bytes:
        return self._converted(body, self._read)

    def after_write(self, defaults: Defaults, body: bytes) -> bytes:
        """The write has pruned the object, so it can lack only defaults, such as that of a new object's status. An
        apply may also have left nulls."""

        def fill(obj: Object) -> Object:
            defaults.fill(obj)
            return obj

        return self._converted(body, self._read if b"null" in body else fill)

    def _converted(self, body: bytes, read: Callable[[Object], Object]) -> bytes:
        key = (self, self._api_version, body)
        known = self._memory.get(key)
        if known is None:
            obj = read(orjson.loads(body))
            obj["kind"], obj["apiVersion"] = self._kind, self._api_version
            known = orjson.dumps(obj)
            if known == body:
                known = body
            self._memory.put(key, known, len(body) if known is body else len(body) + len(known))
        return known

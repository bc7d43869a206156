"""OpenAPI documents for kubectl explain, apply and diff, made on request and cached until the kinds change.

A document is up to 2 MB. Only the newest few are cached, because clients fetch each once and keep it by its ETag.
"""

import hashlib
import pathlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache, lru_cache
from operator import is_not
from typing import TYPE_CHECKING

import orjson

from kajitori.api.meta import Object
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.kit.cache import BoundedCache

if TYPE_CHECKING:
    from kajitori.api.openapi.operations import Path
    from kajitori.api.openapi.version_2 import Parts

DOCUMENTS_MAX = 4
"""The number of documents kept in memory; the least recently requested one is dropped."""


@dataclass(frozen=True, slots=True)
class Document:
    """An encoded document (JSON or protobuf) with its ETag, which is unquoted."""

    body: bytes
    etag: str


@cache
def _edition() -> str:
    """A hash of the code that makes the documents. It is part of their ETags, because kubectl keeps documents on disk
    until the ETag changes."""
    files = sorted(path for path in pathlib.Path(__file__).parent.iterdir() if path.suffix in (".json", ".py"))
    return hashlib.sha256(b"".join(path.read_bytes() for path in files)).hexdigest()


def _subresources(resource: Resource) -> list[tuple[str, tuple[str, ...], str]]:
    return [(s.name, s.verbs, s.kind) for s in resource.subresources]


def _fields(resource: Resource) -> list[str]:
    """The selectable fields of a custom kind, which are published."""
    return [] if resource.schema is None else list(resource.stored_field_names)


@lru_cache(maxsize=1)
def in_protobuf(document: Document) -> Document:
    """Encodes any version 2 document in protobuf. The last result is cached, because this takes seconds if there are
    many kinds."""
    from kajitori.api.openapi.binary import encoded

    body = encoded(orjson.loads(document.body))
    return Document(body, hashlib.sha512(body).hexdigest().upper())


class OpenApi:
    """The documents for a registry's kinds. `version` is the server's version."""

    def __init__(self, registry: Registry, version: str) -> None:
        self._registry = registry
        self._version = version
        self._kept: BoundedCache[str, Document] = BoundedCache(DOCUMENTS_MAX)
        self._tags: dict[str, tuple[list[Resource], str]] = {}
        """For each path: the fingerprint, and the kinds that it was computed from."""
        self._index: tuple[int, Object] | None = None
        self._parts: dict[str, Parts] = {}

    def v3_index(self) -> Object:
        """The body of `/openapi/v3`: a path for every group and version, with a hash for the client's cache. It is made
        again when the kinds change."""
        changes = self._registry.changes
        if self._index is None or self._index[0] != changes:
            documents = self._groups()
            self._tags = {path: known for path, known in self._tags.items() if path in documents}
            tags = {path: self._tag(path, resources) for path, resources in documents.items()}
            tags |= {path: self._fingerprint([], path) for path in self._general(documents)}
            paths = {path: {"serverRelativeURL": f"/openapi/v3/{path}?hash={tags[path]}"} for path in sorted(tags)}
            self._index = (changes, {"paths": paths})
        return self._index[1]

    def _tag(self, path: str, resources: list[Resource]) -> str:
        """The fingerprint of a group version. Schemas are large, so it is only computed again when one of the kinds is
        replaced."""
        known = self._tags.get(path)
        if known is None or len(known[0]) != len(resources) or any(map(is_not, known[0], resources, strict=False)):
            known = self._tags[path] = (resources, self._fingerprint(resources))
        return known[1]

    def v3(self, path: str) -> Document | None:
        """The document for `api/v1`, `apis/apps/v1` or a path without kinds such as `version`; None for unknown
        paths."""
        from kajitori.api.openapi import documents

        groups = self._groups()
        if (resources := groups.get(path)) is not None:
            return self._document(
                path, self._tag(path, resources), lambda: orjson.dumps(documents.version_3(resources, self._version))
            )
        if (general := self._general(groups).get(path)) is None:
            return None
        tag = self._fingerprint([], path)
        return self._document(path, tag, lambda: orjson.dumps(documents.general_version_3(general, self._version)))

    def v2(self, *, protobuf: bool = False) -> Document:
        """One document with all kinds. Its parts are cached, and only those that changed are made again."""
        form = "protobuf" if protobuf else "json"
        groups = {path: (self._tag(path, kinds), kinds) for path, kinds in sorted(self._groups().items())}
        tags = "".join(f"{path} {tag}\n" for path, (tag, _) in groups.items())
        etag = hashlib.sha512(f"{form}\n{tags}".encode()).hexdigest().upper()
        return self._document(f"v2 {form}", etag, lambda: self._parts_in(form).whole(groups, self._version))

    def _parts_in(self, form: str) -> Parts:
        if form not in self._parts:
            from kajitori.api.openapi.binary import InProtobuf
            from kajitori.api.openapi.version_2 import InJson, Parts

            self._parts[form] = Parts(InProtobuf() if form == "protobuf" else InJson())
        return self._parts[form]

    def _general(self, groups: dict[str, list[Resource]]) -> dict[str, Path]:
        from kajitori.api.openapi.general_paths import general_paths

        return general_paths({kind.group for kinds in groups.values() for kind in kinds if kind.schema is None})

    def _groups(self) -> dict[str, list[Resource]]:
        found: dict[str, list[Resource]] = {}
        for resource in list(self._registry):  # copied, because kinds may be added or removed meanwhile
            path = f"apis/{resource.api_version}" if resource.group else f"api/{resource.version}"
            found.setdefault(path, []).append(resource)
        return found

    def _fingerprint(self, resources: list[Resource], name: str = "") -> str:
        facts = [
            [
                r.api_version,
                r.plural,
                r.kind,
                r.list_kind,
                r.namespaced,
                r.verbs,
                r.schema,
                _subresources(r),
                _fields(r),
            ]
            for r in sorted(resources, key=lambda r: (r.api_version, r.plural))
        ]
        seed = orjson.dumps([self._version, _edition(), name, facts], option=orjson.OPT_SORT_KEYS)
        return hashlib.sha512(seed).hexdigest().upper()

    def _document(self, key: str, etag: str, make: Callable[[], bytes]) -> Document:
        kept = self._kept.use(key)
        if kept is None or kept.etag != etag:
            kept = self._kept[key] = Document(make(), etag)
        return kept

"""/openapi/v2 and /openapi/v3 over HTTP: documents with an ETag, so that a client can keep its copy.

Version 2 is also available in protobuf, because client-go asks for nothing else there. Version 3 is JSON only; a client
that does not accept JSON gets 406.
"""

import hashlib
from collections.abc import Callable, Mapping, Sequence
from email.utils import formatdate

import orjson

from kajitori.api.meta import Object
from kajitori.api.openapi import Document, in_protobuf
from kajitori.api.openapi import OpenApi as Documents
from kajitori.api.registry import Registry
from kajitori.apiserver.requests.conditional import serve_content
from kajitori.apiserver.requests.response import JSON, Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock

DOCUMENT_BYTES = 2 << 20
"""Making a document counts as this many bytes of work when it is decided where to run it."""
PROTOBUF = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
_FORMS = {JSON: JSON, PROTOBUF: PROTOBUF, "application/com.github.proto-openapi.spec.v2@v1.0+protobuf": PROTOBUF}
"""Media types of version 2. The last is the name used before 1.26, which clients still send."""
_TEXT = "text/plain; charset=utf-8"
_VARY = (("Vary", "Accept"),)
_YEAR_S = 365 * 24 * 3600
_TIMES_MAX = 4096
"""Most documents for which the time of their last change is remembered."""


class OpenApi:
    """Responds to requests with the registry's documents."""

    def __init__(self, registry: Registry, version: str, clock: Clock) -> None:
        self._documents = Documents(registry, version)
        self._clock = clock
        self._since: BoundedCache[str, tuple[str, float]] = BoundedCache(_TIMES_MAX)
        """The last ETag of each path, and since when it holds."""
        self._merged: tuple[str, Document] | None = None
        self.others: Callable[[], Sequence[tuple[str, Object]]] = list
        """ETags and version 2 documents of other servers."""
        self.others_v3: Callable[[], Mapping[str, Object]] = dict
        """Entries of the version 3 index for other servers' versions, by path."""

    def respond(self, context: RequestContext) -> Callable[[], Response | None]:
        """Returns a function that finds the response, or None if the path names no document. Call it outside the event
        loop, as it may take long; state that belongs to the loop is read here."""
        path = context.path.removeprefix("/openapi/")
        others, others_v3 = self.others(), self.others_v3()

        def respond() -> Response | None:
            if path == "v3":
                return self._index(context, others_v3)
            if path == "v2":
                media = chosen(context.headers.get("accept", ""), _FORMS)
                if not media:
                    return Response(406, b"", "", _VARY)
                return self._served(context, self._v2(others, media == PROTOBUF), media)
            return self._v3(context, path.removeprefix("v3/")) if path.startswith("v3/") else None

        return respond

    def _index(self, context: RequestContext, others: Mapping[str, Object]) -> Response:
        paths = self._documents.v3_index()["paths"] | others
        body = orjson.dumps({"paths": dict(sorted(paths.items()))})
        since_s = self._since_when(context.path, hashlib.sha256(body).hexdigest())
        return serve_content(context, Response(200, body, _TEXT), "", since_s)

    def _v3(self, context: RequestContext, path: str) -> Response:
        media = chosen(context.headers.get("accept", ""), {JSON: JSON})
        if media is None:
            return Response(200, b"", "", _VARY)
        if not media:
            return Response(406, b"", "", _VARY)
        document = self._documents.v3(path)
        if document is None:
            return Response(404, b"", "")
        said = context.query.get("hash")
        if said and said != document.etag:
            return Response(301, b"", "", (("Location", f"/openapi/v3/{path}?hash={document.etag}"), *_VARY))
        return self._served(context, document, JSON, for_ever=bool(said))

    def _served(self, context: RequestContext, document: Document, media: str, *, for_ever: bool = False) -> Response:
        headers: tuple[tuple[str, str], ...] = _VARY
        if for_ever:
            expires = formatdate(self._clock.now() + _YEAR_S, usegmt=True)
            headers += (("Cache-Control", "public, immutable"), ("Expires", expires))
        since_s = self._since_when(f"{context.path} {media}", document.etag)
        return serve_content(context, Response(200, document.body, media, headers), f'"{document.etag}"', since_s)

    def _since_when(self, what: str, tag: str) -> float:
        """Since when the document has this ETag. When there are too many entries, all are forgotten, and a client may
        be sent a document that it already has."""
        if (known := self._since.get(what)) is None or known[0] != tag:
            known = self._since[what] = (tag, self._clock.now())
        return known[1]

    def _v2(self, others: Sequence[tuple[str, Object]], protobuf: bool) -> Document:
        """Our own document, merged with those of other servers if there are any. The last merged document is cached."""
        if not others:
            self._merged = None
            return self._documents.v2(protobuf=protobuf)
        own = self._documents.v2()
        key = " ".join((own.etag, *(tag for tag, _ in others)))
        if self._merged is None or self._merged[0] != key:
            from kajitori.apiserver.aggregation.openapi_merge import merged

            body = orjson.dumps(merged(orjson.loads(own.body), [document for _, document in others]))
            self._merged = (key, Document(body, hashlib.sha512(body).hexdigest().upper()))
        return in_protobuf(self._merged[1]) if protobuf else self._merged[1]


def chosen(header: str, forms: Mapping[str, str]) -> str | None:
    """The form of the best alternative that exists, "" if none does; None if the header names no alternative."""
    alternatives = []
    for text in (header or "*/*").split(","):
        media, *parameters = (part.strip() for part in text.split(";"))
        major, slash, minor = media.partition("/")
        if slash or media == "*":
            alternatives.append((-_quality(parameters), major == "*", minor in ("*", ""), major, minor or "*"))
    for _, _, _, major, minor in sorted(alternatives, key=lambda alternative: alternative[:3]):
        for name, form in forms.items():
            known_major, _, known_minor = name.partition("/")
            if major in (known_major, "*") and minor in (known_minor, "*"):
                return form
    return "" if alternatives else None


def _quality(parameters: Sequence[str]) -> float:
    try:
        return float(next((p[2:] for p in parameters if p.startswith("q=")), "1"))
    except ValueError:
        return 1.0

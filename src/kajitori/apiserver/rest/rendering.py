"""Renders an object or a list in the requested form: as stored, as a table, or as metadata only."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

import orjson

from kajitori.api.errors import NotAcceptable
from kajitori.api.meta import Object
from kajitori.api.raw_extensions import as_served
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.negotiation import Accepted, Form, compact_json, encode_document
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import stored_response
from kajitori.apiserver.rest.table import check_included, table_of
from kajitori.apiserver.store.documents import head_of, in_version, stored_resource
from kajitori.apiserver.watch_cache.broadcast import Line
from kajitori.apiserver.watch_cache.entry import DELETED, CachedEvent, Entry, event_line


def body_in_version(resource: Resource, body: bytes) -> bytes:
    """Convert an object's stored JSON to the API version of `resource`. Usually it is returned unchanged."""
    if resource.shown_as_stored and body.startswith(head_of(resource)):
        return body
    if resource.has_raw_extensions:
        return as_served(body)
    if resource.shown is not None:
        return resource.shown(body)
    return orjson.dumps(in_version(resource, orjson.loads(body)))


def entry_in_version(resource: Resource, entry: Entry) -> bytes:
    """`body_in_version` for a cached object. A custom object is converted once for each version of its CRD."""
    if resource.shown is None:
        return body_in_version(resource, entry.body)
    document = entry.converted(resource.api_version, resource.shown)
    if document is None:
        document = resource.shown(entry.body)
        entry.keep_converted(resource.api_version, resource.shown, document)
    return document


def is_copied(resource: Resource, accept: Accepted) -> bool:
    """Whether rendering only copies the bodies that it is given, without decoding them."""
    return accept.plain and (resource.shown_as_stored or _custom(resource))


def _metadata_only(obj: Object, version: str) -> Object:
    return {"kind": "PartialObjectMetadata", "apiVersion": f"meta.k8s.io/{version}", "metadata": obj["metadata"]}


_COPY_SPEEDUP = 32
"""The number of bytes that can be copied in the time that it takes to decode and encode one."""
_METADATA_SPEEDUP = 8
"""The same for finding the metadata, which takes only the JSON library, and no walk through the object in Python."""
_COPIED_ITEM = 16
"""The fixed cost of copying one list item, expressed as bytes to decode and encode."""


def bytes_to_render(resource: Resource, bodies: Sequence[bytes], accept: Accepted) -> int:
    """Estimate the work of rendering these objects, as the number of bytes to decode and encode.

    The offloader uses it to decide whether to render in another thread. Objects that are sent as stored are only
    copied, which is much cheaper, but still matters for a list of 50 MB.
    """
    size = sum(map(len, bodies))
    is_json = not (accept.yaml or accept.protobuf)
    if accept.form is Form.METADATA_LIST and is_json and (resource.shown_as_stored or _custom(resource)):
        return size // _METADATA_SPEEDUP
    if not accept.plain:
        return size + resource.weight_bytes
    if not is_copied(resource, accept):
        return size
    return size // _COPY_SPEEDUP + _COPIED_ITEM * len(bodies)


def object_response(
    resource: Resource, body: bytes, accept: Accepted, now_s: float, *, status: int = 200, include: str = ""
) -> Response:
    """The response with one object. `body` is in the resource's version already."""
    if accept.plain:
        return stored_response(body, status)
    if accept.form is Form.METADATA_LIST:
        kind = _internal(resource, resource.kind, "Unstructured")
        raise NotAcceptable(f"{_ASKED}List, but the requested object is not a list (*{kind})")
    obj = orjson.loads(body)
    if accept.form is Form.TABLE:
        document = table_of(resource, [obj], accept.version, now_s, include=include, hosts=accept.hosts)
        document["metadata"] = {"resourceVersion": obj["metadata"].get("resourceVersion", "")}
    elif accept.form is Form.METADATA:
        document = _metadata_only(obj, accept.version)
    else:
        document = obj
    return Response(status, encode_document(document, accept), accept.content_type)


def list_response(
    resource: Resource, bodies: Sequence[bytes], metadata: Object, accept: Accepted, now_s: float, include: str = ""
) -> Response:
    """The response with a list. The bodies are joined unchanged, unless the client wants another form."""
    if accept.form is Form.METADATA:
        what = _internal(resource, _list_kind(resource), "UnstructuredList")
        raise NotAcceptable(f"{_ASKED}, but the requested object is a list (*{what})")
    if accept.plain:
        items = _items(resource, _in_version(resource, bodies))
        opening = _opening(_list_header(resource, metadata), "items")
        return Response(200, b"".join((opening, *items, CLOSING)))
    document = _list_document(resource, bodies, metadata, accept, now_s, include)
    return Response(200, encode_document(document, accept), accept.content_type)


def _in_version(resource: Resource, bodies: Sequence[bytes]) -> Iterable[bytes]:
    """Convert stored objects to the API version of `resource`, unless all of them are in that version already.

    Custom objects always are, because `list_stream.bodies_to_list` has converted them.
    """
    if _custom(resource) or (resource.shown_as_stored and all(map(_starts(resource), bodies))):
        return bodies
    return (body_in_version(resource, body) for body in bodies)


def _list_document(
    resource: Resource, bodies: Sequence[bytes], metadata: Object, accept: Accepted, now_s: float, include: str
) -> Object:
    """The list as a document. Objects are decoded one by one, so that only the shown parts stay in memory."""
    items = map(orjson.loads, _in_version(resource, bodies))
    if accept.form is Form.TABLE:
        return {
            **table_of(resource, items, accept.version, now_s, include=include, hosts=accept.hosts),
            "metadata": metadata,
        }
    if accept.form is Form.METADATA_LIST:
        return {
            "kind": "PartialObjectMetadataList",
            "apiVersion": f"meta.k8s.io/{accept.version}",
            "metadata": metadata,
            "items": [_metadata_only(item, accept.version) for item in items],
        }
    return {
        **_list_header(resource, metadata),
        "items": list(items if _custom(resource) else map(_without_kind_and_version, items)),
    }


class JsonList:
    """Renders a list as compact JSON in parts, for streaming.

    Send `opening`, then the result of `items` for each batch of objects, then `CLOSING`. Raises BadRequest.
    """

    def __init__(self, resource: Resource, metadata: Object, accept: Accepted, now_s: float, include: str) -> None:
        self._resource = resource
        self._is_plain = accept.plain
        self._key = "rows" if accept.form is Form.TABLE else "items"
        self._document = partial(
            _list_document, resource, metadata=metadata, accept=accept, now_s=now_s, include=include
        )
        self.opening = _opening(self._document(()), self._key)

    def items(self, bodies: Sequence[bytes], *, is_first: bool) -> bytes:
        """Render a batch of objects as comma-separated list items. Every batch but the first begins with a comma."""
        comma = b"" if is_first else b","
        if self._is_plain:
            return b"".join((comma, *_items(self._resource, _in_version(self._resource, bodies))))
        return comma + compact_json(self._document(bodies)[self._key])[1:-1]  # without the list's brackets


def _list_kind(resource: Resource) -> str:
    return resource.list_kind or f"{resource.kind}List"


def _list_header(resource: Resource, metadata: Object) -> Object:
    """The fields of a list other than its items."""
    # Upstream's list of custom objects always has the field `continue`, even if it is empty.
    list_metadata = {"continue": "", **metadata} if _custom(resource) else metadata
    return {"kind": _list_kind(resource), "apiVersion": resource.api_version, "metadata": list_metadata}


def _opening(document: Object, key: str) -> bytes:
    """Encode the start of a list document: its other fields, and then `"<key>":[`."""
    return orjson.dumps({**document, key: []}).removesuffix(b"]}")


CLOSING = b"]}\n"
_ASKED = "you requested PartialObjectMetadata"


def _internal(resource: Resource, kind: str, custom: str) -> str:
    """Return upstream's Go type for a kind, for error messages: `core.ConfigMap`, `rbac.Role`.

    All custom resources share one type, whose name is given as `custom`: `unstructured.Unstructured`.
    """
    if _custom(resource):
        return f"unstructured.{custom}"
    return f"{stored_resource(resource).group.partition('.')[0] or 'core'}.{kind}"


def _custom(resource: Resource) -> bool:
    """Whether the kind is a custom resource. In a list, only custom objects keep their kind and apiVersion."""
    return resource.schema is not None


def _without_kind_and_version(obj: Object) -> Object:
    return {key: value for key, value in obj.items() if key not in ("kind", "apiVersion")}


def _items(resource: Resource, bodies: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the byte strings that, when joined, are a list's comma-separated items.

    Built-in objects lose their kind and apiVersion. The strings are bytes and not memoryviews, because `bytes.join`
    lets other threads run only while it copies bytes.
    """
    # A stored object normally begins with `head`, such as `{"kind":"Pod","apiVersion":"v1",`. Replacing that by `{`
    # removes the two fields without decoding the object.
    head, custom = head_of(resource), _custom(resource)
    head_length = len(head)
    for number, body in enumerate(bodies):
        if custom:
            yield b"," if number else b""
            yield body
            continue
        yield b",{" if number else b"{"
        if body.startswith(head):
            yield body[head_length:]
        else:
            # This object begins differently, so it must be decoded. `[1:]` drops the `{` that was yielded above.
            yield orjson.dumps(_without_kind_and_version(orjson.loads(body)))[1:]


def _starts(resource: Resource) -> Callable[[bytes], bool]:
    """Return a function that checks whether stored JSON begins with the kind and apiVersion of `resource`."""
    head = head_of(resource)
    return lambda body: body.startswith(head)


def event_form(
    resource: Resource, accept: Accepted, now: Callable[[], float], include: str
) -> Callable[[bytes], bytes]:
    """Return a function that renders a stored object for a watch: as a table, as metadata only, or whole.

    Only the first table of a watch has the column definitions. Raises BadRequest.
    """
    if accept.form is Form.TABLE:
        check_included(include)
    columns_sent = False

    def as_table(body: bytes) -> bytes:
        nonlocal columns_sent
        obj = in_version(resource, orjson.loads(body))
        document = table_of(resource, [obj], accept.version, now(), include=include, hosts=accept.hosts)
        document["metadata"] = {"resourceVersion": obj["metadata"].get("resourceVersion", "")}
        if columns_sent:
            document["columnDefinitions"] = None
        columns_sent = True
        return compact_json(document)

    def as_metadata(body: bytes) -> bytes:
        return orjson.dumps(_metadata_only(orjson.loads(body), accept.version))

    if accept.form is Form.TABLE:
        return as_table
    if accept.form in (Form.METADATA, Form.METADATA_LIST):
        return as_metadata
    return lambda body: body_in_version(resource, body)


@dataclass(frozen=True, slots=True)
class _ObjectLine:
    """Encodes events as objects. It is equal for all watches of one version, so that they share one group."""

    resource: Resource

    def __call__(self, event: CachedEvent, type: str) -> bytes:
        resource = self.resource
        entry = event.entry or event.previous
        # An object that is stored in the requested version needs no conversion, so the event's shared line is used.
        if resource.shown_as_stored and entry is not None and entry.body.startswith(head_of(resource)):
            return event.line(type)
        if event.entry is not None and type != DELETED:
            return event_line(type, entry_in_version(resource, event.entry))
        return event_line(type, body_in_version(resource, event.body(type)))


@dataclass(frozen=True, slots=True)
class _MetadataLine:
    version: str

    def __call__(self, event: CachedEvent, type: str) -> bytes:
        return event_line(type, orjson.dumps(_metadata_only(orjson.loads(event.body(type)), self.version)))


def event_encoder(
    resource: Resource, accept: Accepted, now: Callable[[], float], include: str
) -> tuple[Line, Callable[[bytes], bytes]]:
    """Return two functions for one watch: one encodes its events, and the other the objects of its bookmarks.

    Watches with equal event encoders share their encoded events. A table encoder equals no other, because each watch
    needs the column definitions in its own first event.
    """
    if accept.form is Form.OBJECT:
        # `bytes` returns a bookmark's object unchanged.
        return _ObjectLine(resource), bytes
    show = event_form(resource, accept, now, include)
    if accept.form is not Form.TABLE:
        return _MetadataLine(accept.version), show

    def table_line(event: CachedEvent, type: str) -> bytes:
        return event_line(type, show(event.body(type)))

    return table_line, show

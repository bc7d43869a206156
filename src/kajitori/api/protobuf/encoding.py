"""Encodes JSON documents of built-in kinds in protobuf: the counterpart of `decoding`.

A message has exactly the fields of its document, so that Go can distinguish a zero from an absent value. Nulls and
unknown fields are left out, because Go ignores them in JSON too.
"""

from base64 import b64decode
from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache, lru_cache, partial
from typing import Any

import orjson

from kajitori.api.go_json import with_go_escapes
from kajitori.api.meta import Object
from kajitori.api.protobuf.numbers import (
    LIST_ITEMS,
    LIST_METADATA,
    MAGIC,
    META,
    WRAPPED_LISTS,
    Numbers,
    message_of,
    numbers_of,
)
from kajitori.api.protobuf.wire import bytes_field, double_field, field_head, number_field
from kajitori.api.schema import nodes
from kajitori.api.schema.nodes import Node, node_of
from kajitori.kit.text_cache import text_cache
from kajitori.upstream.features import per_features

Encode = Callable[[Any], bytes]
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_NUMBERS = (nodes.BOOL, nodes.INT32, nodes.INT64)
_SHORT_BYTES = 256


def encode_protobuf(document: Object) -> bytes:
    """Encodes an object, a list or a Status in its envelope. Raises KeyError for a kind without a protobuf form."""
    api_version, kind = document["apiVersion"], document["kind"]
    if kind == "PartialObjectMetadataList":
        items = b"".join(bytes_field(LIST_ITEMS, _metadata_only(item)) for item in document["items"])
        return list_head(api_version, kind, document["metadata"], len(items)) + items
    encode = _metadata_only if kind == "PartialObjectMetadata" else message_encoder(message_of(api_version, kind))
    return in_envelope(api_version, kind, encode(document))


def encode_event(event: Object) -> bytes:
    """Encodes a watch event, preceded by its length."""
    return event_frame(event["type"], encode_protobuf(event["object"]))


def event_frame(type: str, envelope: bytes) -> bytes:
    """A watch event about an encoded object, preceded by its length."""
    frame = bytes_field(1, type.encode()) + bytes_field(2, bytes_field(1, envelope))
    return len(frame).to_bytes(4, "big") + frame


def in_envelope(api_version: str, kind: str, message: bytes) -> bytes:
    """Wraps a message in runtime.Unknown, which names its kind."""
    return envelope_head(api_version, kind) + bytes_field(2, message)


def list_head(api_version: str, kind: str, metadata: Object, items_bytes: int) -> bytes:
    """The bytes of a list before its items, which take `items_bytes` as fields with the number `LIST_ITEMS`."""
    start = bytes_field(LIST_METADATA, message_encoder(f"{META}ListMeta")(metadata))
    return envelope_head(api_version, kind) + field_head(2, len(start) + items_bytes) + start


@lru_cache(maxsize=256)
def envelope_head(api_version: str, kind: str) -> bytes:
    """The bytes of an envelope before field 2, which holds the message."""
    return MAGIC + bytes_field(1, bytes_field(1, api_version.encode()) + bytes_field(2, kind.encode()))


def _metadata_only(document: Object) -> bytes:
    return bytes_field(1, message_encoder(f"{META}ObjectMeta")(document["metadata"]))


class _Heads(dict[int, bytes]):
    """The `field_head` of one field number, by length. A lookup costs much less than a call."""

    def __init__(self, number: int) -> None:
        self._number = number

    def __missing__(self, length: int) -> bytes:
        head = field_head(self._number, length)
        if length < _SHORT_BYTES:
            self[length] = head
        return head


_heads = cache(_Heads)
_Field = tuple[_Heads | None, Encode]
"""How a field is written: its head and then its content. Without heads, the function writes the whole field."""


@per_features
def message_encoder(definition: str) -> Encode:
    """Returns the function that encodes a struct of this type, without an envelope."""
    node = node_of(definition)
    fields: dict[str, _Field] = {}

    def encode(document: Object) -> bytes:
        if not fields:  # on first use, because types refer to themselves, and most are never needed
            fields.update(_fields(node, numbers_of(definition)))
        parts = []
        for name, value in document.items():
            if name in fields and value is not None:
                heads, encode_value = fields[name]
                content = encode_value(value)
                if heads is not None:
                    parts.append(heads[len(content)])
                parts.append(content)
        return b"".join(parts)

    return encode


def _fields(node: Node, numbers: Numbers) -> dict[str, _Field]:
    fields: dict[str, _Field] = {}
    for number, name in numbers.names.items():
        if (node.definition, name) in WRAPPED_LISTS:
            fields[name] = _heads(number), _content(node.fields[name].node)
        elif name in node.fields:
            fields[name] = _field(node.fields[name].node, number)
    # An embedded struct is written once for each of its fields. In protobuf, a reader merges such occurrences.
    for number, inner in numbers.inline.items():
        fields |= {name: (_heads(number), _whole(*field)) for name, field in _fields(node, inner).items()}
    return fields


def _whole(heads: _Heads | None, encode: Encode) -> Encode:
    """Returns the function that writes a field with its head."""
    if heads is None:
        return encode

    def encode_field(value: Any) -> bytes:
        content = encode(value)
        return heads[len(content)] + content

    return encode_field


def _field(node: Node, number: int) -> _Field:
    if node.kind in _NUMBERS:
        return None, _number(number)
    if node.kind == nodes.FLOAT:
        return None, partial(double_field, number)
    if node.kind in (nodes.LIST, nodes.MAP):
        assert node.element is not None, "a list has items and a map has values"
        return None, (_list if node.kind == nodes.LIST else _map)(node.element, number)
    return _heads(number), _content(node)


@cache
def _number(number: int) -> Encode:
    return lru_cache(maxsize=64)(lambda value: number_field(number, int(value)))


def _list(element: Node, number: int) -> Encode:
    heads, encode_item = _field(element, number)
    if heads is None:
        return lambda items: b"".join(map(encode_item, items))

    def encode(items: list[Any]) -> bytes:
        parts: list[bytes] = []
        for item in items:
            content = b"" if item is None else encode_item(item)
            parts += heads[len(content)], content
        return b"".join(parts)

    return encode


def _map(element: Node, number: int) -> Encode:
    entry_heads, key_heads, value_heads = _heads(number), _heads(1), _heads(2)
    encode_value = _content(element)

    def encode(entries: Object) -> bytes:
        parts: list[bytes] = []
        for name, value in entries.items():
            key = name.encode()
            content = b"" if value is None else encode_value(value)
            entry = key_heads[len(key)] + key + value_heads[len(content)] + content
            parts += entry_heads[len(entry)], entry
        return b"".join(parts)

    return encode


def _content(node: Node) -> Encode:
    """Returns the function that encodes a value as a string or as a message."""
    if node.kind == nodes.STRUCT:
        return message_encoder(node.definition)
    if node.definition == nodes.RAW_EXTENSION:
        return lambda value: bytes_field(1, value if type(value) is bytes else with_go_escapes(orjson.dumps(value)))
    if node.kind in _SCALARS:
        return _SCALARS[node.kind]
    assert node.element is not None, "all other types contain another"
    return _list(node.element, 1) if node.kind == nodes.LIST else _schema_choice(node.kind, node.element)


def _schema_choice(kind: str, schema: Node) -> Encode:
    """Encodes JSONSchemaPropsOrBool {allows, schema}, OrArray {schema, schemas} or OrStringArray {schema, names}."""
    encode_schema = message_encoder(schema.definition)
    encode_list = _list(schema if kind == nodes.SCHEMA_OR_ARRAY else Node(nodes.STRING), 2)

    def encode(value: Any) -> bytes:
        is_schema = isinstance(value, dict)
        if kind != nodes.SCHEMA_OR_BOOL:
            return bytes_field(1, encode_schema(value)) if is_schema else encode_list(value)
        return number_field(1, True) + bytes_field(2, encode_schema(value)) if is_schema else number_field(1, value)

    return encode


@text_cache(entries_max=256, length_max=64)
def _time(text: str) -> bytes:
    """The seconds are written even if they are 0, because an empty message means no time."""
    since = datetime.fromisoformat(text) - _EPOCH
    return number_field(1, since.days * 86_400 + since.seconds) + number_field(2, since.microseconds * 1000)


def _int_or_string(value: int | str) -> bytes:
    return number_field(1, 1) + bytes_field(3, value.encode()) if isinstance(value, str) else number_field(2, value)


_SCALARS: dict[str, Encode] = {
    nodes.STRING: str.encode,
    nodes.BYTES: b64decode,
    nodes.TIME: _time,
    nodes.MICRO_TIME: _time,
    nodes.QUANTITY: lambda value: bytes_field(1, str(value).encode()),
    nodes.INT_OR_STRING: _int_or_string,
    # JSON and FieldsV1 hold JSON.
    nodes.ANY: lambda value: bytes_field(1, orjson.dumps(value)),
}

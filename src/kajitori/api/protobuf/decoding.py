"""Decodes a protobuf body into the JSON document that Go would write for it.

The result is one that `schema.conform` would not change, so it need not pass through that.
"""

from base64 import b64encode
from collections.abc import Callable
from math import isfinite
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import DecodeError

from kajitori.api.document_size import LIST_OBJECTS_MAX, too_many_list_objects
from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.api.protobuf.messages import Declared, declare, parse
from kajitori.api.protobuf.numbers import MAGIC, WRAPPED_LISTS, Numbers, message_of, numbers_of
from kajitori.api.schema import nodes
from kajitori.api.schema.conform import empty_struct
from kajitori.api.schema.nodes import Node, node_of
from kajitori.api.times import exact_timestamp
from kajitori.api.values import quantity
from kajitori.kit.lenient_json import json_document, readable_text
from kajitori.upstream.features import per_features

PARSED_BYTES_MAX = 64 << 20
"""The most bytes of all messages in one body. A byte counts once for each level above it, which holds a copy."""
_NO_PREFIX = "provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]"
_TOO_DEEP = "the document is nested too deeply"
_NATIVE = (nodes.STRING, nodes.BOOL, nodes.INT32, nodes.INT64)
"""The types that need no conversion. Protobuf has the same names for them."""

_ENVELOPE = declare([Declared("type", 1), Declared("raw", 2)])
_TYPE = declare([Declared("api_version", 1, "string"), Declared("kind", 2, "string")])
_ENTRY = declare([Declared("key", 1, "string"), Declared("value", 2)])
_TIME = declare([Declared("seconds", 1, "int64"), Declared("nanos", 2, "int32")])
_RAW = declare([Declared("raw", 1)])
_STRINGS = declare([Declared("items", 1, "string", is_repeated=True)])
_INT_OR_STRING = declare([Declared("type", 1, "int64"), Declared("number", 2, "int32"), Declared("text", 3, "string")])
_SCHEMA_OR_BOOL = declare([Declared("allows", 1, "bool"), Declared("schema", 2)])
_SCHEMA_OR_LIST = declare([Declared("schema", 1), Declared("items", 2, is_repeated=True)])


class _Cost:
    """What the decoding of one body has taken so far."""

    __slots__ = ("embedded", "list_objects", "parsed_bytes")

    def __init__(self) -> None:
        self.list_objects = self.parsed_bytes = 0
        self.embedded: list[bytes] = []
        """The JSON documents that it has parsed."""


_Convert = Callable[[Any, _Cost], Any]
"""Turns the value of a parsed field into JSON. None stands for an absent value."""


def decode_protobuf(body: bytes) -> Object:
    """Decodes an object in upstream's envelope (runtime.Unknown). Raises BadRequest, RequestEntityTooLarge."""
    return _decode(body, _Cost())


def embedded_documents(body: bytes) -> list[bytes]:
    """The bytes of the JSON documents in an object, such as its raw extensions. Raises as `decode_protobuf` does."""
    _decode(body, cost := _Cost())
    return cost.embedded


def _decode(body: bytes, cost: _Cost) -> Object:
    if not body.startswith(MAGIC):
        raise BadRequest(_NO_PREFIX)
    try:
        envelope = parse(_ENVELOPE, body[len(MAGIC) :])
        named = parse(_TYPE, envelope.type)
        api_version, kind = readable_text(named.api_version), readable_text(named.kind)
        if definition := message_of(api_version, kind):
            return {"kind": kind, "apiVersion": api_version, **_struct(definition).decode(envelope.raw, cost)}
    except (DecodeError, ValueError) as error:  # also for the JSON, quantities and times inside
        raise BadRequest(f"the body is not valid protobuf: {error}") from None
    except RecursionError:
        raise BadRequest(_TOO_DEEP) from None
    raise BadRequest(f'no kind "{kind}" is registered for version "{api_version}": send custom resources as JSON')


class _Struct:
    """Decodes the messages of one type, or of a struct that is embedded in it."""

    def __init__(self, node: Node, numbers: Numbers, *, is_embedded: bool = False) -> None:
        self._node = node
        self._numbers = numbers
        self._always = () if is_embedded else node.always
        self._fields: dict[FieldDescriptor, tuple[str, _Convert | None]] = {}
        """The name and the conversion of each field. An embedded struct has no name.

        Unless something holds the descriptors, the package creates them anew for every message."""
        self._class: Any = None

    def _declare(self) -> Any:
        """Runs on first use, because types refer to themselves, and most are never needed."""
        declared = []
        fields: dict[int, tuple[str, _Convert | None]] = {}
        for number, name in self._numbers.names.items():
            if (field := self._node.fields.get(name)) is None:
                continue
            if (self._node.definition, name) in WRAPPED_LISTS:
                declared.append(Declared(f"f{number}", number))
                fields[number] = name, lambda data, cost: _wrapped_list(data, cost) or None
            else:
                declared.append(_declared(field, number))
                fields[number] = name, _field_converter(field)
        for number, inner in self._numbers.inline.items():
            declared.append(Declared(f"f{number}", number, is_repeated=True))
            fields[number] = "", _Struct(self._node, inner, is_embedded=True).decode
        message_class = declare(declared)
        # Another thread may have declared its own class meanwhile, whose fields must stay known.
        self._fields |= {each: fields[each.number] for each in message_class.DESCRIPTOR.fields}
        self._class = message_class
        return message_class

    def decode(self, data: bytes, cost: _Cost) -> Object:
        cost.parsed_bytes += len(data)
        if cost.parsed_bytes > PARSED_BYTES_MAX:
            raise BadRequest(_TOO_DEEP)
        document: Object = {}
        fields = self._fields
        for field, value in parse(self._class or self._declare(), data).ListFields():
            name, convert = fields[field]
            if convert is None:
                document[name] = readable_text(value) if type(value) is bytes else value
            elif not name:
                document |= convert(b"".join(value[:]), cost)
            elif (converted := convert(value, cost)) is not None:
                document[name] = converted
        for name, zero in self._always:
            if name not in document:
                document[name] = empty_struct(self._node.fields[name].node) if type(zero) is dict else zero
        return document


@per_features
def _struct(definition: str) -> _Struct:
    return _Struct(node_of(definition), numbers_of(definition))


def _declared(field: nodes.Field, number: int) -> Declared:
    node = field.node
    kind = node.element.kind if node.kind == nodes.LIST and node.element else node.kind
    return Declared(
        f"f{number}",
        number,
        kind if kind in _NATIVE else "double" if kind == nodes.FLOAT else "bytes",
        is_repeated=node.kind in (nodes.LIST, nodes.MAP),
        # Go sends the zeros that its JSON omits. They are most of a message, and the package skips them much faster.
        omits_zero=field.omit_empty and node.kind in (*_NATIVE, nodes.BYTES),
    )


def _field_converter(field: nodes.Field) -> _Convert | None:
    node = field.node
    if node.kind in (nodes.LIST, nodes.MAP):
        assert node.element is not None, "a list has items and a map has values"
        return (_list if node.kind == nodes.LIST else _map)(node.element)
    return None if node.kind in _NATIVE else _converter(node)


def _converter(node: Node) -> _Convert:
    return _struct(node.definition).decode if node.kind == nodes.STRUCT else _CONVERTERS[node.kind]


def _list(element: Node) -> _Convert:
    if element.kind == nodes.STRING:
        return lambda items, _cost: list(map(readable_text, items[:]))
    if element.kind in _NATIVE:
        return lambda items, _cost: items[:]
    convert = _converter(element)
    has_objects = element.kind == nodes.STRUCT

    def convert_items(items: Any, cost: _Cost) -> list[Any]:
        if has_objects:
            cost.list_objects += len(items)
            if cost.list_objects > LIST_OBJECTS_MAX:
                raise too_many_list_objects()
        return [convert(item, cost) for item in items[:]]

    return convert_items


def _map(element: Node) -> _Convert:
    convert = _converter(element)

    def convert_entries(entries: Any, cost: _Cost) -> Object:
        converted = {}
        for data in entries[:]:
            entry = parse(_ENTRY, data)
            converted[readable_text(entry.key)] = convert(entry.value, cost)
        return converted

    return convert_entries


def _wrapped_list(data: bytes, _cost: _Cost) -> list[str]:
    return list(map(readable_text, parse(_STRINGS, data).items))


def _float(number: float, _cost: _Cost) -> float:
    if not isfinite(number):
        raise ValueError(f"JSON has no number {number}")
    return number


def _time(data: bytes, precision: str) -> str | None:
    if not data:
        return None
    time = parse(_TIME, data)
    try:
        return exact_timestamp(time.seconds, time.nanos, precision)
    except OverflowError:
        raise ValueError("a time is outside the years 1 to 9999") from None


def _quantity(data: bytes, _cost: _Cost) -> str:
    return quantity.canonical(parse(_RAW, data).raw.decode()) if data else "0"


def _int_or_string(data: bytes, _cost: _Cost) -> Any:
    choice = parse(_INT_OR_STRING, data)
    return readable_text(choice.text) if choice.type else choice.number


def _embedded_json(data: bytes, cost: _Cost) -> Any:
    """Decodes RawExtension, JSON and FieldsV1."""
    raw = parse(_RAW, data).raw
    cost.embedded.append(raw)
    return json_document(raw) if raw else None


def _schema_or_bool(data: bytes, cost: _Cost) -> Any:
    choice = parse(_SCHEMA_OR_BOOL, data)
    return _struct(nodes.JSON_SCHEMA).decode(choice.schema, cost) if choice.HasField("schema") else choice.allows


def _schema_or_array(data: bytes, cost: _Cost) -> Any:
    choice = parse(_SCHEMA_OR_LIST, data)
    if choice.HasField("schema"):
        return _struct(nodes.JSON_SCHEMA).decode(choice.schema, cost)
    return _list(node_of(nodes.JSON_SCHEMA))(choice.items, cost)


def _schema_or_strings(data: bytes, cost: _Cost) -> Any:
    choice = parse(_SCHEMA_OR_LIST, data)
    if choice.HasField("schema"):
        return _struct(nodes.JSON_SCHEMA).decode(choice.schema, cost)
    return list(map(readable_text, choice.items))


_CONVERTERS: dict[str, _Convert] = {
    nodes.STRING: lambda data, _cost: readable_text(data),
    nodes.BYTES: lambda data, _cost: b64encode(data).decode(),
    nodes.FLOAT: _float,
    nodes.LIST: _wrapped_list,
    nodes.TIME: lambda data, _cost: _time(data, "seconds"),
    nodes.MICRO_TIME: lambda data, _cost: _time(data, "microseconds"),
    nodes.QUANTITY: _quantity,
    nodes.INT_OR_STRING: _int_or_string,
    nodes.ANY: _embedded_json,
    nodes.SCHEMA_OR_BOOL: _schema_or_bool,
    nodes.SCHEMA_OR_ARRAY: _schema_or_array,
    nodes.SCHEMA_OR_STRINGS: _schema_or_strings,
}

"""Envoy's messages in protobuf's binary form, from documents in protobuf's JSON form, and back.

The table `types.json` has the fields that we use; `./run upstream` writes it. Generated classes
would need a third of a second to load, and ten times as long for each resource.
"""

import base64
import json
import struct
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

import orjson

from kajitori.api.protobuf import wire
from kajitori.api.protobuf.wire import bytes_field, double_field, encoded_varint, number_field

Document = Mapping[str, Any]
Encoder = Callable[[Any], bytes]

TYPE_PREFIX = "type.googleapis.com/"
_STRUCT = f"{TYPE_PREFIX}xds.type.v3.TypedStruct"
_HTTP_MANAGER = "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"


def encode(kind: str, document: Document) -> bytes:
    """Raises KeyError for a field that the table lacks."""
    fields = _fields(kind)
    return b"".join([fields[name](value) for name, value in document.items() if name != "@type"])


def field(kind: str, name: str, body: bytes) -> bytes:
    """A field of a message that has been encoded already."""
    return bytes_field(_table()[kind][name][0], body)


def encode_any(document: Document) -> bytes:
    """A google.protobuf.Any. A type that the table lacks goes as a structure, which Envoy reads more slowly."""
    if not document:
        return b""
    url = document["@type"]
    kind = url.removeprefix(TYPE_PREFIX)
    if kind == _HTTP_MANAGER:
        return any_of(url, _encode_http_manager(orjson.dumps(document).decode()))
    if kind in _table():
        return any_of(url, encode(kind, document))
    values = _struct({name: value for name, value in document.items() if name != "@type"})
    return any_of(_STRUCT, bytes_field(1, url.encode()) + bytes_field(2, values))


@lru_cache(maxsize=64)
def _encode_http_manager(text: str) -> bytes:
    """A listener has one for each certificate, and nearly all are equal. It is given as JSON, to be a key."""
    return encode(_HTTP_MANAGER, orjson.loads(text))


def any_of(url: str, body: bytes) -> bytes:
    return bytes_field(1, url.encode()) + bytes_field(2, body)


def decode(kind: str, data: bytes | memoryview) -> dict[str, Any]:
    """The fields that the table has. Repeated ones are lists, maps are dictionaries of texts."""
    fields = {number: (name, type_, bool(more)) for name, (number, type_, *more) in _table()[kind].items()}
    found: dict[str, Any] = {}
    for number, part in wire.fields(memoryview(data)):
        name, type_, repeated = fields.get(number, ("", "", False))
        value: Any = part
        if isinstance(part, memoryview):
            if type_ in _table():
                value = decode(type_, part)
            else:
                value = str(part, errors="replace") if type_ == "string" else bytes(part)
        if type_.endswith("Entry"):
            found.setdefault(name, {})[value.get("key", "")] = value.get("value", "")
        elif repeated:
            found.setdefault(name, []).append(value)
        elif name:
            found[name] = value
    return found


@lru_cache(maxsize=1)
def _table() -> Mapping[str, dict[str, list[Any]]]:
    return dict(json.loads(Path(__file__).with_name("types.json").read_text()))


@cache
def _fields(kind: str) -> dict[str, Encoder]:
    return {name: _encoder(*described) for name, described in _table()[kind].items()}


def _encoder(number: int, kind: str, repeated: str = "") -> Encoder:
    form, one = _value(kind)
    tag = encoded_varint(number << 3 | form)

    def single(value: Any) -> bytes:
        return bytes_field(number, one(value)) if form == wire.LENGTH else tag + one(value)

    if not repeated:
        return single

    def every(values: Any) -> bytes:
        if isinstance(values, dict):
            values = [{"key": key, "value": value} for key, value in values.items()]
        return b"".join([single(value) for value in values])

    return every


def _value(kind: str) -> tuple[int, Encoder]:
    """How a type goes over the wire, and its encoder."""
    if kind.startswith("enum "):
        numbers = dict(pair.split("=") for pair in kind.split()[1:])
        return wire.VARINT, lambda name: encoded_varint(int(numbers[name]))
    if kind in _PLAIN:
        return _PLAIN[kind]
    if kind.startswith("google.protobuf."):
        return wire.LENGTH, _WELL_KNOWN[kind.rpartition(".")[2]]
    return wire.LENGTH, lambda document: encode(kind, document)


def _duration(text: str) -> bytes:
    """Seconds, such as "0.25s"."""
    nanoseconds = int(Decimal(text.removesuffix("s")) * 10**9)
    return number_field(1, nanoseconds // 10**9) + number_field(2, nanoseconds % 10**9)


def _struct(document: Document) -> bytes:
    """A google.protobuf.Struct: a map of names to values."""
    entries = (bytes_field(1, name.encode()) + bytes_field(2, _any_value(value)) for name, value in document.items())
    return b"".join([bytes_field(1, entry) for entry in entries])


def _any_value(value: Any) -> bytes:
    """A google.protobuf.Value."""
    if isinstance(value, bool):
        return number_field(4, value)
    if isinstance(value, (str, int, float)):
        # Numbers go as texts: as one of JSON's numbers, a large one would come with an exponent, which Envoy rejects.
        return bytes_field(3, str(value).encode())
    if isinstance(value, Mapping):
        return bytes_field(5, _struct(value))
    return bytes_field(6, b"".join([bytes_field(1, _any_value(item)) for item in value]))


_PLAIN: dict[str, tuple[int, Encoder]] = {
    "number": (wire.VARINT, lambda value: encoded_varint(int(value))),
    "string": (wire.LENGTH, str.encode),
    "bytes": (wire.LENGTH, base64.b64decode),
    "double": (wire.FIXED64, lambda value: struct.pack("<d", value)),
    "float": (wire.FIXED32, lambda value: struct.pack("<f", value)),
}
_WELL_KNOWN: dict[str, Encoder] = {
    "Any": encode_any,
    "Duration": _duration,
    "Struct": _struct,
    "DoubleValue": lambda value: double_field(1, value),
    "StringValue": lambda value: bytes_field(1, value.encode()),
    **dict.fromkeys(("BoolValue", "UInt32Value", "UInt64Value"), lambda value: number_field(1, int(value))),
}

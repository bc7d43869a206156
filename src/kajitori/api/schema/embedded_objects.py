"""Finds the complete objects inside custom resources (x-kubernetes-embedded-resource) and decodes their metadata."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from kajitori.api.field_errors import FieldError, invalid
from kajitori.api.meta import Object
from kajitori.api.schema.decode_errors import Undecodable
from kajitori.api.schema.structural import EMBEDDED, OBJECT_META

Visit = Callable[[Object, str], Iterator[FieldError]]
Decode = Callable[[str, Object], list[str]]
"""Decodes a document by the named schema, in place, and returns its unknown fields."""


def coerce(schema: Object, obj: Object, decode: Decode) -> list[str]:
    """Decodes the metadata of embedded objects, in place, and returns the paths of unknown fields. Raises ValueError
    for the first one that cannot be decoded. The metadata of `obj` itself must be decoded already."""
    unknown: list[str] = []
    for error in walk(schema, obj, "", partial(coerced, decode, unknown)):
        raise ValueError(error)
    return sorted(unknown)


def walk(schema: Object | None, value: Any, path: str, visit: Visit) -> Iterator[FieldError]:
    if not isinstance(schema, dict):
        return
    if isinstance(value, dict):
        if schema.get(EMBEDDED):
            yield from visit(value, path)
        properties, values = schema.get("properties") or {}, schema.get("additionalProperties")
        for key, each in value.items():
            if key in properties:
                yield from walk(properties[key], each, child(path, key), visit)
            elif isinstance(values, dict):
                yield from walk(values, each, f"{path}[{key}]", visit)
    elif isinstance(value, list) and isinstance(schema.get("items"), dict):
        for index, item in enumerate(value):
            yield from walk(schema["items"], item, f"{path}[{index}]", visit)


def child(path: str, key: str) -> str:
    return f"{path}.{key}" if path else key


def coerced(decode: Decode, unknown: list[str], obj: Object, path: str) -> Iterator[FieldError]:
    for key in ("apiVersion", "kind"):
        if key in obj and not isinstance(obj[key], str):
            yield invalid(child(path, key), obj[key], "must be a string")
    if "metadata" not in obj:
        return
    metadata, at = obj["metadata"], child(path, "metadata")
    if metadata is None:
        obj["metadata"] = {}
    elif not isinstance(metadata, dict):
        literal = {str: "string", bool: "bool", list: "array"}.get(type(metadata), "number")
        yield invalid(at, metadata, f"json: cannot unmarshal {literal} into Go value of type v1.ObjectMeta")
    else:
        sent = dict(metadata)
        try:
            unknown += [f"{at}.{name}" for name in decode(OBJECT_META, metadata)]
        except Undecodable as error:
            yield invalid(at, sent, error.why)

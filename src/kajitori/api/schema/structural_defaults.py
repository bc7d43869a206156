"""Fills in the defaults of a structural schema. The walk visits only the places that have a default below them."""

import math
from collections.abc import Callable
from functools import cached_property
from typing import Any, NamedTuple

import orjson

from kajitori.api.errors import RequestEntityTooLarge
from kajitori.api.meta import Object


class Defaults:
    """The defaults of one schema, which is compiled on first use."""

    def __init__(self, schema: Object) -> None:
        self._schema = schema

    @cached_property
    def _root(self) -> _Place | None:
        return _compile(self._schema)

    def fill(self, obj: Any, bytes_max: float = math.inf) -> None:
        """Changes `obj` in place. A null that the schema does not allow is also replaced. Raises RequestEntityTooLarge
        when the defaults exceed `bytes_max`: every item of a long list may get them."""
        added = 0

        def decoded(default: bytes) -> Any:
            nonlocal added
            added += len(default)
            if added > bytes_max:
                raise RequestEntityTooLarge(f"the schema's defaults add more than {bytes_max} bytes: use shorter lists")
            return orjson.loads(default)

        if self._root is not None:
            _fill(self._root, obj, decoded)


def has_default(schema: Object) -> bool:
    """Whether the schema has any default."""
    children = [*(schema.get("properties") or {}).values(), schema.get("additionalProperties"), schema.get("items")]
    return "default" in schema or any(has_default(child) for child in children if isinstance(child, dict))


class _Place(NamedTuple):
    """A schema that has a default, or one below it. `default` is JSON, and empty if there is none here."""

    default: bytes
    is_nullable: bool
    declared: Object
    properties: dict[str, _Place]
    values: _Place | None
    items: _Place | None


def _compile(schema: Any) -> _Place | None:
    if not isinstance(schema, dict):
        return None
    default = orjson.dumps(schema["default"]) if "default" in schema else b""
    declared = schema.get("properties") or {}
    properties = {key: place for key, child in declared.items() if (place := _compile(child)) is not None}
    values, items = _compile(schema.get("additionalProperties")), _compile(schema.get("items"))
    if not (default or properties or values or items):
        return None
    return _Place(default, bool(schema.get("nullable")), declared, properties, values, items)


def _fill(place: _Place, obj: Any, decoded: Callable[[bytes], Any]) -> None:
    if isinstance(obj, dict):
        for key, child in place.properties.items():
            value = obj.get(key)
            if value is None and child.default and not (child.is_nullable and key in obj):
                obj.pop(key, None)
                value = obj[key] = decoded(child.default)
            if isinstance(value, (dict, list)):
                _fill(child, value, decoded)
        if place.values is not None:
            for key in [key for key in obj if key not in place.declared]:
                _fill_element(place.values, obj, key, decoded)
    elif isinstance(obj, list) and place.items is not None:
        for index in range(len(obj)):
            _fill_element(place.items, obj, index, decoded)


def _fill_element(place: _Place, holder: Any, key: str | int, decoded: Callable[[bytes], Any]) -> None:
    if holder[key] is None and place.default and not place.is_nullable:
        holder[key] = decoded(place.default)
    _fill(place, holder[key], decoded)

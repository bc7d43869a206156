"""Compiles a structural schema into a predicate: whether `structural_validation.validate` finds no error in a value.

Nearly all objects are valid, and the predicate shows that without reading the schema again or building paths. It
handles the usual types and keywords itself, and passes any other value to `validate`, which alone words the errors.
"""

import math
from collections.abc import Callable
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.schema.string_formats import FORMATS, known_format
from kajitori.api.schema.structural_validation import duplicate_errors, has_match, junctor_errors, validate

Predicate = Callable[[Any], bool]


def compile_predicate(schema: Object) -> Predicate:
    def in_full(value: Any) -> bool:
        return not validate(schema, value, "value")

    kind = schema.get("type")
    if kind not in _BY_TYPE or schema.get("x-kubernetes-int-or-string") or (schema.get("enum") and kind != "string"):
        return in_full
    is_valid = _BY_TYPE[kind](schema, in_full)
    if schema.keys().isdisjoint(("allOf", "anyOf", "oneOf", "not")):
        return is_valid
    return lambda value: is_valid(value) and (value is None or not any(junctor_errors(schema, value, "")))


def _bounds(schema: Object, least: str, most: str) -> tuple[int, float]:
    return schema.get(least) or 0, math.inf if schema.get(most) is None else schema[most]


def _string(schema: Object, in_full: Predicate) -> Predicate:
    least, most = _bounds(schema, "minLength", "maxLength")
    choices, pattern, has_format = schema.get("enum"), schema.get("pattern"), FORMATS.get(known_format(schema))

    def is_valid(value: Any) -> bool:
        if type(value) is not str:
            return in_full(value)
        return (
            least <= len(value) <= most
            and (not choices or value in choices)
            and (not pattern or has_match(pattern, value))
            and (has_format is None or has_format(value))
        )

    return is_valid


def _integer(schema: Object, in_full: Predicate) -> Predicate:
    limit = 2**31 if schema.get("format") == "int32" else 2**63
    least = -limit if schema.get("minimum") is None else schema["minimum"]
    most = limit - 1 if schema.get("maximum") is None else schema["maximum"]
    has_whole_bounds = -limit <= least <= most < limit and least == int(least) and most == int(most)
    if not has_whole_bounds or not schema.keys().isdisjoint(("multipleOf", "exclusiveMinimum", "exclusiveMaximum")):
        return in_full
    return lambda value: least <= value <= most if type(value) is int else in_full(value)


def _boolean(_schema: Object, in_full: Predicate) -> Predicate:
    return lambda value: type(value) is bool or in_full(value)


def _array(schema: Object, in_full: Predicate) -> Predicate:
    least, most = _bounds(schema, "minItems", "maxItems")
    is_item = compile_predicate(items) if isinstance(items := schema.get("items"), dict) else None
    is_unique = schema.get("x-kubernetes-list-type") in ("set", "map")

    def is_valid(value: Any) -> bool:
        if type(value) is not list:
            return in_full(value)
        return (
            least <= len(value) <= most
            and (is_item is None or all(map(is_item, value)))
            and not (is_unique and any(duplicate_errors(schema, value, "")))
        )

    return is_valid


def _object(schema: Object, in_full: Predicate) -> Predicate:
    least, most = _bounds(schema, "minProperties", "maxProperties")
    required = frozenset(schema.get("required") or ())
    properties = {key: compile_predicate(child) for key, child in (schema.get("properties") or {}).items()}
    is_value = compile_predicate(values) if isinstance(values := schema.get("additionalProperties"), dict) else None

    def is_valid(value: Any) -> bool:
        if type(value) is not dict:
            return in_full(value)
        for key, item in value.items():
            is_child = properties.get(key, is_value)
            if is_child is not None and not is_child(item):
                return False
        return least <= len(value) <= most and value.keys() >= required

    return is_valid


_BY_TYPE: dict[Any, Callable[[Object, Predicate], Predicate]] = {
    "string": _string,
    "integer": _integer,
    "boolean": _boolean,
    "array": _array,
    "object": _object,
}

"""Complete objects inside custom resources (x-kubernetes-embedded-resource). They need an apiVersion, a kind and valid
metadata (KEP-95)."""

from collections.abc import Iterator
from functools import partial
from typing import Any

from kajitori.api.field_errors import FieldError, first_errors, invalid, required
from kajitori.api.formats import dns_1035_errors
from kajitori.api.meta import Object
from kajitori.api.metadata import embedded_metadata_errors
from kajitori.api.schema.conform import conform_definition
from kajitori.api.schema.embedded_objects import child, coerced, walk
from kajitori.api.schema.structural import EMBEDDED


def has_embedded(schema: Object) -> bool:
    """Whether the schema allows embedded objects."""
    if schema.get(EMBEDDED):
        return True
    children = [*(schema.get("properties") or {}).values(), schema.get("additionalProperties"), schema.get("items")]
    return any(has_embedded(each) for each in children if isinstance(each, dict))


def embedded_errors(schema: Object, value: Any, path: str = "") -> list[FieldError]:
    """Validates embedded objects. `value` is a document after `coerce`, or a default; in a default, metadata that
    cannot be decoded is an error as well."""
    for error in walk(schema, value, path, partial(coerced, conform_definition, [])):
        return [error]
    return first_errors(walk(schema, value, path, _judged))


def _judged(obj: Object, path: str) -> Iterator[FieldError]:
    for key in ("apiVersion", "kind"):
        at = child(path, key)
        if key not in obj:
            yield required(at)
        elif not obj[key]:
            yield invalid(at, "", "must not be empty")
    if (version := obj.get("apiVersion") or "").count("/") > 1:
        yield invalid(child(path, "apiVersion"), version, f"unexpected GroupVersion string: {version}")
    kind = obj.get("kind") or ""
    if kind and (problems := dns_1035_errors(kind.lower())):
        yield invalid(
            child(path, "kind"), kind, f"may have mixed case, but should otherwise match: {','.join(problems)}"
        )
    if isinstance(obj.get("metadata"), dict):
        yield from embedded_metadata_errors(obj["metadata"], child(path, "metadata"))

"""Sorts the lists whose order has no meaning. Operators often build them from a map, which has a random order."""

from collections.abc import Iterable, Mapping
from typing import Any

import orjson

from kajitori.api.meta import Object

Schemas = Mapping[tuple[str, str], Object]
"""The schemas of custom resources, by apiVersion and kind."""

_ITEM_KEYS = ("name", "type", "key", "ip", "mountPath")
_SETS = frozenset(("conditions", "finalizers", "ownerReferences", "endpoints", "addresses", "tolerations", "subjects"))
"""Unordered, although the items need not have a key."""
_SEQUENCES = frozenset(("initContainers", "webhooks", "variables"))
"""Ordered, although the items have a key."""


def index_schemas(objects: Iterable[Object]) -> Schemas:
    crds = (obj["spec"] for obj in objects if obj["kind"] == "CustomResourceDefinition")
    return {
        (f"{crd['group']}/{version['name']}", crd["names"]["kind"]): version.get("schema", {}).get(
            "openAPIV3Schema", {}
        )
        for crd in crds
        for version in crd["versions"]
    }


def sort_lists(obj: Object, schemas: Schemas) -> Object:
    """A copy in which each unordered list is sorted."""
    schema = schemas.get((obj["apiVersion"], obj["kind"]))
    if schema is None:
        return {name: _sort(value, name, {}, trusts_keys=True) for name, value in obj.items()}
    # A status is a report. Elsewhere in a custom resource, named items may be the steps of a pipeline.
    return {
        name: _sort(value, name, _schema_of_field(schema, name), trusts_keys=name == "status")
        for name, value in obj.items()
    }


def _sort(value: Any, field: str, schema: Object, *, trusts_keys: bool) -> Any:
    """With `trusts_keys`, a list is unordered if its items have keys, even if no schema says so."""
    if isinstance(value, dict) and field != "openAPIV3Schema":
        return {
            name: _sort(item, name, _schema_of_field(schema, name), trusts_keys=trusts_keys)
            for name, item in value.items()
        }
    if not isinstance(value, list):
        return value
    items = [_sort(item, "", schema.get("items", {}), trusts_keys=trusts_keys) for item in value]
    is_keyed = schema.get("x-kubernetes-list-type") in ("map", "set") or (trusts_keys and _has_keys(items))
    if field in _SETS or (is_keyed and not _is_sequence(field, items)):
        items.sort(key=lambda item: orjson.dumps(item, option=orjson.OPT_SORT_KEYS))
    return items


def _schema_of_field(schema: Object, name: str) -> Object:
    found = schema.get("properties", {}).get(name) or schema.get("additionalProperties")
    return found if isinstance(found, dict) else {}


def _has_keys(items: list[Any]) -> bool:
    if not all(isinstance(item, dict) for item in items):
        return False
    return any(len({item[key] for item in items if isinstance(item.get(key), str)}) == len(items) for key in _ITEM_KEYS)


def _is_sequence(field: str, items: list[Any]) -> bool:
    if field == "env":
        # `$(NAME)` refers only to earlier variables.
        return b"$(" in orjson.dumps(items)
    return field in _SEQUENCES

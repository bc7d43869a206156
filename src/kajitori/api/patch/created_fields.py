"""The fields that a create sets below one field of an object, found once for equal values.

A value that is not known yet is taken apart, because most objects differ from others in a few names alone: the
ReplicaSets of a thousand Deployments share the fields of one pod spec.
"""

from functools import lru_cache
from typing import Any

import orjson

from kajitori.api.meta import Object
from kajitori.api.patch.typed import CONTAINERS, MISSING, changed_fields, child_of
from kajitori.api.remembering import keep
from kajitori.api.resource import Resource
from kajitori.api.schema.conform import empty_object
from kajitori.api.schema.nodes import STRUCT, Node
from kajitori.api.schema.structural import resource_node

_REMEMBERED, _REMEMBERED_BYTES_MAX = 2048, 8192
_SHAPE_FIELDS_MAX = 32
_PARTICULAR = frozenset(("metadata.ownerReferences", "spec.selector", "spec.template", "spec.template.metadata"))
"""These name one owner or application, as the spec of a workload does. They are seldom seen again."""

_Shape = tuple[tuple[str, ...], tuple[Any, ...]]
"""The names in an object, and `True` for each value that is not empty."""
_known: dict[tuple[Resource, str, _Shape | bytes], Object | None] = {}
"""The fields that were found, by kind, path and value."""
_empty = lru_cache(maxsize=512)(empty_object)


def forget_kinds() -> None:
    """Drops the caches, so that removed kinds can be freed."""
    _empty.cache_clear()
    _known.clear()


def fields_below(resource: Resource, name: str, value: Any) -> Object | None:
    """The fields that a create set below one field of the object. They are shared and must not be changed."""
    if value and type(value) not in CONTAINERS and resource.schema is None:  # differs from the empty value, if any
        return {}
    root = resource_node(resource)
    absent = None if name in root.nulls else MISSING
    found = _fields(resource, name, child_of(root, name), _empty(resource).get(name, absent), value)
    if name == "metadata" and found is not None:  # every object has metadata, so nobody owns the whole
        return {part: below for part, below in found.items() if part != "."} or None
    return found


def _fields(resource: Resource, path: str, node: Node, old: Any, value: Any) -> Object | None:
    if type(value) not in CONTAINERS:
        return changed_fields(node, old, value)
    if path in _PARTICULAR or (path == "spec" and "template" in value):
        return _of_parts(resource, path, node, old, value)
    same = _shape(value) or orjson.dumps(value)
    if type(same) is bytes and len(same) > _REMEMBERED_BYTES_MAX:
        return changed_fields(node, old, value)
    key = resource, path, same
    try:
        return _known[key]
    except KeyError:
        pass
    found = _of_parts(resource, path, node, old, value)
    keep(_known, key, found, _REMEMBERED)
    return found


def _of_parts(resource: Resource, path: str, node: Node, old: Any, value: Any) -> Object | None:
    def below(name: str, *rest: Any) -> Object | None:
        return _fields(resource, f"{path}.{name}", *rest)

    return changed_fields(node, old, value, below if node.kind == STRUCT else None)


def _shape(value: Any) -> _Shape | None:
    """All that the fields below a value depend on, where it holds neither objects nor lists: which names it has, and
    which of their values are empty. None for any other value."""
    if not isinstance(value, dict):
        return None
    if len(value) > _SHAPE_FIELDS_MAX or not CONTAINERS.isdisjoint(map(type, value.values())):
        return None
    # Users choose the names in a map, and nobody has checked them yet.
    if sum(map(len, value)) > _REMEMBERED_BYTES_MAX:
        return None
    return tuple(value), tuple([part and True for part in value.values()])

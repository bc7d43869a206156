"""Structural schemas of custom resources: pruning, and compilation to a `Node` for patches.

A structural schema is the `openAPIV3Schema` of one version of a CustomResourceDefinition. This module uses these of its
extensions: preserve-unknown-fields, embedded-resource, int-or-string, list-type, list-map-keys, map-type.
"""

from collections.abc import Collection
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.schema import nodes
from kajitori.api.schema.decode_errors import Place, add_path
from kajitori.api.schema.nodes import ANY, LIST, MAP, STRUCT, Field, Node, node_of
from kajitori.kit.cache import BoundedCache

OBJECT_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
_PRESERVE, EMBEDDED = "x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource"
_SCALARS = {"boolean": nodes.BOOL, "integer": nodes.INT64, "number": nodes.FLOAT}
_CONTAINERS = frozenset((dict, list))
_NOT_NULL = frozenset((str, int, float, bool))
_OF_OBJECTS = frozenset(("apiVersion", "kind", "metadata"))
_TEXTS = {"byte": nodes.BYTES, "date-time": nodes.TIME}


def prune(schema: Object, obj: Object, inside: list[Object] | None = None, skipped: Collection[str] = ()) -> list[str]:
    """Removes fields that the schema does not specify, in place, and returns their paths. It does not check metadata.
    Embedded objects are appended to `inside`. The top-level fields in `skipped` stay as they are."""
    unknown: list[str] = []
    _prune_object(schema, obj, None, unknown, [] if inside is None else inside, _OF_OBJECTS.union(skipped))
    return unknown


def prune_value(schema: Object, value: Any) -> list[str]:
    """The same for a value inside an object."""
    unknown: list[str] = []
    _prune(schema, value, (None, "", ""), unknown, [])
    return unknown


def _prune(schema: Object, value: Any, at: Place, unknown: list[str], inside: list[Object]) -> None:
    if isinstance(value, dict):
        if embedded := schema.get(EMBEDDED):
            inside.append(value)
        _prune_object(schema, value, at, unknown, inside, _OF_OBJECTS if embedded else ())
    elif isinstance(value, list):
        items = schema.get("items")
        if isinstance(items, dict) or not schema.get(_PRESERVE):
            for index, item in enumerate(value):
                if type(item) in _CONTAINERS:
                    _prune(items if isinstance(items, dict) else {}, item, (at, index, ""), unknown, inside)


def _prune_object(
    schema: Object, obj: Object, at: Place | None, unknown: list[str], inside: list[Object], skipped: Collection[str]
) -> None:
    properties: Object = schema.get("properties") or {}
    values = schema.get("additionalProperties")
    undeclared = []
    for key, value in obj.items():
        if key in skipped:
            continue
        if values is None and key not in properties:
            if not schema.get(_PRESERVE):
                add_path(unknown, (at, key, ""))
                undeclared.append(key)
        elif type(value) in _CONTAINERS:
            child = properties.get(key, values)
            # `true` allows any key but specifies no fields for objects in it, so upstream empties them.
            _prune(child if isinstance(child, dict) else {}, value, (at, key, ""), unknown, inside)
    for key in undeclared:
        del obj[key]


def drop_nulls(schema: Object, obj: Any, skipped: Collection[str] = ()) -> None:
    """Removes nulls that the schema does not allow, in place: they count as absent. Those with a default are left to
    `Defaults`."""
    if isinstance(obj, dict):
        for key, value in list(obj.items()):
            if type(value) in _NOT_NULL or key in skipped:
                continue
            child = (schema.get("properties") or {}).get(key, schema.get("additionalProperties"))
            if not isinstance(child, dict):
                continue
            if value is not None:
                drop_nulls(child, value)
            elif not child.get("nullable") and "default" not in child:
                del obj[key]
    elif isinstance(obj, list) and isinstance(items := schema.get("items"), dict):
        for item in obj:
            if type(item) in _CONTAINERS:
                drop_nulls(items, item)


def compile_schema(schema: Object) -> Node:
    """The Node of a whole resource, for server-side apply and managed fields."""
    node = _compile(schema)
    if node.kind != STRUCT:
        node = Node(STRUCT, preserve_unknown=True)
    node.fields |= _of_objects()
    return node


def _compile(schema: Object, keeps: bool = False) -> Node:
    """`keeps` says that an outer schema preserves unknown fields. Type checks then allow them here, too."""
    keeps = keeps or bool(schema.get(_PRESERVE))
    kind = schema.get("type", "")
    if kind == "array":
        items = schema.get("items")
        list_type = schema.get("x-kubernetes-list-type", "atomic")
        element = _compile(items, keeps) if isinstance(items, dict) else Node(ANY)
        keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
        return Node(LIST, element=element, list_type=list_type, list_keys=keys, atomic=list_type == "atomic")
    if kind == "object":
        return _compile_object(schema, keeps)
    if kind == "string":
        form = schema.get("format")
        return Node(_TEXTS.get(form, nodes.FORMATTED) if form else nodes.STRING)
    return Node(_SCALARS[kind]) if kind in _SCALARS else Node(ANY, fields=_fields(schema, keeps))


def _compile_object(schema: Object, keeps: bool) -> Node:
    atomic = schema.get("x-kubernetes-map-type") == "atomic"
    values = schema.get("additionalProperties")
    element = _compile(values, keeps) if isinstance(values, dict) else None
    fields = _fields(schema, keeps)
    if schema.get(EMBEDDED):
        fields |= _of_objects()
    if not fields:
        return Node(MAP, element=element or Node(ANY), atomic=atomic)
    properties: Object = schema.get("properties") or {}
    defaults = {key: child["default"] for key, child in properties.items() if "default" in child}
    preserve = values is True or (values is None and keeps)
    return Node(STRUCT, fields=fields, element=element, atomic=atomic, key_defaults=defaults, preserve_unknown=preserve)


def _fields(schema: Object, keeps: bool) -> dict[str, Field]:
    return {key: Field(_compile(child, keeps)) for key, child in (schema.get("properties") or {}).items()}


def _of_objects() -> dict[str, Field]:
    """The fields that every object has, embedded ones included."""
    return {
        "apiVersion": Field(Node(nodes.STRING)),
        "kind": Field(Node(nodes.STRING)),
        "metadata": Field(node_of(OBJECT_META)),
    }


_COMPILED_MAX = 512
_compiled: BoundedCache[int, tuple[Object, Node]] = BoundedCache(_COMPILED_MAX)


def resource_node(resource: Resource) -> Node:
    """The Node of a kind, built-in or custom. Compiled custom schemas are cached, the newest 512."""
    schema = resource.schema
    if schema is None:
        return node_of(resource.definition)
    known = _compiled.get(id(schema))
    if known is None:
        known = _compiled[id(schema)] = (schema, compile_schema(schema))
    return known[1]


def forget(schema: Object) -> None:
    """Drops the Node of a schema that is no longer served."""
    _compiled.pop(id(schema), None)

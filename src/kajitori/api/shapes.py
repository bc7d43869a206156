"""A short notation for structural schemas and their CustomResourceDefinitions.

A rule is a CEL expression with the message for those who break it. Shapes are shared between the places that use them,
so never change one.
"""

from collections.abc import Iterable
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.resource import Resource

Rule = tuple[str, str]

NAME_PART = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
SUBDOMAIN = rf"{NAME_PART}(\.{NAME_PART})*"


def text(longest: int = 0, pattern: str = "", *, least: int = 1, default: str | None = None, **more: Any) -> Object:
    """A string; `longest` 0 stands for any length."""
    found: Object = {"type": "string", **more}
    if longest:
        found["maxLength"] = longest
    if longest and least:
        found["minLength"] = least
    if pattern:
        found["pattern"] = pattern
    return found if default is None else {**found, "default": default}


def choice(*values: str, default: str | None = None) -> Object:
    found: Object = {"type": "string", "enum": list(values)}
    return found if default is None else {**found, "default": default}


def number(least: int | None = None, most: int | None = None, default: int | None = None, size: int = 32) -> Object:
    limits = {"minimum": least, "maximum": most, "default": default}
    return {"type": "integer", "format": f"int{size}"} | {k: v for k, v in limits.items() if v is not None}


def struct(needed: str = "", /, *rules: Rule, default: Object | None = None, **fields: Object) -> Object:
    """An object; `needed` names the fields that must be given, separated by spaces."""
    found: Object = {"type": "object", "properties": fields}
    if needed:
        found["required"] = needed.split()
    if default is not None:
        found["default"] = default
    return _ruled(found, rules)


def listing(
    item: Object,
    most: int = 0,
    *rules: Rule,
    least: int = 0,
    keys: Iterable[str] = (),
    is_set: bool = False,
    default: list[Any] | None = None,
) -> Object:
    """A list. With `keys` it is a map: server-side apply finds its items by these fields."""
    kind = "map" if keys else "set" if is_set else "atomic"
    found: Object = {"type": "array", "items": item, "x-kubernetes-list-type": kind}
    if keys:
        found["x-kubernetes-list-map-keys"] = list(keys)
    limits = {"maxItems": most, "minItems": least}
    found |= {limit: value for limit, value in limits.items() if value}
    if default is not None:
        found["default"] = default
    return _ruled(found, rules)


def table(value: Object, most: int = 0, *rules: Rule) -> Object:
    """An object with any keys."""
    found: Object = {"type": "object", "additionalProperties": value}
    return _ruled(found | ({"maxProperties": most} if most else {}), rules)


def _ruled(shape: Object, rules: Iterable[Rule]) -> Object:
    found = [{"rule": rule, "message": message} for rule, message in rules]
    return {**shape, "x-kubernetes-validations": found} if found else shape


def column(name: str, path: str, kind: str = "string") -> Object:
    return {"name": name, "type": kind, "jsonPath": path}


def version(resource: Resource, name: str, shape: Object, columns: Iterable[Object]) -> Object:
    """An entry of a CRD's `versions`. The version of `resource` is the stored one."""
    every = {"apiVersion": text(), "kind": text(), "metadata": {"type": "object"}}
    return {
        "name": name,
        "served": True,
        "storage": name == resource.version,
        "subresources": {"status": {}} if "status" in shape["properties"] else {},
        "additionalPrinterColumns": [*columns, column("Age", ".metadata.creationTimestamp", "date")],
        "schema": {"openAPIV3Schema": {**shape, "properties": {**every, **shape["properties"]}}},
    }


def definition(resource: Resource, versions: list[Object], metadata: Object, **more_names: list[str]) -> Object:
    kind = resource.kind
    names = {"kind": kind, "listKind": f"{kind}List", "plural": resource.plural, "singular": kind.lower()}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": resource.qualified_name, **metadata},
        "spec": {
            "group": resource.group,
            "names": names | more_names,
            "scope": "Namespaced" if resource.namespaced else "Cluster",
            "versions": versions,
        },
    }

"""Finds the CEL rules of a schema, without importing CEL."""

from collections.abc import Iterator

from kajitori.api.meta import Object

RULES = "x-kubernetes-validations"


def has_rules(schema: Object) -> bool:
    """Whether the schema has rules at any depth."""
    return next(_rules(schema), None) is not None


def has_only_immutability_rules(schema: Object) -> bool:
    """Whether all rules only make parts of `spec` immutable. They hold for a new object or an unchanged `spec`."""
    properties = dict(schema.get("properties") or {})
    spec = properties.pop("spec", {})
    are_immutability = all(
        rule.get("rule") == "self == oldSelf" and not rule.get("optionalOldSelf") for rule in _rules(spec)
    )
    return are_immutability and not has_rules({**schema, "properties": properties})


def _rules(schema: Object) -> Iterator[Object]:
    yield from schema.get(RULES) or ()
    children = [*(schema.get("properties") or {}).values(), schema.get("additionalProperties"), schema.get("items")]
    for child in (*children, *(schema.get("allOf") or ())):
        if isinstance(child, dict):
            yield from _rules(child)

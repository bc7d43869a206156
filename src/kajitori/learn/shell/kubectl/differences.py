"""Computes patches as kubectl's strategicpatch and jsonmergepatch packages do."""

from typing import Any

from kajitori.api.meta import Object
from kajitori.api.patch import merge, strategic
from kajitori.api.resource import Resource
from kajitori.api.schema.definitions import definition_of
from kajitori.api.schema.nodes import Field, Node, node_of
from kajitori.api.values.go_text import go_text
from kajitori.learn.shell.kubectl.command import MERGE, STRATEGIC
from kajitori.learn.shell.kubectl.errors import Error


def definition(kind: Resource) -> str:
    """Empty for a custom kind."""
    return definition_of(kind.group, kind.version, kind.kind)


def three_way(kind: Resource, original: Object, wanted: Object, current: Object) -> tuple[Object, str]:
    """The patch that sets what `wanted` has, and removes what only `original` has; and its media type."""
    name = definition(kind)
    return _of_map(original, wanted, current, node_of(name) if name else None), STRATEGIC if name else MERGE


def patched(kind: Resource, obj: Object, patch: Any, media_type: str) -> Object:
    """The result of a merge patch or a strategic merge patch, without the server."""
    if media_type == MERGE:
        return merge.apply(obj, patch)
    if not (name := definition(kind)):
        raise Error(
            f"strategic merge patch is not supported for {kind.api_version}, Kind={kind.kind} locally, try --type merge"
        )
    return strategic.apply_definition(obj, patch, name)


def _of_map(original: Any, wanted: Object, current: Object, node: Node | None, *, retains: bool = False) -> Object:
    original = original if isinstance(original, dict) else {}
    patch: Object = {key: None for key in original if key not in wanted}
    for key, value in wanted.items():
        field = node.fields.get(key) if node else None
        strategies = field.strategies if field else ()
        if value is None and node is None and key in original and original[key] is None:
            continue
        if key not in current or type(current[key]) is not type(value) or "replace" in strategies:
            patch[key] = value
        elif isinstance(value, dict):
            child = node.child(key) if node else None
            if inner := _of_map(original.get(key), value, current[key], child, retains="retainKeys" in strategies):
                patch[key] = inner
        elif field and isinstance(value, list) and "merge" in strategies and current[key]:
            patch |= _of_list(
                key, original[key] if isinstance(original.get(key), list) else [], value, current[key], field
            )
        elif value != current[key]:
            patch[key] = value
    kept = sorted(key for key, value in wanted.items() if value is not None)
    if retains and kept and (patch or any(value is not None and key not in wanted for key, value in current.items())):
        patch["$retainKeys"] = kept
    return patch


def _of_list(name: str, original: list[Any], wanted: list[Any], current: list[Any], field: Field) -> Object:
    if key := field.merge_key:
        before, after, now = ({_identity(each, key): each for each in items} for items in (original, wanted, current))
        changes, retains = [], "retainKeys" in field.strategies
        for item in wanted:
            if (known := _identity(item, key)) not in now:
                changes.append(item)
            elif inner := _of_map(before.get(known), item, now[known], field.node.element, retains=retains):
                changes.append({key: item[key], **inner})
        changes += ({key: item[key], "$patch": "delete"} for known, item in before.items() if known not in after)
        order, is_same, removed = [{key: each[key]} for each in wanted], list(after) == list(now), []
    else:
        changes, removed = [each for each in wanted if each not in current], [e for e in original if e not in wanted]
        order, is_same = wanted, wanted == current
    directives = {f"$setElementOrder/{name}": order, f"$deleteFromPrimitiveList/{name}": removed, name: changes}
    return {key: value for key, value in directives.items() if value and (changes or removed or not is_same)}


def _identity(item: Any, key: str) -> str:
    if not isinstance(item, dict) or key not in item:
        raise Error(f"map: {go_text(item)} does not contain declared merge key: {key}")
    return go_text(item[key])

"""Masks the values of ConfigMaps and environment variables that an object no longer has. Pure.

A password that was moved into a Secret must not stay readable for those who cannot read that Secret.
"""

from collections.abc import Iterator
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.redaction import CHANGED, HIDDEN

_DATA = ("data", "binaryData")
_COPIES = ('"env"', '"data"', '"binaryData"')
"""An annotation with one of these is a copy of such values, like that of `kubectl apply`."""

Path = tuple[str | int, ...]
"""The way to a value. An element of a list is found by its name, or else by its index."""


def may_have_values(body: bytes) -> bool:
    """A cheap test of a stored document."""
    return b'"env' in body or b'"ConfigMap"' in body


def mask_earlier_values(old: Object | None, new: Object | None, current: Object | None) -> None:
    """Mask the states before and after a change in place. A masked value of `new` shows whether it has changed."""
    visible, before = _read_values(current), _read_values(old)
    for state in (old, new):
        for path, holder, key in list(_find_values(state, ())):
            value = holder[key]
            if visible.get(path) != value:
                holder[key] = HIDDEN if before.get(path, value) == value else CHANGED


def _read_values(state: Object | None) -> dict[Path, Any]:
    return {path: holder[key] for path, holder, key in _find_values(state, ())}


def _find_values(node: Any, path: Path) -> Iterator[tuple[Path, Object, str]]:
    """Yield the path of each value, with the dictionary that holds it and its key there."""
    if isinstance(node, list):
        for index, item in enumerate(node):
            name = item.get("name") if isinstance(item, dict) else None
            yield from _find_values(item, (*path, name if isinstance(name, str) else index))
    elif isinstance(node, dict):
        for key in _own_values(node, path):
            yield (*path, key), node, key
        for key, child in node.items():
            if node.get("kind") == "ConfigMap" and key in _DATA and isinstance(child, dict):
                yield from (((*path, key, name), child, name) for name in child)
            else:
                yield from _find_values(child, (*path, key))


def _own_values(node: Object, path: Path) -> list[str]:
    """Return the keys of this dictionary whose values are variables or copies."""
    if path[-2:-1] == ("env",) and "value" in node:
        return ["value"]
    texts = {key: value for key, value in node.items() if isinstance(value, str)}
    # Custom resources also write variables as a map. But `env` can also be the name of a container or a volume.
    if path[-1:] == ("env",) and node.get("name") != "env":
        return list(texts)
    if path[-1:] == ("annotations",):
        return [key for key, text in texts.items() if any(mark in text for mark in _COPIES)]
    return []

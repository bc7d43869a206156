"""The fields in which two states of an object differ. Pure."""

import re
from collections.abc import Iterator
from typing import Any

import orjson

from kajitori.api.meta import Object

_ABSENT: Any = object()
_PLAIN = re.compile(r"[\w-]+")
_ITEM_KEYS = ("name", "type", "key", "ip")
"""The fields by which list items are matched, if all items have different texts there."""
_BOOKKEEPING = ("metadata.resourceVersion", "metadata.managedFields")


def difference(old: Object, new: Object) -> list[Object]:
    """Entries with `path`, `old` (unless the field was added) and `new` (unless it was removed).

    A path reads like `spec.containers[name=web].image` or `metadata.labels["example.com/team"]`.
    """
    return list(_compare("", old, new))


def _compare(path: str, old: Any, new: Any) -> Iterator[Object]:
    if old == new or path in _BOOKKEEPING:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in {**old, **new}:
            yield from _compare(_field(path, name), old.get(name, _ABSENT), new.get(name, _ABSENT))
    elif isinstance(old, list) and isinstance(new, list) and (items := _items(old, new)):
        before, after = items
        for label in {**before, **after}:
            yield from _compare(f"{path}[{label}]", before.get(label, _ABSENT), after.get(label, _ABSENT))
    else:
        yield {"path": path, **{side: value for side, value in (("old", old), ("new", new)) if value is not _ABSENT}}


def _field(path: str, name: str) -> str:
    if not _PLAIN.fullmatch(name):
        return f"{path}[{orjson.dumps(name).decode()}]"
    return f"{path}.{name}" if path else name


def _items(old: list[Any], new: list[Any]) -> tuple[Object, Object] | None:
    """The items of both lists by their labels in a path. None for lists that are shown as a whole."""
    if not all(isinstance(item, dict) for item in (*old, *new)):
        return None
    for key in _ITEM_KEYS:
        before, after = (
            {f"{key}={item[key]}": item for item in items if isinstance(item.get(key), str)} for items in (old, new)
        )
        same_order = [label for label in before if label in after] == [label for label in after if label in before]
        if (len(before), len(after)) == (len(old), len(new)) and (same_order or before != after):
            return before, after
    return {str(at): item for at, item in enumerate(old)}, {str(at): item for at, item in enumerate(new)}

"""Functions that set defaults: they define which values count as left out, and create missing parents."""

from collections.abc import Iterable
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.values.quantity import round_up


def fill(obj: Object, **values: Any) -> None:
    """Sets fields that are absent or null. Use it where zero, false and "" are deliberate choices."""
    for key, value in values.items():
        if obj.get(key) is None:
            obj[key] = value


def fill_zero(obj: Object, **values: Any) -> None:
    """Sets fields that are absent, null, zero or "". Use it where the API cannot tell these apart."""
    for key, value in values.items():
        if not obj.get(key):
            obj[key] = value


def part(obj: Object, *path: str) -> Object:
    """The nested object at a path; creates it if it is absent."""
    for key in path:
        child = obj.get(key)
        if child is None:
            child = obj[key] = {}
        obj = child
    return obj


def each(obj: Object, key: str) -> Iterable[Object]:
    """The objects in a list that may be absent."""
    return obj.get(key) or ()


def round_amounts(obj: Object, *keys: str) -> None:
    """Rounds the quantities of resource lists up to thousandths, the finest amount that is accounted for."""
    for key in keys:
        if amounts := obj.get(key):
            obj[key] = {name: round_up(quantity) for name, quantity in amounts.items()}


def null_if_empty(target: Object, *fields: str) -> None:
    """Lists that upstream writes in any case, and as null when they have no items: it stores no empty lists."""
    for field in fields:
        target[field] = target.get(field) or None

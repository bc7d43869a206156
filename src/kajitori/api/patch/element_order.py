"""Orders a merged list: the patch's items in the patch's order, the others near their old places."""

from collections import deque
from collections.abc import Callable, Hashable, Iterable
from typing import Any

import orjson

from kajitori.api.patch.typed import CONTAINERS

Identity = Callable[[Any], Hashable]


def itself(item: Any) -> Hashable:
    return orjson.dumps(item, option=orjson.OPT_SORT_KEYS) if type(item) in CONTAINERS else item


def by_key(merge_key: str) -> Identity:
    def identity(item: Any) -> Hashable:
        key = item.get(merge_key) if isinstance(item, dict) else item
        return key if type(key) is str else itself(key)

    return identity


def places(items: Iterable[Any], identity: Identity) -> dict[Hashable, int]:
    """The index of the first item with each identity."""
    found: dict[Hashable, int] = {}
    for place, item in enumerate(items):
        found.setdefault(identity(item), place)
    return found


def in_order(merged: list[Any], *, wanted: list[Any], present: list[Any], identity: Identity) -> list[Any]:
    """Sorts `merged`. `wanted` is the order that the patch asks for, `present` the list before the patch.

    Items that the patch names and items that only the server has form two sequences, each in its own order. They are
    merged by comparing their first items: if `present` has both, its order decides; otherwise the patch's item comes
    first.
    """
    ordered, known = places(wanted, identity), list(zip(map(identity, merged), merged, strict=True))
    if len(ordered) == len(known) and (by_name := dict(known)).keys() == ordered.keys():  # the patch names all items
        return [by_name[name] for name in ordered]
    before, unknown = places(present, identity), len(present)
    named = deque(sorted((k for k in known if k[0] in ordered), key=lambda k: ordered[k[0]]))
    others = deque(sorted((k for k in known if k[0] not in ordered), key=lambda k: before.get(k[0], unknown)))
    result: list[Any] = []
    while named and others:
        mine, theirs = before.get(named[0][0], unknown), before.get(others[0][0], unknown)
        first = others if theirs < mine < unknown else named
        result.append(first.popleft()[1])
    return [*result, *(item for _, item in named), *(item for _, item in others)]

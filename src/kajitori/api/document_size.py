"""Measures and limits what a decoded document costs beyond its bytes: objects in lists, and indentation."""

from collections.abc import Iterator
from typing import Any

from kajitori.api.errors import RequestEntityTooLarge

LIST_OBJECTS_MAX = 50_000
"""An empty list item takes three bytes in a request, but hundreds once it has its defaults. A stored object with this
many would have only 30 bytes for each."""
_CONTAINERS = (dict, list)


def _levels(document: Any) -> Iterator[list[Any]]:
    """The maps and lists at each depth."""
    level = [document] if type(document) in _CONTAINERS else []
    while level:
        yield level
        level = [
            item
            for each in level
            for item in (each.values() if type(each) is dict else each)
            if type(item) in _CONTAINERS and item
        ]


def check_list_objects(document: Any) -> None:
    """Raises RequestEntityTooLarge. A null counts too, because it is decoded as an empty object."""
    count = 0
    for level in _levels(document):
        count += sum(item is None or type(item) is dict for each in level if type(each) is list for item in each)
        if count > LIST_OBJECTS_MAX:
            raise too_many_list_objects()


def too_many_list_objects() -> RequestEntityTooLarge:
    return RequestEntityTooLarge(
        f"the lists of the request contain more than {LIST_OBJECTS_MAX} objects: split it into several objects"
    )


def indentation_bytes(document: Any) -> int:
    """About how many spaces it takes to indent the document by two per level."""
    return sum(2 * depth * (len(level) + sum(map(len, level))) for depth, level in enumerate(_levels(document), 1))

"""Compares documents, and memoizes checks of equal ones, such as the pods of one template.

A document's bytes are its key. Every cache is bounded. Long documents are never cached, because any client can send
them.
"""

from collections.abc import Callable
from functools import wraps
from hashlib import blake2b
from typing import TypeVar

import orjson

from kajitori.api.meta import Object
from kajitori.kit.cache import BoundedCache

Found = TypeVar("Found")


def same_json(one: object, other: object) -> bool:
    """Stricter than `==`, for which `1` equals `true`. The order of keys does not count."""
    return orjson.dumps(one, option=orjson.OPT_SORT_KEYS) == orjson.dumps(other, option=orjson.OPT_SORT_KEYS)


def identical(one: object, other: object) -> bool:
    """Whether two values have the same JSON text. This is many times faster than any walk over them in Python."""
    return one is other or (one == other and orjson.dumps(one) == orjson.dumps(other))


def memoize_valid(
    entries_max: int, bytes_max: int
) -> Callable[[Callable[[Object], list[Found]]], Callable[[Object], list[Found]]]:
    """Remember the documents in which a check found nothing: no error, no warning. The check must depend on its
    document alone. The key is a digest that nobody can forge."""

    def decorate(check: Callable[[Object], list[Found]]) -> Callable[[Object], list[Found]]:
        valid: BoundedCache[bytes, None] = BoundedCache(entries_max)

        @wraps(check)
        def found_in(document: Object) -> list[Found]:
            encoded = orjson.dumps(document)
            if len(encoded) > bytes_max:
                return check(document)
            digest = blake2b(encoded, digest_size=20).digest()
            if digest in valid:
                return []
            found = check(document)
            if not found:
                valid[digest] = None
            return found

        return found_in

    return decorate

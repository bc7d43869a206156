"""Compares documents as JSON."""

from collections.abc import Iterable

import orjson


def same_json(one: object, other: object) -> bool:
    """Stricter than `==`, for which `1` equals `true`. The order of keys does not count."""
    return orjson.dumps(one, option=orjson.OPT_SORT_KEYS) == orjson.dumps(other, option=orjson.OPT_SORT_KEYS)


def identical(one: object, other: object) -> bool:
    """Whether two values have the same JSON text. This is many times faster than any walk over them in Python."""
    return one is other or (one == other and orjson.dumps(one) == orjson.dumps(other))


class KnownItems:
    """The items of a stored list. `item in known` says whether one is identical to it, at whatever position."""

    def __init__(self, items: Iterable[object]) -> None:
        self._texts = set(map(_text_of, items)) - {None}

    def __contains__(self, item: object) -> bool:
        return bool(self._texts) and _text_of(item) in self._texts


def _text_of(value: object) -> bytes | None:
    """The JSON text; None if there is none, as for a number in YAML that is too large."""
    try:
        return orjson.dumps(value)
    except orjson.JSONEncodeError:
        return None

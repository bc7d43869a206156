"""Compares documents as JSON."""

import orjson


def same_json(one: object, other: object) -> bool:
    """Stricter than `==`, for which `1` equals `true`. The order of keys does not count."""
    return orjson.dumps(one, option=orjson.OPT_SORT_KEYS) == orjson.dumps(other, option=orjson.OPT_SORT_KEYS)


def identical(one: object, other: object) -> bool:
    """Whether two values have the same JSON text. This is many times faster than any walk over them in Python."""
    return one is other or (one == other and orjson.dumps(one) == orjson.dumps(other))

"""JSON that stays in memory."""

from typing import Any

import orjson


def dumps_to_keep(document: Any) -> bytes:
    """Like `orjson.dumps`, whose result keeps a buffer of at least 4 kB however short it is. The copy takes 0.3 µs."""
    return bytes(memoryview(orjson.dumps(document)))

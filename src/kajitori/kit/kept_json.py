"""JSON that stays in memory."""

from typing import Any

import orjson

from kajitori.kit import shortcuts


def dumps_to_keep(document: Any) -> bytes:
    """Like `orjson.dumps`, whose result keeps a buffer of at least 4 kB however short it is. The copy takes 0.3 µs."""
    encoded = orjson.dumps(document)
    return bytes(memoryview(encoded)) if shortcuts.is_on("compact-json") else encoded

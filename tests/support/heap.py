"""Counts the entries of all tables that some objects refer to."""

import gc
import types
from collections import Counter, deque
from collections.abc import Iterable

from kajitori.kit.cache import BoundedCache

_SKIPPED = (type, types.ModuleType, types.CodeType, BoundedCache)


def count_entries(roots: Iterable[object]) -> Counter[str]:
    """By `Class.attribute`, for Kajitori's classes without slots. Globals and bounded caches are left out."""
    found: Counter[str] = Counter()
    waiting = list(roots)
    seen: dict[int, object] = {}
    while waiting:
        value = waiting.pop()
        if id(value) in seen or isinstance(value, _SKIPPED) or (type(value) is dict and "__builtins__" in value):
            continue
        seen[id(value)] = value
        waiting += gc.get_referents(value)
        if str(type(value).__module__).startswith("kajitori."):
            for name, table in getattr(value, "__dict__", {}).items():
                if isinstance(table, dict | list | set | deque) and not isinstance(table, BoundedCache):
                    found[f"{type(value).__name__}.{name}"] += len(table)
    return found

"""Finds what still refers to a name in this process."""

import gc
import types
from collections import Counter, deque
from collections.abc import Iterable

_OPAQUE = (type, types.ModuleType, types.CodeType)


def find_holders(text: str, roots: Iterable[object]) -> Counter[str]:
    """Counts the strings with this text that the roots reach, by the `Class.attribute` nearest to each. Globals are
    not followed."""
    found: Counter[str] = Counter()
    waiting = deque((root, "") for root in roots)
    seen: dict[int, object] = {id(text): text}
    while waiting:
        value, holder = waiting.popleft()
        if id(value) in seen or isinstance(value, _OPAQUE):
            continue
        seen[id(value)] = value
        if isinstance(value, str):
            found[holder] += text in value
        else:
            waiting.extend(_children(value, holder))
    return +found


def _children(value: object, holder: str) -> list[tuple[object, str]]:
    if isinstance(value, dict):
        return [] if "__builtins__" in value else [(each, holder) for each in (*value, *value.values())]
    named = getattr(value, "__dict__", {}) if str(type(value).__module__).startswith("kajitori") else {}
    attributes = [(each, f"{type(value).__name__}.{name}") for name, each in named.items()]
    return attributes + [(each, holder) for each in gc.get_referents(value)]

"""The switch for shortcuts: faster ways to the same result as a plain way. docs/internals/shortcuts.md lists them.

The variable is read once. Child processes inherit it, so it holds for every component of a cluster.
"""

import os
from functools import cache

VARIABLE = "KAJITORI_SHORTCUTS"
NAMES = (
    "access-decisions",
    "batched-writes",
    "compact-json",
    "compiled-schemas",
    "copied-creates",
    "credentials",
    "dns-responses",
    "forks",
    "label-index",
    "node-states",
    "protobuf-messages",
    "route-encoding",
    "row-cache",
    "shared-parts",
    "single-rows",
    "spec-views",
)


def parse(text: str) -> frozenset[str]:
    """The shortcuts that are off, from `on`, `off` or `-NAME,-NAME`. Raises ValueError."""
    if text in ("", "on", "off"):
        return frozenset(NAMES if text == "off" else ())
    words = [word.strip() for word in text.split(",")]
    if unknown := [word for word in words if not word.startswith("-") or word[1:] not in NAMES]:
        raise ValueError(
            f"{VARIABLE}: {unknown[0]!r} is not valid: set it to on, to off, or to a list such as -forks,-row-cache "
            f"(the shortcuts: {', '.join(NAMES)})"
        )
    return frozenset(word[1:] for word in words)


@cache
def turned_off() -> frozenset[str]:
    """Raises ValueError."""
    return parse(os.environ.get(VARIABLE, ""))


def is_on(name: str) -> bool:
    assert name in NAMES, name
    return name not in turned_off()


def cache_size(name: str, entries_max: int) -> int:
    """The size of a cache that is a shortcut. Without entries, every lookup takes the plain way."""
    return entries_max if is_on(name) else 0

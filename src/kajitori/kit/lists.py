"""Lists of names in messages."""

from collections.abc import Iterable


def list_first(names: Iterable[str], most: int) -> str:
    """Return the first names, and count the others: `a, b and 3 more`."""
    every = list(names)
    shown = ", ".join(every[:most])
    if len(every) > most:
        return f"{shown} and {len(every) - most} more"
    return shown

"""Classifies every setting as implemented, ignored or rejected, and generates the manual's tables of them."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum


class Support(StrEnum):
    IMPLEMENTED = "implemented"
    IGNORED = "ignored"
    """Has no effect, and the user is notified."""
    REJECTED = "rejected"
    """Causes an error or, where nobody waits for one, fails closed with an event."""


@dataclass(frozen=True, slots=True)
class Entry:
    """The class of a field or directive. The note appears in the manual and in the message to the user."""

    support: Support
    note: str = ""


def implemented(note: str, *names: str) -> dict[str, Entry]:
    return dict.fromkeys(names, Entry(Support.IMPLEMENTED, note))


def ignored(note: str, *names: str) -> dict[str, Entry]:
    return dict.fromkeys(names, Entry(Support.IGNORED, note))


def rejected(note: str, *names: str) -> dict[str, Entry]:
    return dict.fromkeys(names, Entry(Support.REJECTED, note))


def markdown(table: Mapping[str, Entry]) -> str:
    """The table as the manual prints it: ordered by class, with one row for names that share a note."""
    rows: dict[Entry, list[str]] = {}
    for name, entry in sorted(table.items(), key=lambda item: list(Support).index(item[1].support)):
        rows.setdefault(entry, []).append(f"`{name}`")
    lines = [f"| {', '.join(names)} | {entry.support} | {entry.note} |" for entry, names in rows.items()]
    return "\n".join(("| name | class | notes |", "|---|---|---|", *lines, ""))

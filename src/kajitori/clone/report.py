"""The list of everything in which a copy differs from its source."""

from collections import Counter
from collections.abc import Iterator
from enum import StrEnum

from kajitori.api.meta import Object
from kajitori.kit.terminal import printable

_NAMED_MAX = 3


class Action(StrEnum):
    LEFT_OUT = "left out"
    CHANGED = "changed"
    ADDED = "added"
    NOTE = "note"


class Report:
    """Entries with the same action and reason make one line of the summary."""

    def __init__(self) -> None:
        self._entries: dict[tuple[Action, str], list[tuple[str, str]]] = {}

    def add(self, action: Action, reason: str, about: Object | str, detail: str = "") -> None:
        """`about` is an object, or the name of a resource, which stands for all its objects."""
        kind, name = "", about
        if not isinstance(name, str):
            metadata = name["metadata"]
            kind, name = name["kind"], f"{metadata.get('namespace') or ''}/{metadata['name']}".lstrip("/")
        self._entries.setdefault((action, reason), []).append((kind, f"{name}: {detail}" if detail else name))

    def about(self, kind: str) -> list[str]:
        """The names of that kind's objects, with their details."""
        return [name for entries in self._entries.values() for own, name in entries if own == kind]

    def summary(self) -> Iterator[str]:
        for action, reason, entries in self._sorted():
            counts = Counter(kind for kind, _ in entries if kind)
            names = [*(f"{count:,} {kind}" for kind, count in counts.items()), *(n for k, n in entries if not k)]
            more = (
                f" and {len(names) - _NAMED_MAX:,} more{' kinds' if counts else ''}" if len(names) > _NAMED_MAX else ""
            )
            yield printable(f"{action}: {reason} ({', '.join(names[:_NAMED_MAX])}{more})")

    def text(self) -> str:
        """The whole list, with a line for each object."""
        lines = []
        for action, reason, entries in self._sorted():
            lines += [f"{action}: {reason}", *(f"  {f'{kind} {name}'.lstrip()}" for kind, name in entries)]
        return "".join(f"{printable(line)}\n" for line in lines)

    def _sorted(self) -> Iterator[tuple[Action, str, list[tuple[str, str]]]]:
        for action in Action:
            yield from ((action, reason, found) for (own, reason), found in self._entries.items() if own is action)

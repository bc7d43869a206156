"""Takes the annotations of one Ingress one by one, and notes the problems with their values."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from kajitori.api.objects.ingresses import NGINX_PREFIX as PREFIX
from kajitori.network.ingress.annotations import values as values
from kajitori.network.ingress.annotations.table import BY_NAME

_SHOWN_MAX = 60
_NEVER_EMPTY = ("allowlist-source-range", "denylist-source-range")
"""ingress-nginx closes an Ingress if one of these is empty, and ignores other empty annotations."""


class Mistake(str):
    """The message for an annotation that is misspelled or has a wrong value."""

    __slots__ = ()


@dataclass(slots=True)
class Reader:
    left: dict[str, str]
    """The annotations that were not taken yet, without their prefix."""
    namespace: str
    problems: list[str] = field(default_factory=list)
    """A message for each annotation that is ignored."""
    closing: list[str] = field(default_factory=list)
    """The reasons to close the Ingress."""

    def has(self, name: str) -> bool:
        return not values.is_off(self.left.get(name, ""))

    def take[T](self, name: str, parse: Callable[[str], T], default: T) -> T:
        written = self.left.pop(name, None)
        text = (written or "").strip()
        if not text:
            if written is not None and BY_NAME[name].is_access_control:
                self._note_empty(name, written)
            return default
        try:
            return parse(text)
        except ValueError as wrong:
            if BY_NAME[name].is_access_control:
                self.closing.append(f"{PREFIX}{name} {wrong}")
            else:
                self.ignore(name, text, str(wrong))
            return default

    def _note_empty(self, name: str, written: str) -> None:
        """Charts write an empty value for an empty list, and for a setting that was left out."""
        if name in _NEVER_EMPTY or (written and name.endswith("-source-range")):
            self.closing.append(f"{PREFIX}{name} is empty: list address ranges, or remove the annotation")
        else:
            self.problems.append(f"annotation {PREFIX}{name} is ignored: it is empty, so it restricts nothing")

    def renamed_ranges(self, name: str, old_name: str) -> tuple[str, ...]:
        """The old name counts only if the new one has no value."""
        if self.left.get(old_name) and not self.left.get(name):
            self.left.pop(name, None)
        elif name in self.left and (old := self.left.pop(old_name, "")):
            self.ignore(old_name, old, f"is overridden by {name}")
        return self.ranges(name) or self.ranges(old_name)

    def ignore(self, name: str, text: str, reason: str) -> None:
        shown = text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}..."
        self.problems.append(Mistake(f"annotation {PREFIX}{name} is ignored: {shown!r} {reason}"))

    def needs(self, needed: str, *names: str) -> None:
        """Close the Ingress if one of these access controls is there without the annotation that it depends on."""
        if not self.has(needed):
            self.closing += [f"{PREFIX}{name} needs {needed}" for name in names if self.has(name)]

    def flag(self, name: str, default: bool = False) -> bool:
        return self.take(name, values.flag, default)

    def ranges(self, name: str) -> tuple[str, ...]:
        return self.take(name, values.ranges, ())

    def local_name(self, name: str) -> str:
        return self.take(name, partial(values.local_name, self.namespace), "")

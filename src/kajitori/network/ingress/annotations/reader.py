"""Takes the annotations of one Ingress one by one, and notes the problems with their values."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import TypeVar

from kajitori.api.ingresses import NGINX_PREFIX as PREFIX
from kajitori.network.ingress.annotations import values as values
from kajitori.network.ingress.annotations.table import BY_NAME

T = TypeVar("T")
_SHOWN_MAX = 60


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

    def take(self, name: str, parse: Callable[[str], T], default: T) -> T:
        text = self.left.pop(name, "").strip()
        if not text:
            return default
        try:
            return parse(text)
        except ValueError as wrong:
            if BY_NAME[name].is_access_control:
                self.closing.append(f"{PREFIX}{name} {wrong}")
            else:
                self.ignore(name, text, str(wrong))
            return default

    def ignore(self, name: str, text: str, reason: str) -> None:
        shown = text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}..."
        self.problems.append(f"annotation {PREFIX}{name} is ignored: {shown!r} {reason}")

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

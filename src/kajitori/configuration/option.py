"""The declaration of an option. Standard library only, because the supervisor imports it."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

Kind = Literal[
    "text", "file", "flag", "number", "integer", "share", "list", "repeated", "repeated-file", "number-or-file"
]
"""A file is made absolute. A flag is true or false. A number is an integer and a share a fraction, both non-negative.
A list is repeatable and split at commas; the repeated kinds are not split."""


@dataclass(frozen=True, slots=True)
class Option:
    """One command-line option. `name` and `alias` have no leading dashes."""

    name: str
    help: str
    kind: Kind = "text"
    metavar: str = ""
    hidden: bool = False
    is_advanced: bool = False
    """The short help of `up` leaves it out, like the flags of upstream's components."""
    alias: str = ""
    default: str = ""
    """The default as the help shows it."""
    bounds: tuple[int, int | None] = (0, None)
    """The minimum and maximum of a number."""
    choices: tuple[str, ...] = ()
    """The only valid values of a text, or of the items of a list."""
    suggestions: tuple[str, ...] = ()
    """Values for shell completion, where others are valid too."""

    @property
    def key(self) -> str:
        """The name as a Python identifier."""
        return self.name.replace("-", "_").lower()


def renewed(before: Sequence[str], given: Sequence[str]) -> tuple[str, ...]:
    """The stored `--name=value` flags, replaced by those given now; `--name=` removes a flag."""
    names = {text.partition("=")[0] for text in given}
    kept = [text for text in before if text.partition("=")[0] not in names]
    return tuple(text for text in (*kept, *given) if text.partition("=")[2])

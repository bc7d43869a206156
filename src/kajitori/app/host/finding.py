"""The result of one check of `kajitori doctor`."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """`remedy` is empty when all is well; a fatal finding keeps nodes from running."""

    name: str
    found: str
    remedy: str = ""
    fatal: bool = False
    version: tuple[int, ...] = ()
    """The version of the program that was checked, if it is known."""

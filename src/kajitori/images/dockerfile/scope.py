"""The variables, stages and features that one instruction can refer to."""

import posixpath
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.ignore import clean
from kajitori.images.dockerfile.steps import Stage
from kajitori.images.dockerfile.words import expand

_BOOLEANS = dict.fromkeys(("true", "t", "1"), True) | dict.fromkeys(("false", "f", "0"), False)


@dataclass(frozen=True, slots=True)
class Scope:
    """The functions raise Rejected."""

    stage: Stage
    escape: str
    use: Callable[[str], None]
    """Declares that the instruction uses a feature of the table."""
    origin: Callable[[str], Stage]
    """The stage or image with a name or index."""

    def expand(self, text: str) -> str:
        return expand(text, self.stage.environment, self.escape)

    def absolute(self, path: str) -> str:
        return clean(posixpath.join("/", self.stage.directory, path))


def boolean(name: str, value: str) -> bool:
    if value.lower() not in _BOOLEANS:
        raise Rejected(f"{name}={value} is invalid: use true or false")
    return _BOOLEANS[value.lower()]

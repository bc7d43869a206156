"""What can be wrong with a run."""

from dataclasses import dataclass, field
from enum import Enum, auto

from kajitori.explore.verdict.keys import Key


class Symptom(Enum):
    """An earlier symptom is closer to the cause: a lost object explains changed fields, and both a failed test."""

    LOSS = auto()
    UNREPAIRED = auto()
    EXITS = auto()
    LOOP = auto()
    COUNT = auto()
    """An object is missing, leaked or duplicated."""
    MISMATCH = auto()
    CHANGE = auto()
    FAILURE = auto()
    """The test failed, or the run did not get as far."""


@dataclass(frozen=True, slots=True)
class Problem:
    """Two runs have the same problem if it is in the same place, even if the values in `text` differ."""

    symptom: Symptom
    text: str = field(compare=False)
    key: Key | None = None
    """None if no rule of `--ignore` can accept the problem."""
    path: str = ""
    """The field to ignore, or empty for the whole object."""

    def __str__(self) -> str:
        return self.text

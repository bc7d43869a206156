"""The record of one run."""

from collections.abc import Collection
from dataclasses import dataclass, field

from kajitori.api.meta import Object
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.loops import Loop
from kajitori.explore.verdict.losses import Lifetime
from kajitori.explore.verdict.points import FaultType, Write
from kajitori.explore.verdict.usage import Usage


@dataclass(slots=True)
class Outcome:
    states: list[list[Object]] = field(default_factory=list)
    """The objects at each checkpoint, of which the end of the test is the last."""
    writes: list[Write] = field(default_factory=list)
    """The operator's writes that changed something."""
    steps: list[Write] = field(default_factory=list)
    """The test's own writes that the operator could miss."""
    children: list[Write] = field(default_factory=list)
    """The deletions that DRIFT could make at the end of the run."""
    possible: list[Collection[FaultType]] = field(default_factory=list)
    """See `WriteLog`."""
    reached: Write | None = None
    """The write at which the fault was injected."""
    deleted_child: Key | None = None
    """The object that DRIFT deleted."""
    has_overtaken: bool = False
    """Whether the test changed an object again while the operator was still busy, and may miss a state."""
    lifetimes: list[Lifetime] = field(default_factory=list)
    loops: list[Loop] = field(default_factory=list)
    failure: str = ""
    """Why the test failed."""
    crash_loop: str = ""
    """How the operator keeps exiting with an error."""
    exits_normally: bool = False
    """Whether the operator keeps exiting with code 0, as a script that is started again does."""
    undecided: str = ""
    """Why the operator may yet recover."""
    output: str = ""
    has_port_conflict: bool = False
    usage: Usage = field(default_factory=Usage)

    def describe_failure(self) -> str:
        """Why the run is of no use as a baseline. Empty if it is."""
        return ", and ".join(filter(None, (self.failure, self.crash_loop)))

"""The moments at which runs are compared: before a write of the test, and at its end. Pure.

Two runs are at the same position when their tests have made the same writes. If a test works in several namespaces at
once, as kuttl and Chainsaw do, its writes have no fixed order. Each namespace then has positions of its own.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kajitori.api.meta import Object, namespace_of
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.points import Write


class Step(NamedTuple):
    """A write of the test, or a deletion that a fault makes on the user's behalf."""

    write: Write
    namespace: str = ""
    """A Namespace counts as part of itself, except at its creation."""

    @property
    def is_deletion(self) -> bool:
        return self.write.verb in ("delete", "deletecollection")


@dataclass(frozen=True, slots=True)
class Checkpoint:
    objects: Sequence[Object] = ()
    steps: tuple[Step, ...] = ()
    """Those that have changed something so far."""
    next_write: Write | None = None
    """The write of the test that was waiting."""
    namespace: str = ""
    """That in which the test was about to write."""
    is_end: bool = False
    """Whether the test had passed, and nothing had stopped it."""
    revision: int = 0
    elapsed_s: float = 0.0
    """The time since the test began."""
    children: Sequence[Step] = ()
    """The deletions that DRIFT could make here."""
    deleted_child: Key | None = None
    """The object that DRIFT deleted."""
    before_parent: Sequence[Object] | None = None
    """After OUTAGE has deleted the parent, the objects as they were before the test created it."""
    has_differed: bool = False
    """Whether the time for recovery ran out here. Timers may have fired, so later checkpoints do not count."""
    undecided: str = ""
    """Why a difference might yet have disappeared."""


class Position(NamedTuple):
    writes: frozenset[tuple[Write, int]] = frozenset()
    """The writes that the test has made, with masked names, and how often."""
    is_end: bool = False


END = Position(is_end=True)
"""Two tests that have passed are compared at their ends, even if one needed more writes than the other."""


class Positions:
    """`runs` has the steps of runs without faults. A name that one of them lacks is taken to be random."""

    def __init__(self, runs: Sequence[Sequence[Step]], *, is_parallel: bool) -> None:
        self.is_parallel = is_parallel
        self._stable = set.intersection(*({step.write.without_times() for step in steps} for steps in runs))

    def locate(self, checkpoint: Checkpoint) -> Position | None:
        """None if other runs need not have such a checkpoint."""
        if checkpoint.is_end:
            return END
        return self.locate_steps(checkpoint.steps, checkpoint.namespace)

    def locate_steps(self, steps: Sequence[Step], namespace: str) -> Position | None:
        if self.is_parallel and not namespace:
            return None
        counts = Counter(self.mask(step.write) for step in self.select_steps(steps, namespace))
        return Position(frozenset(counts.items()))

    def mask(self, write: Write) -> Write:
        timeless = write.without_times()
        return timeless if timeless in self._stable else write.with_any_name()

    def select_steps(self, steps: Sequence[Step], namespace: str) -> list[Step]:
        """Those that belong to the same test case as the namespace."""
        return [step for step in steps if not self.is_parallel or step.namespace == namespace]

    def covers(self, checkpoint: Checkpoint, namespace: str) -> bool:
        """Whether the objects of the namespace are compared at the checkpoint."""
        return checkpoint.is_end or not self.is_parallel or namespace == checkpoint.namespace

    def select_objects(self, checkpoint: Checkpoint, objects: Sequence[Object] | None = None) -> list[Object]:
        """Those that are compared at the checkpoint, of `objects` or else of its own."""
        given = checkpoint.objects if objects is None else objects
        return [obj for obj in given if self.covers(checkpoint, namespace_of(obj))]

    def index(self, checkpoints: Sequence[Checkpoint]) -> dict[Position, list[Checkpoint]]:
        """The checkpoints of one run by position. There are several where test cases begin with the same writes, and
        where a write of the test has changed nothing."""
        found = defaultdict(list)
        for checkpoint in checkpoints:
            positions = [self.locate(checkpoint)]
            if checkpoint.is_end:
                # A test that fails after its last write gets this far too.
                positions.append(self.locate_steps(checkpoint.steps, ""))
            for position in positions:
                if position is not None:
                    found[position].append(checkpoint)
        return dict(found)

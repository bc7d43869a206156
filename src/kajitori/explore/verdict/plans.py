"""What one run has to do."""

from dataclasses import dataclass

from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.checkpoints import Position
from kajitori.explore.verdict.points import FaultPoint, Write


@dataclass(frozen=True, slots=True)
class Plan:
    point: FaultPoint | None = None
    """None for a run without faults."""
    baseline: Baseline | None = None
    """None for the first two runs."""
    stop: Position | None = None
    """Where the test is stopped. What otherwise follows the end of the test then happens there."""
    deletion: Write | None = None
    """The parent that a run without faults deletes at `stop`, to show what should remain after OUTAGE."""
    lingers_until_s: float = 0.0
    """A run without faults stays at `stop` until this long after the test began, to show what time alone changes."""
    is_patient: bool = True
    """Whether a write of the test waits for its checkpoint. Without that, a checkpoint is taken only if the operator
    happens to be done."""
    has_seen_recovery: bool = False
    """Whether an earlier run of the point had the expected objects at each checkpoint, though late."""

"""What the user has said about the programs of a run, and about how long they take."""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.explore.runs.permissions import Account

START_S = 30.0
"""The time for a restart, which does not count as recovery."""
RECOVERY_S = 15.0
RETRY_S = 75.0
"""The default time for recovery after the operator saw an error. kopf retries a handler after 60 s."""
BASELINE_IDLE_FACTOR = 3
"""A run without faults waits this many times as long for further writes, because nothing says when it is complete."""
STILL_BUSY = "Objects were still changing when the time for recovery ended. Raise --recovery."
OUT_OF_TIME = "The waits for the operator take longer on a busy machine. Use fewer --jobs, or raise --timeout."


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    operator: str
    setup: str
    """Like `operator`, a line for the shell."""
    test: Sequence[str]
    idle_s: float
    recovery_s: float | None
    """None for the default of each fault."""
    timeout_s: float
    ready: str = ""
    """A line for the shell that succeeds when the operator is ready."""
    webhook_port: int | None = None
    """0 for a free port in each run; None leaves webhooks as they are."""
    account: Account | None = None
    setup_once: str = ""
    """A line for the shell that prepares the cluster of which each run gets a copy."""

    def choose_recovery_s(self, *, may_retry: bool = False) -> float:
        return self.recovery_s or (RETRY_S if may_retry else RECOVERY_S)

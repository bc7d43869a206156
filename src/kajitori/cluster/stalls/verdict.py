"""Decides whether a process without heartbeats is stuck, or merely slow. Pure.

No clock is read. A check counts for at most `CHECK_S`, however late it comes, so a suspended machine adds nothing.
Of that time, a process is charged only with what it has used up itself: its CPU time, or the time that it slept.
"""

from dataclasses import dataclass
from enum import StrEnum

from kajitori.kit.system.inspection import RunState, Usage

CHECK_S = 5.0
REPORT_AFTER_S = 30.0
"""Any silence of this length is reported."""
LIMIT_S = 60.0
"""A process that is charged with this much is restarted. Spinning on half a core, that takes two minutes."""
WORKER_LIMIT_S = 30.0
"""The same for a worker of the API server, which holds seats that the other workers need."""
START_LIMIT_S = 600.0
"""The same until a process is ready. It reads the whole cluster then, and a restart would only repeat that."""
_BUSY_SHARE = 0.1


class Cause(StrEnum):
    BUSY = "its event loop is busy with one step"
    BLOCKED = "its event loop is blocked"
    STARVED = "it gets almost no CPU time"
    DISK = "it waits for a disk, or its cgroup is frozen"
    PAUSED = "it is paused by a signal, a debugger or its cgroup"
    UNKNOWN = "its event loop does not respond"


_CAUSES_WHEN_IDLE = {
    RunState.RUNNABLE: Cause.STARVED,
    RunState.ASLEEP: Cause.BLOCKED,
    RunState.UNKNOWN: Cause.UNKNOWN,
}


@dataclass(frozen=True, slots=True)
class Silence:
    """What the checks since the last heartbeat have found."""

    length_s: float = 0.0
    charged_s: float = 0.0
    cause: Cause = Cause.UNKNOWN
    usage: Usage | None = None
    label: str = ""
    """The last object that the process was seen working on."""

    def extend(self, usage: Usage | None, label: str) -> Silence:
        """Return the silence after one more check without a heartbeat."""
        cause, charge_s = _judge(self.usage, usage)
        return Silence(self.length_s + CHECK_S, self.charged_s + charge_s, cause, usage, label or self.label)

    @property
    def report(self) -> str:
        """The stall in words; empty while the silence is too short to be one."""
        if self.length_s < REPORT_AFTER_S:
            return ""
        return f"{self.cause} (working on {self.label})" if self.label else str(self.cause)


def _judge(before: Usage | None, now: Usage | None) -> tuple[Cause, float]:
    """Return why there was no heartbeat between two checks, and the seconds to charge for it."""
    if before is None or now is None:
        return Cause.UNKNOWN, 0.0
    if now.state is RunState.PAUSED:
        return Cause.PAUSED, 0.0
    if now.state is RunState.IN_KERNEL:
        return Cause.DISK, 0.0
    used_s = min(max(now.cpu_s - before.cpu_s, 0.0), CHECK_S)
    cause = Cause.BUSY if used_s >= _BUSY_SHARE * CHECK_S else _CAUSES_WHEN_IDLE[now.state]
    has_slept = before.state is RunState.ASLEEP and now.state is RunState.ASLEEP
    return cause, CHECK_S if has_slept else used_s

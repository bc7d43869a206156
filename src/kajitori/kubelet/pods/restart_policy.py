"""Decides whether an ended container runs again, and how long it waits first."""

from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.api.objects.pod_phase import RESTART, RESTART_ALL, restarts_after, rule_action
from kajitori.kubelet.pods.state import CrashBackoff
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState

BACKOFF_INITIAL_S = 10.0
BACKOFF_MAX_S = 300.0
FORGOTTEN_S = 600.0


def restarts(spec: Object, container: Object, record: ContainerRecord | None, *, init: bool = False) -> bool:
    """Whether to start a container whose newest run is `record`. An init container that has succeeded runs again only
    by a restart rule."""
    if record is None or record.state is ContainerState.CREATED:
        return True
    if record.state in (ContainerState.RUNNING, ContainerState.UNKNOWN):
        return False
    if init and record.exit_code == 0 and container.get("restartPolicy") != "Always":
        return rule_action(container, 0) in (RESTART, RESTART_ALL)
    return restarts_after(spec, container, record.exit_code)


@dataclass(frozen=True, slots=True)
class NextStart:
    """When the next start is due, and the back-off that holds after it."""

    due_s: float
    wait_s: float
    after: CrashBackoff


def next_turn(
    backoff: CrashBackoff | None, ended_s: float | None, now_s: float, max_s: float = BACKOFF_MAX_S
) -> NextStart:
    """Return when a container that exited at `ended_s` may start again, and its back-off after that start.

    The first restart is immediate. Then the delay is 10 s, and doubles up to `max_s`. Ten minutes without a restart
    reset it. `ended_s` is None if the container has not exited, so that it can start at once.
    """
    if ended_s is None:
        # A duration of 0 records that the container has started, but has never been restarted.
        return NextStart(due_s=now_s, wait_s=0.0, after=backoff or CrashBackoff(0.0, now_s))
    if backoff is None or backoff.duration_s == 0 or now_s - backoff.updated_s > FORGOTTEN_S:
        first = CrashBackoff(min(BACKOFF_INITIAL_S, max_s), now_s)
        return NextStart(due_s=now_s, wait_s=0.0, after=first)
    doubled = CrashBackoff(min(backoff.duration_s * 2, max_s), now_s)
    return NextStart(due_s=ended_s + backoff.duration_s, wait_s=backoff.duration_s, after=doubled)

"""What the settings of a probe, its events and the length of a run show about it. Pure."""

import re
from collections.abc import Sequence

from kajitori.api.meta import Object
from kajitori.why.facts.containers import Container, run_time_s

TIMEOUT = "deadline exceeded|timed out|Timeout|i/o timeout|did not complete within"
"""The words with which a probe reports that it got no response in time."""
_KILLED = 137
"""The exit code of a process that has outlasted its grace period."""
_EVENTS_KEPT = 20
"""Beyond about this many events of a pod, the kubelet's rate limit drops some."""


def has_timed_out(event: Object) -> bool:
    return bool(re.search(TIMEOUT, event.get("message") or ""))


def probe_of(event: Object, container: Container) -> Object | None:
    """Return the probe of this container whose failure an event reports."""
    for kind in ("startup", "liveness", "readiness"):
        if container.event([event], "Unhealthy", kind.capitalize()):
            probe: Object | None = container.spec.get(f"{kind}Probe")
            return probe
    return None


def has_passed_since(probe: Object, failed_s_ago: float) -> bool:
    """Whether the probe has had several turns since its last failure."""
    return bool(failed_s_ago > 2 * probe.get("periodSeconds", 10) + probe.get("timeoutSeconds", 1))


def time_to_restart_s(probe: Object) -> float:
    """Return how long a container runs at most before a probe that never passes stops it."""
    turn_s = max(probe.get("periodSeconds", 10), probe.get("timeoutSeconds", 1))
    return float(probe.get("initialDelaySeconds", 0) + (probe.get("failureThreshold", 3) + 1) * turn_s)


def grace_period_s(probe: Object, pod: Object) -> float:
    return float(probe.get("terminationGracePeriodSeconds") or pod["spec"].get("terminationGracePeriodSeconds", 30))


def had_passed(probe: Object, ended: Object, container: Container) -> bool | None:
    """Whether a probe passed in the run that it ended, as the length of that run shows; None if that shows nothing.

    A startup probe delays the first turn, and a preStop hook or a slow shutdown delays the end."""
    if (ran_s := run_time_s(ended)) is None:
        return None
    failing_s, grace_s = time_to_restart_s(probe), grace_period_s(probe, container.pod)
    if ran_s <= failing_s + (grace_s if ended.get("exitCode") == _KILLED else 0):
        return False
    startup = container.spec.get("startupProbe")
    starting_s = time_to_restart_s(startup) if startup else 0
    return True if ran_s > starting_s + failing_s + grace_s else None


def may_lack_events(warnings: Sequence[Object]) -> bool:
    """Whether a pod has had so many events that the absence of a newer one shows nothing."""
    return sum(each.get("count") or 1 for each in warnings) >= _EVENTS_KEPT

"""What the settings of a probe, its events and the length of a run show about it. Pure."""

import re

from kajitori.api.meta import Object
from kajitori.why.facts.containers import Container, run_time_s

TIMEOUT = "deadline exceeded|timed out|Timeout|i/o timeout|did not complete within"
"""The words with which a probe reports that it got no response in time."""
_KILLED = 137
"""The exit code of a process that has outlasted its grace period."""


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


def had_passed(probe: Object, ended: Object, pod: Object) -> bool | None:
    """Whether a run lasted longer than this probe allows if it never passes. None if its length is unknown."""
    if (ran_s := run_time_s(ended)) is None:
        return None
    return ran_s > time_to_restart_s(probe) + (grace_period_s(probe, pod) if ended.get("exitCode") == _KILLED else 0)

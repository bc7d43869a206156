"""Separates the work of a service from the cost of its wake-ups. Pure."""

from typing import NamedTuple

from kajitori.lab.inputs.services import WAKEUP_MAX_S

TIME_MIN_S = 1e-6
"""The least cost that an experiment can state."""
CORES_MIN = 0.01
"""`kubectl top` shows whole thousandths of a core, so less usage than this has an error of over a tenth."""
WAKEUPS_SAVED_MIN = 0.15
"""If saturation saves a smaller share of the wake-ups, the errors of the measurements would decide their cost."""
WORK_SHARE_MIN = 0.1
"""If less of the saturated run's CPU time is left for work, something besides wake-ups has made it cheaper."""


class Observation(NamedTuple):
    """A service in one run."""

    cores: float
    """The CPU usage of all its pods for requests."""
    rate: float
    """The requests per second that it gets."""
    wakeups: float
    """The mean number of wake-ups per request."""

    @property
    def cpu_s(self) -> float:
        """The mean CPU time per request."""
        return self.cores / self.rate


class Costs(NamedTuple):
    """The mean `cpuPerRequest` of the requests that a service gets, and its `cpuPerWakeup`."""

    work_s: float
    wakeup_s: float = 0.0
    why_one: str = ""
    """Why the service keeps one cost; empty if it has both."""


def estimate_costs(light: Observation, saturated: Observation) -> Costs:
    """Return the costs with which the wake-ups are counted next. They always include a cost for wake-ups.

    A pod with dearer wake-ups is idle less often. So runs that the present counts cannot explain may be explained by
    the next ones, and the estimate must not fall back to one cost.
    """
    work_s = min(max(_solve(light, saturated).work_s, WORK_SHARE_MIN * saturated.cpu_s), saturated.cpu_s)
    wakeup_s = (light.cpu_s - work_s) / light.wakeups if light.wakeups else 0.0
    return Costs(max(work_s, TIME_MIN_S), min(max(wakeup_s, TIME_MIN_S), WAKEUP_MAX_S))


def separate_costs(light: Observation, saturated: Observation) -> Costs:
    """Return the costs that explain both runs. If there are none, return the saturated run's time as the only cost."""
    both = _solve(light, saturated)
    if light.cores < CORES_MIN:
        why_one = f"below {1000 * CORES_MIN:g}m in the light run, too little to measure"
    elif saturated.wakeups >= (1 - WAKEUPS_SAVED_MIN) * light.wakeups:
        why_one = "never busy enough to separate the costs"
    elif both.wakeup_s < TIME_MIN_S:
        why_one = "no cheaper per request in the saturated run"
    elif both.work_s < max(WORK_SHARE_MIN * saturated.cpu_s, TIME_MIN_S) or both.wakeup_s > WAKEUP_MAX_S:
        why_one = "cheaper in the saturated run by more than wake-ups can explain"
    else:
        return both
    return Costs(saturated.cpu_s, why_one=why_one)


def _solve(light: Observation, saturated: Observation) -> Costs:
    """Solve `cpu_s = work_s + wakeups * wakeup_s` for both runs. Either cost may be negative."""
    saved_wakeups = light.wakeups - saturated.wakeups
    if saved_wakeups <= 0:
        return Costs(0.0)
    wakeup_s = (light.cpu_s - saturated.cpu_s) / saved_wakeups
    return Costs(saturated.cpu_s - saturated.wakeups * wakeup_s, wakeup_s)

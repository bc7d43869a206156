"""Simulates a measured run."""

import math
from collections.abc import Mapping
from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.configuration.section import BadConfiguration
from kajitori.lab.calibration.application import Application
from kajitori.lab.calibration.costs import Costs
from kajitori.lab.calibration.measurements import Measurement
from kajitori.lab.inputs.experiment import Experiment, load
from kajitori.lab.output.job_results import HOUR_S
from kajitori.lab.runner import run

REQUESTS = 50_000
"""A replay lasts for about this many requests and calls, within the bounds of its length."""
_LENGTH_MIN_S, _LENGTH_MAX_S = 5, 600
_WARM_UP_S = 5
_THINK_S = 1.0
_BACKLOG_S, _BACKLOG_MIN = 0.5, 20
"""The users of a saturated run keep work for this long waiting, and at least this many requests."""
_REPLACED = ("requests", "users", "thinkTime", "start")


class Replay(NamedTuple):
    """What the model does in a measured run."""

    rate: float
    """The requests per second from outside the cluster."""
    failed_percent: float
    cores: dict[str, float]
    """The CPU usage of each service's pods together."""
    wakeups: dict[str, float]
    """The mean wake-ups of each service per request to it."""


def replay(application: Application, costs: Mapping[str, Costs], measured: Measurement) -> Replay:
    """Simulate the application with these costs, and the load and replicas of a run. Raises BadConfiguration."""
    calls_per_second = measured.rate * sum(application.visits.values())
    length_s = min(max(math.ceil(REQUESTS / calls_per_second), _LENGTH_MIN_S), _LENGTH_MAX_S)
    results = run(_describe_run(application, costs, measured, length_s), jobs=1, progress=False)
    if results.interrupted:
        raise KeyboardInterrupt
    for failure in results.failures:
        raise BadConfiguration(f"{application.path}: the simulation of a measured run failed: {failure.message}")
    [result] = results.runs.values()
    table = result.services
    cores = {}
    wakeups = {}
    for row, name in enumerate(table["service"]):
        pods = round(table["pod_hours"][row] * HOUR_S / length_s)
        if pods < len(measured.cores[name]):
            why = f"only {pods} of the {len(measured.cores[name])} measured pods of {name} fit"
            raise BadConfiguration(f"{application.path}: nodes: {why}: add nodes, or enlarge them")
        cores[name] = table["cpu_used_hours"][row] * HOUR_S / length_s
        wakeups[name] = table["wakeups"][row] / max(1, table["requests"][row]) if "wakeups" in table else 0.0
    return Replay(result.metrics["requests"] / length_s, result.metrics["failed_percent"], cores, wakeups)


def _describe_run(
    application: Application, costs: Mapping[str, Costs], measured: Measurement, length_s: int
) -> Experiment:
    """Return an experiment with the services alone, under a steady load."""
    workload = []
    for name, entry in application.entries_with(costs).items():
        steady = {field: value for field, value in entry.items() if field not in _REPLACED}
        steady["replicas"] = len(measured.cores[name])
        steady["cpuUsage"] = f"{round(1000 * application.background_cores(name))}m"
        if name == application.entry_point:
            steady |= _describe_load(measured.rate, is_saturated=application.is_saturated(measured))
        workload.append(steady)
    return load(
        application.path,
        workload=workload,
        duration=f"{_WARM_UP_S + length_s}s",
        window={"from": f"{_WARM_UP_S}s"},
        policies=[{"name": "calibration"}],
        events=[],
        seeds=[1],
        mode="fast",
        engine="requests",
    )


def _describe_load(rate: float, *, is_saturated: bool) -> Object:
    """Return the fields that send a run's load.

    At saturation, a fixed rate would let the queue empty or grow without end, by chance. Users keep it full.
    """
    if not is_saturated:
        return {"requests": rate}
    waiting = max(rate * _BACKLOG_S, _BACKLOG_MIN)
    return {"users": round(rate * _THINK_S + waiting), "thinkTime": {"exponential": f"{_THINK_S:g}s"}}

"""Calibrates an experiment, and reports the result."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.configuration.section import BadConfiguration
from kajitori.lab.calibration.application import AT_LIMIT, Application
from kajitori.lab.calibration.costs import TIME_MIN_S, Costs, Observation, estimate_costs, separate_costs
from kajitori.lab.calibration.documents import format_time
from kajitori.lab.calibration.measurements import Measurement, read_measurement
from kajitori.lab.calibration.replay import Replay, replay
from kajitori.lab.output.tables import Table
from kajitori.lab.progress import Progress

ROUNDS = 4
"""How often the wake-ups are counted with the latest costs. A further round changes less than the noise does."""
_FAILED_PERCENT_MAX = 1.0
_RATE_ERROR_MAX = 0.1
_NAMED_MAX = 5


class SavedRun(NamedTuple):
    """The requests per second of a real run, and the file with its readings of `kubectl top pods`."""

    rate: float
    path: Path


@dataclass(frozen=True, slots=True)
class Calibration:
    """The result of a calibration."""

    document: Object
    """The experiment with the costs."""
    table: Table
    """The costs of each service, and its measured and simulated CPU usage."""
    notes: list[str]
    has_other_files: bool
    """Whether the experiment reads further files, whose paths are relative to it."""


def calibrate(path: Path, light_run: SavedRun, saturated_run: SavedRun) -> Calibration:
    """Return the experiment of a file with the costs that explain both runs. Raises BadConfiguration."""
    application = Application(path)
    services = [source.service for source in application.sources.values()]
    light = read_measurement(light_run.rate, light_run.path, services)
    saturated = read_measurement(saturated_run.rate, saturated_run.path, services)
    if application.is_saturated(light):
        raise BadConfiguration(
            f"{light_run.path}: a pod of the light run uses {AT_LIMIT:.0%} of its CPU limit or more: "
            "measure again with about a sixth of the saturated run's rate"
        )

    costs = _find_costs(application, light, saturated)
    light_replay = replay(application, costs, light)
    saturated_replay = replay(application, costs, saturated)

    notes = [
        *_note_services(application, costs, [*light.ignored, *saturated.ignored]),
        *_note_replay("light", light, light_replay),
        *_note_replay("saturated", saturated, saturated_replay),
    ]
    if not application.is_saturated(saturated):
        notes.append(
            f"no pod of the saturated run uses {AT_LIMIT:.0%} of its CPU limit, so predictions near a limit are "
            "uncertain: add users until the request rate stops growing, and measure again"
        )
    entries = application.entries_with(costs)
    fields = application.document.fields
    return Calibration(
        document={**fields, "workload": [entries.get(entry.get("service"), entry) for entry in fields["workload"]]},
        table=_tabulate(costs, [(light, light_replay), (saturated, saturated_replay)]),
        notes=notes,
        has_other_files=bool(application.experiment.inputs),
    )


def _find_costs(application: Application, light: Measurement, saturated: Measurement) -> dict[str, Costs]:
    """Return the costs of each service that gets requests, and has used CPU time for them."""

    def observe(name: str, run: Measurement, wakeups: float) -> Observation:
        return Observation(application.cores_for_requests(name, run), run.rate * application.visits[name], wakeups)

    names = [name for name in application.visits if observe(name, saturated, wakeups=0).cpu_s >= TIME_MIN_S]
    # The first guess is that every event of the light run wakes a pod up, and none of the saturated run does.
    in_light = {name: application.events_per_request(name) for name in names}
    in_saturated = dict.fromkeys(names, 0.0)

    def apply(solve: Callable[[Observation, Observation], Costs]) -> dict[str, Costs]:
        return {
            name: solve(observe(name, light, in_light[name]), observe(name, saturated, in_saturated[name]))
            for name in names
        }

    with closing(Progress(ROUNDS, enabled=True)) as progress:
        for number in range(1, ROUNDS + 1):
            estimates = apply(estimate_costs)
            in_light = replay(application, estimates, light).wakeups
            in_saturated = replay(application, estimates, saturated).wakeups
            progress.advanced(number / (ROUNDS + 1))
    return apply(separate_costs)


def _note_services(application: Application, costs: Mapping[str, Costs], ignored_pods: list[str]) -> Iterator[str]:
    """Yield a note for the services that did not get both costs, and for the pods of no service."""
    by_reason: dict[str, list[str]] = {}
    for name in application.sources:
        if name not in application.visits:
            by_reason.setdefault("unchanged (no request reaches it)", []).append(name)
        elif name not in costs:
            by_reason.setdefault("unchanged (no CPU usage for requests in the saturated run)", []).append(name)
        elif costs[name].why_one:
            by_reason.setdefault(f"one cost, from the saturated run ({costs[name].why_one})", []).append(name)
    for reason, names in by_reason.items():
        yield f"{', '.join(names)}: {reason}"
    if pods := list(dict.fromkeys(ignored_pods)):
        more = ", ..." if len(pods) > _NAMED_MAX else ""
        yield f"ignored pods that belong to no service of the experiment: {', '.join(pods[:_NAMED_MAX])}{more}"


def _note_replay(title: str, measured: Measurement, simulated: Replay) -> Iterator[str]:
    """Yield a note for each way in which the calibrated model does not reproduce a run."""
    if simulated.failed_percent > _FAILED_PERCENT_MAX:
        yield (
            f"{simulated.failed_percent:.0f}% of the requests fail in the model of the {title} run, but the costs "
            "assume that none do: check `errorRate`, `queueLimit` and the timeouts"
        )
    elif abs(simulated.rate / measured.rate - 1) > _RATE_ERROR_MAX:
        yield (
            f"the model of the {title} run serves {simulated.rate:.3g} requests per second, not {measured.rate:g}: "
            "check `cpuLimit`, `concurrency` and `balance`"
        )


def _tabulate(costs: Mapping[str, Costs], runs: list[tuple[Measurement, Replay]]) -> Table:
    """Return a row for each service. `runs` has the light run first."""
    header = ["service", "mean cpuPerRequest", " cpuPerWakeup"]
    table = [[*header, "light: measured", "light: model", "saturated: measured", "saturated: model"]]
    for name, own in costs.items():
        row = [name, format_time(own.work_s), format_time(own.wakeup_s) if own.wakeup_s else "-"]
        for measured, simulated in runs:
            row.append(f"{1000 * sum(measured.cores[name]):.0f}m")
            row.append(f"{1000 * simulated.cores[name]:.0f}m")
        table.append(row)
    return table

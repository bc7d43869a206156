"""The figures of a report, each with its caption."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial

import numpy as np

from kajitori.lab.inputs.experiment import REAL, Experiment
from kajitori.lab.inputs.presentation import FigureChoice
from kajitori.lab.output.axes import duration_axis, linear_axis
from kajitori.lab.output.charts import Mark
from kajitori.lab.output.differences import differences
from kajitori.lab.output.metrics import SAMPLES
from kajitori.lab.output.plots import Figure, Plots, band, metric_unit
from kajitori.lab.output.run_result import Floats, RunResult
from kajitori.lab.output.service_figures import ServiceFigures
from kajitori.lab.output.tables import (
    ByPolicy,
    capitalized,
    is_filling,
    is_saturated,
    metric_names,
    title_of,
    values_of,
)
from kajitori.lab.output.time_figures import TimeFigures

GROUPS_MAX = 16
DIFFERENCE = "difference-"
Builder = Callable[[FigureChoice], Iterable[Figure]]


def figures(runs: ByPolicy, experiment: Experiment) -> Iterator[Figure]:
    """Those that the experiment lists. By default, the main result comes first."""
    catalog = _Catalog(runs, experiment)
    builders = catalog.builders()
    for choice in experiment.presentation.figures or map(FigureChoice, catalog.defaults()):
        if choice.name in builders:
            for figure in builders[choice.name](choice):
                yield figure._replace(is_flat=False) if experiment.presentation.figures else figure


def unknown_choices(runs: ByPolicy, experiment: Experiment) -> list[str]:
    """Notes on the names under `report` that mean nothing. Only a finished run shows which metrics there are."""
    metrics, names = metric_names(runs), list(_Catalog(runs, experiment).builders())
    plain = [name for name in names if name.removeprefix(DIFFERENCE) not in metrics]
    forms = ["METRIC", f"{DIFFERENCE}METRIC"]
    if experiment.parameters:
        names += [f"sweep-{prefix}{metric}" for metric in metrics for prefix in ("", DIFFERENCE)]
        forms += [f"sweep-{form}" for form in forms]
    return [
        *(
            f"report.metrics: there is no metric {name}; there are {', '.join(metrics)}"
            for name in experiment.presentation.metrics
            if name not in metrics
        ),
        *(
            f"report.figures: there is no figure {choice.name}; there are {', '.join([*plain, *forms])}"
            for choice in experiment.presentation.figures
            if choice.name not in names
        ),
    ]


def _completions_s(run: RunResult) -> Floats:
    """The sorted times of the measured jobs that can finish, with infinity for those that did not."""
    times_s = run.jobs["completion_s"][(run.jobs["measured"] > 0) & np.isfinite(run.jobs["run_time_s"])]
    ordered: Floats = np.sort(np.where(np.isnan(times_s), np.inf, times_s))
    return ordered


class _Catalog:
    def __init__(self, runs: ByPolicy, experiment: Experiment) -> None:
        self._runs, self._experiment = runs, experiment
        self._plots, self._over_time = Plots(experiment), TimeFigures(runs, experiment)
        self._services = ServiceFigures(runs, experiment, self._over_time)
        self._allocated = f"{self._over_time.resource}_allocated_percent"

    def builders(self) -> dict[str, Builder]:
        metrics = metric_names(self._runs)
        return {
            "completion": self._completion,
            "waiting": self._waiting,
            **self._over_time.builders(),
            **self._services.builders(),
            "fairness": self._fairness,
            "allocated": partial(self._by_seed, self._allocated),
            **{metric: partial(self._by_seed, metric) for metric in metrics if metric != "fairness"},
            **{DIFFERENCE + metric: partial(self._difference, metric) for metric in metrics},
        }

    def defaults(self) -> list[str]:
        experiment = self._experiment
        if not experiment.services:
            return self._defaults_for_jobs()
        compared = experiment.presentation.metrics or ["violations_percent", "pod_hours"]
        names = [*self._services.defaults(), *(DIFFERENCE + each for each in compared if len(experiment.seeds) > 1)]
        if len(experiment.services) < len(experiment.sources):
            return list(dict.fromkeys([*names, *self._defaults_for_jobs()]))
        of_nodes = ("nodes-present", "pending") if experiment.mode != REAL else ()
        return [*names, *(name for name in self._over_time.defaults() if name in of_nodes)]

    def _defaults_for_jobs(self) -> list[str]:
        is_first = is_saturated(self._runs) and is_filling(self._runs)
        compared = self._experiment.presentation.metrics or [self._allocated if is_first else "completion_mean_s"]
        compared = [DIFFERENCE + metric for metric in compared] if len(self._experiment.seeds) > 1 else []
        names = ["allocated" if is_first else "completion", *compared, "waiting"]
        names += [*self._over_time.defaults(), "fairness"]
        return [*names, *(["allocated"] if is_saturated(self._runs) and not is_first else []), "preemptions"]

    def _by_seed(self, metric: str, choice: FigureChoice) -> Iterator[Figure]:
        series = {policy: np.array(values_of(each, metric)) for policy, each in self._runs.items()}
        if not len(values := np.concatenate(list(series.values()))):
            return
        size, title = metric_unit(metric, values)
        low, high = values.min() / size, values.max() / size
        is_zoomed = low > 0.5 * high
        axis = linear_axis(title, low - (high - low) / 50 if is_zoomed else min(0, low), high or 5)
        rows = {
            policy: [Mark(self._plots.numbers[policy], each.mean() / size, None, (each / size).tolist())]
            for policy, each in series.items()
            if len(each)
        }
        caption = "Each marker is one seed; the bar is their mean."
        caption += " The axis covers only the range of the results." if is_zoomed and not choice.x_range else ""
        name = capitalized(title_of(metric).partition(" (")[0])
        name += " after the last arrival" if metric.endswith("_allocated_percent") else ""
        yield self._plots.dots(choice, name, caption, axis, rows)._replace(is_flat=not values.any())

    def _difference(self, metric: str, choice: FigureChoice) -> Iterator[Figure]:
        baseline = self._experiment.baseline
        if not (found := {name: each.estimate for name, each in differences(self._runs, baseline, metric).items()}):
            return
        values = np.array([0, *(value for each in found.values() for value in each if math.isfinite(value))])
        size, title = metric_unit(metric, values, of_differences=True)
        margin = (values.max() - values.min()) / 25 or 1
        low, high = (values.min() - margin) / size, (values.max() + margin) / size
        axis = linear_axis(f"{title}, minus {baseline}", low, high, tight=True)
        rows = {
            policy: [
                Mark(
                    self._plots.numbers[policy], mean / size, None if math.isnan(least) else (least / size, most / size)
                )
            ]
            for policy, (mean, least, most) in found.items()
        }
        caption = "The mean difference over paired seeds, with its 95 % confidence interval."
        name = f"{capitalized(title_of(metric).partition(' (')[0])} against {baseline}"
        yield self._plots.dots(choice, name, caption, axis, rows)._replace(is_flat=not values.any())

    def _completion(self, choice: FigureChoice) -> Iterator[Figure]:
        caption = "The share of jobs that succeeded within this time of their first submission. A curve ends below "
        caption += "100 % if some did not finish."
        samples = {policy: list(map(_completions_s, each)) for policy, each in self._runs.items()}
        if not is_filling(self._runs):
            yield self._distribution(choice, samples, "Job completion time", "Jobs completed (%)", caption)

    def _waiting(self, choice: FigureChoice) -> Iterator[Figure]:
        caption = "The share of pods that got a node within this time. A curve ends below 100 % if some never got one."
        samples = {policy: [run.waits_s for run in each] for policy, each in self._runs.items()}
        figure = self._distribution(choice, samples, "Waiting time", "Pods scheduled (%)", caption)
        at_once = " Here every pod was scheduled at once or never." if figure.is_flat else ""
        yield figure._replace(caption=caption + at_once)

    def _distribution(
        self, choice: FigureChoice, samples: Mapping[str, list[Floats]], title: str, y_title: str, caption: str
    ) -> Figure:
        """The samples of each run are sorted times, with infinity for never."""
        times_s = np.concatenate([run for each in samples.values() for run in each])
        times_s = times_s[np.isfinite(times_s) & (times_s > 0)]
        shortest_s, longest_s = (float(np.percentile(times_s, 2)), times_s.max()) if len(times_s) else (1, 60)
        if choice.x_scale == "linear" or (choice.x_range and choice.x_range[0] <= 0):
            x_axis = linear_axis(f"{title} (s)", *choice.x_range or (0, longest_s), tight=True)
        else:
            span_s = choice.x_range or (shortest_s, longest_s)
            x_axis = duration_axis(f"{title} (log scale)", *span_s, tight=bool(choice.x_range))
        ends = x_axis.low, x_axis.high
        xs = np.geomspace(*ends, SAMPLES) if x_axis.is_log else np.linspace(*ends, SAMPLES)
        lines = {
            policy: band(
                self._plots.numbers[policy],
                xs,
                [100 * np.searchsorted(run, xs, "right") / max(1, len(run)) for run in each],
            )
            for policy, each in samples.items()
        }
        y_axis = linear_axis(y_title, min(95, *(float(line.lows.min()) for line in lines.values())), 100)
        choice = replace(choice, x_range=None, x_scale="")
        figure = self._plots.lines(choice, f"{title} distribution", caption, (x_axis, y_axis), lines)
        return figure._replace(is_flat=not len(times_s))

    def _fairness(self, choice: FigureChoice) -> Iterator[Figure]:
        every = [run.service for each in self._runs.values() for run in each]
        if not (names := list(dict.fromkeys(name for each in sorted(every, key=len, reverse=True) for name in each))):
            return
        caption = "The share of a pod's life that it ran instead of waiting, by tenant, or by pod size for a single "
        caption += "tenant. A pod that never ran counts as 0. Markers are means; lines span the seeds."
        if len(names) > GROUPS_MAX:
            names.sort(key=lambda name: float(np.mean([service[name] for service in every if name in service])))
            caption += f" These are the {GROUPS_MAX // 2} worst and best served of {len(names)}."
            names = names[: GROUPS_MAX // 2] + names[-GROUPS_MAX // 2 :]
        rows: dict[str, list[Mark]] = {name: [] for name in names}
        for policy, each in self._runs.items():
            for name in names:
                if shares := [100 * run.service[name] for run in each if name in run.service]:
                    rows[name].append(
                        Mark(self._plots.numbers[policy], float(np.mean(shares)), (min(shares), max(shares)))
                    )
        lowest = min(100 * service[name] for service in every for name in names if name in service)
        axis = linear_axis("Time spent running (%)", min(95, lowest), 100)
        legend = {policy: self._plots.numbers[policy] for policy in self._runs}
        yield self._plots.dots(choice, "Fairness", caption, axis, rows, legend)._replace(is_flat=lowest == 100)

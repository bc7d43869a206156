"""The figures of a sweep: a metric against the first parameter, with a line for each policy."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

import numpy as np

from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.presentation import FigureChoice
from kajitori.lab.inputs.sweeps import described, label, magnitude
from kajitori.lab.output.axes import Axis, linear_axis
from kajitori.lab.output.charts import Line
from kajitori.lab.output.differences import differences
from kajitori.lab.output.figures import DIFFERENCE
from kajitori.lab.output.intervals import Estimate, estimate
from kajitori.lab.output.plots import Figure, Plots, metric_unit
from kajitori.lab.output.summaries import Points
from kajitori.lab.output.tables import ByPolicy, capitalized, merged, metric_names, shown_metrics, title_of, values_of

SWEEP = "sweep-"


def sweep_figures(points: Points, experiment: Experiment) -> Iterator[Figure]:
    """Further parameters multiply the lines."""
    every, chosen = merged(runs for _, runs in points), experiment.presentation
    names = [SWEEP + metric for metric in shown_metrics(every, chosen.metrics)]
    if len(experiment.seeds) > 1:
        names += [SWEEP + DIFFERENCE + metric for metric in chosen.metrics]
    for choice in chosen.figures or map(FigureChoice, names):
        metric = choice.name.removeprefix(SWEEP).removeprefix(DIFFERENCE)
        if choice.name.startswith(SWEEP) and metric in metric_names(every):
            yield from _figure(points, experiment, choice, metric, choice.name.startswith(SWEEP + DIFFERENCE))


def _figure(
    points: Points, experiment: Experiment, choice: FigureChoice, metric: str, of_differences: bool
) -> Iterator[Figure]:
    parameter, *others = experiment.parameters
    x_axis, places = _parameter_axis(parameter, [point.parameters[parameter] for point in experiment.points], choice)
    plots, series = Plots(experiment), defaultdict[str, dict[float, Estimate]](dict)
    for point, runs in points:
        rest = f", {described({name: point.parameters[name] for name in others})}" if others else ""
        for policy, found in _estimates(runs, point.baseline, metric, of_differences).items():
            series[policy + rest][places[label(point.parameters[parameter])]] = found
    if not series:
        return
    values = np.array([value for each in series.values() for found in each.values() for value in found])
    values = values[np.isfinite(values)]
    size, y_title = metric_unit(metric, values, of_differences=of_differences)
    lines = {
        name: _line(number if others else plots.numbers[name], each, size)
        for number, (name, each) in enumerate(series.items())
    }
    means = np.concatenate([line.ys for line in lines.values()])
    low, high = float(values.min()) / size, float(values.max()) / size
    title = capitalized(title_of(metric).partition(" (")[0])
    if of_differences:
        low, high = min(0, low), max(0, high)
        title, y_title = f"{title} minus that of {experiment.baseline}", f"{y_title}, minus {experiment.baseline}"
    elif means.min() >= 0 and low < 0.5 * high:
        low = 0
    paired = "difference over paired" if of_differences else "over"
    caption = f"The mean {paired} seeds, with its 95 % confidence interval." if len(experiment.seeds) > 1 else ""
    axes = x_axis, linear_axis(y_title, low, high)
    choice = replace(choice, x_scale="log" if x_axis.is_log else "linear")
    yield plots.lines(choice, f"{title} by {parameter}", caption, axes, lines, are_points=True)


def _estimates(runs: ByPolicy, baseline: str, metric: str, of_differences: bool) -> dict[str, Estimate]:
    if of_differences:
        return {policy: each.estimate for policy, each in differences(runs, baseline, metric).items()}
    return {policy: estimate(values) for policy, each in runs.items() if (values := values_of(each, metric))}


def _line(number: int, estimates: Mapping[float, Estimate], size: float) -> Line:
    xs = sorted(estimates)
    means, lows, highs = np.array([estimates[x] for x in xs]).T / size
    return Line(number, np.array(xs), means, np.fmin(lows, means), np.fmax(highs, means))


def _parameter_axis(name: str, values: Sequence[Any], choice: FigureChoice) -> tuple[Axis, dict[str, float]]:
    """The axis, and the place of each value. Values that grow by factors get a log scale; names are evenly spaced."""
    sizes = {label(value): magnitude(value) for value in values}
    places = {text: size for text, size in sizes.items() if size is not None}
    if len(set(places.values())) < max(2, len(sizes)):
        places = {text: float(at) for at, text in enumerate(sizes)}
        return Axis(name, -0.4, len(places) - 0.6, {at: text for text, at in places.items()}), places
    xs = sorted(places.values())
    is_geometric = xs[0] > 0 and len(xs) > 2 and xs[-1] >= 8 * xs[0] and all(b >= 1.5 * a for a, b in pairwise(xs))
    is_log = xs[0] > 0 and (choice.x_scale == "log" if choice.x_scale else is_geometric)
    if is_log:
        factor = math.pow(xs[-1] / xs[0], 0.04)
        low, high = xs[0] / factor, xs[-1] * factor
    else:
        low, high = xs[0] - (xs[-1] - xs[0]) / 25, xs[-1] + (xs[-1] - xs[0]) / 25
    ticks = dict(sorted((at, text) for text, at in places.items()))
    return Axis(f"{name} (log scale)" if is_log else name, low, high, ticks, is_log), places

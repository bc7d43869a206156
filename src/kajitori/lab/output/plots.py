"""Turns lines and marks into figures, with the size and axes that the experiment chooses."""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.presentation import FigureChoice, Range
from kajitori.lab.output.axes import Axis, adjusted, linear_axis, time_unit
from kajitori.lab.output.charts import Line, Mark, dot_plot, line_chart
from kajitori.lab.output.drawing import Drawing, as_svg
from kajitori.lab.output.run_result import Floats
from kajitori.lab.output.tables import capitalized, title_of


class Figure(NamedTuple):
    name: str
    """The name of its file."""
    title: str
    caption: str
    drawing: Drawing
    is_flat: bool = False
    """Whether it only shows that nothing happened."""

    @property
    def svg(self) -> str:
        return as_svg(self.drawing)

    @property
    def pdf(self) -> bytes:
        """Needs matplotlib."""
        from kajitori.lab.output.pdf import as_pdf

        return as_pdf(self.drawing)


def band(number: int, xs: Floats, rows: Sequence[Floats]) -> Line:
    """The mean and the range of one row of values for each seed."""
    values = np.nan_to_num(np.array(rows))
    return Line(number, xs, values.mean(axis=0), values.min(axis=0), values.max(axis=0))


def band_with_gaps(number: int, xs: Floats, rows: Sequence[Floats]) -> Line:
    """The same over the seeds that have a value. The line is interrupted where all are NaN."""
    known = np.flatnonzero(~np.isnan(np.array(rows)).all(axis=0))
    values, breaks = np.array(rows)[:, known], (np.flatnonzero(np.diff(known) > 1) + 1).tolist()
    return Line(number, xs[known], np.nanmean(values, 0), np.nanmin(values, 0), np.nanmax(values, 0), breaks)


def metric_unit(metric: str, values: Floats, *, of_differences: bool = False) -> tuple[float, str]:
    """The size of the unit for these values, and the title of their axis."""
    title = capitalized(title_of(metric))
    if title.endswith("(s)"):
        size, unit = time_unit(float(np.abs(values).max()))
        return size, title.replace("(s)", f"({unit})")
    return 1, title.replace("(%)", "(% points)") if of_differences else title


class Plots:
    def __init__(self, experiment: Experiment) -> None:
        self._style = experiment.presentation
        names = dict.fromkeys(policy.name for point in experiment.points or [experiment] for policy in point.policies)
        self.numbers = {name: number for number, name in enumerate(names)}
        """A policy looks the same in all figures."""

    def lines(
        self,
        choice: FigureChoice,
        title: str,
        caption: str,
        axes: tuple[Axis, Axis],
        lines: Mapping[str, Line],
        *,
        shaded: Sequence[Range] = (),
        are_points: bool = False,
    ) -> Figure:
        """With a range for x, the vertical axis covers only the values in that range."""
        xs = np.concatenate([np.tile(line.xs, 2) for line in lines.values()])
        ys = np.concatenate([np.append(line.lows, line.highs) for line in lines.values()])
        x_axis, y_axis = adjusted(axes[0], xs, choice.x_range, choice.x_label, choice.x_scale), axes[1]
        if choice.x_range and len(shown := ys[(x_axis.low <= xs) & (xs <= x_axis.high)]):
            y_axis = linear_axis(y_axis.title, shown.min(), shown.max())
        means = np.concatenate([line.ys for line in lines.values()])
        y_axis = adjusted(y_axis, means, choice.y_range, choice.y_label, choice.y_scale)
        drawing = line_chart(self._style, title, (x_axis, y_axis), lines, shaded=shaded, are_points=are_points)
        return Figure(_file_name(choice), title, caption, drawing)

    def dots(
        self,
        choice: FigureChoice,
        title: str,
        caption: str,
        axis: Axis,
        rows: Mapping[str, Sequence[Mark]],
        legend: Mapping[str, int] = {},
    ) -> Figure:
        centers = np.array(
            [value for marks in rows.values() for mark in marks for value in (mark.center, *mark.samples)]
        )
        axis = adjusted(axis, centers, choice.x_range, choice.x_label, choice.x_scale)
        return Figure(_file_name(choice), title, caption, dot_plot(self._style, title, axis, rows, legend))


def _file_name(choice: FigureChoice) -> str:
    """It may contain the name of a user's metric."""
    return re.sub(r"[^-\w.+ ]", "_", choice.name)[:120]

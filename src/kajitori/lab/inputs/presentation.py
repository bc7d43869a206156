"""`report`: the metrics and figures of the report, and their size."""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.util import find_spec

from kajitori.configuration.section import Section
from kajitori.kit.installation import extra_command

TIME, DEMAND = "time", "demand"
Range = tuple[float, float]
_POINTS = {"pt": 1.0, "mm": 72 / 25.4, "cm": 72 / 2.54, "in": 72.0}


@dataclass(frozen=True, slots=True)
class FigureChoice:
    """A figure of the report. The results decide the fields that are empty."""

    name: str
    x: str = ""
    x_range: Range | None = None
    y_range: Range | None = None
    x_label: str = ""
    y_label: str = ""
    x_scale: str = ""
    y_scale: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Presentation:
    """Lengths are in points. The default width is a column of an ACM or USENIX paper."""

    metrics: Sequence[str] = ()
    figures: Sequence[FigureChoice] = ()
    width: float = 240.0
    height: float = 110.0
    """The height of a line chart's plotting area."""
    font_size: float = 8.0
    pdf: bool = False


def read_presentation(report: Section, *, pdf: bool) -> Presentation:
    """Raises BadConfiguration."""
    report.only("metrics", "figures", "width", "height", "fontSize", "pdf")
    pdf = report.flag("pdf") or pdf
    if pdf and not find_spec("matplotlib"):
        raise report.error("pdf", f"figures as PDF need matplotlib: {extra_command('lab')}")
    listed, usual = report.fields.get("figures") or [], Presentation()
    if not isinstance(listed, list):
        raise report.error("figures", "must be a list, such as [waiting, fragmentation]")
    entries = {"figures": [{"name": each} if isinstance(each, str) else each for each in listed]}
    figures = list(map(_figure, Section(report.file, report.place, entries).sections("figures")))
    if len({figure.name for figure in figures}) < len(figures):
        raise report.error("figures", "names a figure twice: keep one of them")
    font_size = _length(report, "fontSize", usual.font_size, 5, 24)
    return Presentation(
        metrics=list(dict.fromkeys(report.texts("metrics"))),
        figures=figures,
        width=_length(report, "width", max(usual.width, 18 * font_size), 18 * font_size, 2000),
        height=_length(report, "height", max(usual.height, 6 * font_size), 6 * font_size, 2000),
        font_size=font_size,
        pdf=pdf,
    )


def _length(section: Section, name: str, default: float, least: float, most: float) -> float:
    if not section.has(name):
        return default
    given = re.fullmatch(r"(\d{1,4}(?:\.\d+)?) ?(pt|mm|cm|in)?", str(section.fields[name]), re.ASCII)
    if not given or not least <= (points := float(given[1]) * _POINTS[given[2] or "pt"]) <= most:
        why = f"must be a length in pt, mm, cm or in, from {least:g}pt to {most:g}pt"
        raise section.error(name, f"{section.fields[name]!r}: {why}")
    return points


def _figure(entry: Section) -> FigureChoice:
    entry.only("name", "x", *(f"{axis}{option}" for option in ("Range", "Label", "Scale") for axis in "xy"))
    x_scale, y_scale = (entry.text(name, one_of=("linear", "log")) for name in ("xScale", "yScale"))
    return FigureChoice(
        entry.text("name", required=True),
        entry.text("x", one_of=(TIME, DEMAND)),
        _range(entry, "xRange", x_scale),
        _range(entry, "yRange", y_scale),
        entry.text("xLabel"),
        entry.text("yLabel"),
        x_scale,
        y_scale,
    )


def _range(entry: Section, name: str, scale: str) -> Range | None:
    if not entry.has(name):
        return None
    given = entry.fields[name]
    is_pair = isinstance(given, list | tuple) and len(given) == 2 and all(type(each) in (int, float) for each in given)
    if not is_pair or not (0 if scale == "log" else -math.inf) < given[0] < given[1] < 1e18:
        raise entry.error(name, "must be [LOWEST, HIGHEST] in the unit of the axis, and above 0 on a log scale")
    return float(given[0]), float(given[1])

"""Line charts and dot plots as standalone SVG. Series differ in color, dashes and marker, so they print in gray."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from html import escape

import numpy as np

from kajitori.lab.output.run_result import Floats

WIDTH, HEIGHT, FONT = 480, 230, 12
"""The width of a figure, the height of a line chart's plotting area, and the font size."""
_COLORS = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#000000", "#56b4e9", "#777777")
"""The palette of Okabe and Ito, which people with color vision deficiencies can tell apart."""
_DASHES = ("none", "6 3", "2 2", "8 2 2 2", "4 4", "none", "1 3")
_MARKERS = (
    "M-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0",
    "M-3.2-3.2h6.4v6.4h-6.4z",
    "M0-4.2l4 7.2h-8z",
    "M0-4.5l4.5 4.5-4.5 4.5-4.5-4.5z",
    "M0 4.2l4-7.2h-8z",
)
_CHARACTER = 6.6
_RIGHT = WIDTH - 18


@dataclass(frozen=True, slots=True)
class Axis:
    title: str
    low: float
    high: float
    ticks: Mapping[float, str]

    def share(self, values: Floats | float) -> Floats:
        shares: Floats = (np.asarray(values, float) - self.low) / (self.high - self.low)
        return shares


def linear_axis(title: str, low: float, high: float, *, tight: bool = False) -> Axis:
    """Ticks at round numbers. Unless it is `tight`, the axis extends to the ticks beyond the data."""
    high = high if high - low > 1e-9 else low + 1
    magnitude = 10 ** math.floor(math.log10((high - low) / 6))
    step = next(factor * magnitude for factor in (1, 2, 5, 10) if factor * magnitude >= (high - low) / 6)
    first, last = math.floor(low / step + 1e-9), math.ceil(high / step - 1e-9)
    if not tight:
        low, high = first * step, last * step
    digits = max(0, -math.floor(math.log10(step) + 1e-9))
    ticks = (number * step for number in range(first, last + 1))
    return Axis(title, low, high, {tick: f"{tick:,.{digits}f}" for tick in ticks if low <= tick <= high + step * 1e-9})


def _color(series: int) -> str:
    return _COLORS[series % len(_COLORS)]


def _stroke(series: int) -> str:
    return (
        f'fill="none" stroke="{_color(series)}" stroke-width="1.7" stroke-dasharray="{_DASHES[series % len(_DASHES)]}"'
    )


def _marker(series: int, x: float, y: float, opacity: float = 1.0) -> str:
    shape = _MARKERS[series % len(_MARKERS)]
    return f'<path transform="translate({x:.1f} {y:.1f})" d="{shape}" fill="{_color(series)}" opacity="{opacity}"/>'


def _text(x: float, y: float, content: str, anchor: str = "middle", extra: str = "") -> str:
    printable = "".join(character if character.isprintable() else " " for character in content)
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}"{extra}>{escape(printable)}</text>'


def _line(x1: float, y1: float, x2: float, y2: float, style: str = 'stroke="#e3e3e3"') -> str:
    return f'<path d="M{x1:.1f} {y1:.1f}L{x2:.1f} {y2:.1f}" {style}/>'


def _points(xs: Floats, ys: Floats) -> str:
    return " ".join(f"{x:.1f},{y:.1f}" for x, y in zip(xs.tolist(), ys.tolist(), strict=True))


def _legend(names: Sequence[str], left: float, *, markers: bool) -> tuple[list[str], float]:
    """The elements, and the top of the plotting area below them."""
    parts, x, y = [], left, 12.0
    for series, name in enumerate(names):
        width = (16 if markers else 30) + _CHARACTER * len(name) + 10
        if x + width > WIDTH and x > left:
            x, y = left, y + 17
        parts.append(_marker(series, x + 5, y) if markers else _line(x, y, x + 24, y, _stroke(series)))
        parts.append(_text(x + (14 if markers else 28), y + 4, name, "start"))
        x += width
    return parts, y + 16


def _svg(title: str, parts: Sequence[str], x_axis: Axis, left: float, top: float, bottom: float) -> str:
    """Puts the horizontal axis behind the other parts."""
    frame = []
    for tick, label in x_axis.ticks.items():
        x = left + float(x_axis.share(tick)) * (_RIGHT - left)
        frame += [
            _line(x, top, x, bottom),
            _line(x, bottom, x, bottom + 4, 'stroke="#000"'),
            _text(x, bottom + 17, label),
        ]
    frame.append(_text((left + _RIGHT) / 2, bottom + 35, x_axis.title))
    border = f'<path d="M{left:.1f} {top}V{bottom}H{_RIGHT}" fill="none" stroke="#000"/>'
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + 44}" width="{WIDTH}" '
        f'height="{bottom + 44}" role="img" font-family="Helvetica, Arial, sans-serif" font-size="{FONT}">'
        f'<title>{escape(title)}</title><rect width="100%" height="100%" fill="#fff"/>'
        f"{''.join(frame)}{''.join(parts)}{border}</svg>"
    )


def line_chart(title: str, x_axis: Axis, y_axis: Axis, xs: Floats, series: Mapping[str, Floats]) -> str:
    """Each series has one row per seed. The line is their mean, and the band their range."""
    left = 30 + _CHARACTER * max(3, *map(len, y_axis.ticks.values()))
    parts, top = _legend(list(series), left, markers=False)
    bottom, x = top + HEIGHT, left + x_axis.share(xs) * (_RIGHT - left)

    def y(values: Floats | float) -> Floats:
        return bottom - y_axis.share(values) * HEIGHT

    for tick, label in y_axis.ticks.items():
        parts += [
            _line(left, float(y(tick)), _RIGHT, float(y(tick))),
            _text(left - 6, float(y(tick)) + 4, label, "end"),
        ]
    parts.append(_text(-(top + bottom) / 2, 14, y_axis.title, extra=' transform="rotate(-90)"'))
    for number, rows in enumerate(series.values()):
        if len(rows) > 1:
            outline = _points(np.append(x, x[::-1]), np.append(y(rows.max(axis=0)), y(rows.min(axis=0))[::-1]))
            parts.append(f'<polygon points="{outline}" fill="{_color(number)}" opacity="0.13"/>')
    for number, rows in enumerate(series.values()):
        parts.append(f'<polyline points="{_points(x, y(rows.mean(axis=0)))}" {_stroke(number)}/>')
    return _svg(title, parts, x_axis, left, top, bottom)


def _shortened(label: str) -> str:
    return label if len(label) <= 24 else f"{label[:23]}…"


def _left_of(labels: Sequence[str]) -> float:
    return 14 + _CHARACTER * max(4, *(len(_shortened(label)) for label in labels))


def seed_plot(title: str, x_axis: Axis, series: Mapping[str, Sequence[float]]) -> str:
    """One row per series, with a marker for each seed and a bar at their mean."""
    left, top, parts = _left_of(list(series)), 10.0, []
    for number, (name, values) in enumerate(series.items()):
        y = top + 32 * number + 16
        xs = left + x_axis.share(np.array(values)) * (_RIGHT - left)
        offsets = np.linspace(-6, 6, len(xs)) * (len(xs) > 1)
        parts.append(_text(left - 8, y + 4, _shortened(name), "end"))
        parts += [_marker(number, x, y + offset, 0.6) for x, offset in zip(xs.tolist(), offsets.tolist(), strict=True)]
        if len(xs):
            parts.append(_line(xs.mean(), y - 12, xs.mean(), y + 12, 'stroke="#000" stroke-width="1.5"'))
    return _svg(title, parts, x_axis, left, top, top + 32 * len(series))


def group_plot(title: str, x_axis: Axis, groups: Mapping[str, Mapping[str, Sequence[float]]]) -> str:
    """One row per group, with a marker at each series' mean and a line over the range of its seeds."""
    names, left = list(next(iter(groups.values()))), _left_of(list(groups))
    (parts, top), height = _legend(names, left, markers=True), max(24, 6 * len(names) + 10)
    for row, (group, series) in enumerate(groups.items()):
        middle = top + height * (row + 0.5)
        parts.append(_line(left, middle - height / 2, _RIGHT, middle - height / 2))
        parts.append(_text(left - 8, middle + 4, _shortened(group), "end"))
        for number, values in enumerate(series.values()):
            if values:
                xs, y = (
                    left + x_axis.share(np.array(values)) * (_RIGHT - left),
                    middle + 6 * number - 3 * len(names) + 3,
                )
                parts.append(_line(xs.min(), y, xs.max(), y, f'stroke="{_color(number)}" stroke-width="1.3"'))
                parts.append(_marker(number, xs.mean(), y))
    return _svg(title, parts, x_axis, left, top, top + height * len(groups))

"""Draws the calls between services, and where each service spends its response time."""

import math
from collections.abc import Mapping, Sequence
from graphlib import TopologicalSorter

import numpy as np

from kajitori.lab.inputs.presentation import Presentation
from kajitori.lab.output.drawing import Drawing, Shape
from kajitori.lab.output.labels import distinct_labels
from kajitori.lab.output.run_result import Floats, RunResult

SERVICES_MAX = 60
CAPTION = (
    "A bar is the mean response time of the requests that a service has served. Each arc leads from a caller down to "
    "the service that it calls; its width follows the number of attempts, and it is red if over 1 % of them failed."
)
_PARTS = {
    "queue_ms": ("in the queue", "#e69f00"),
    "cpu_ms": ("on the CPU", "#0072b2"),
    "wait_ms": ("in waits", "#009e73"),
    "calls_ms": ("in calls", "#cccccc"),
}
_GRAY, _RED = "#666666", "#d55e00"
_ARCS = {"calls (wider: more)": _GRAY, "over 1 % failed": _RED}
_BESIDE_SHARE_MAX = 0.35
"""Names that are wider than this share of the figure stand above their bars, instead of beside them."""
Edges = Mapping[tuple[str, str], Floats]
"""The attempts of each caller and callee, and those of them that failed or are unanswered."""


def find_longest_ms(runs: Sequence[RunResult]) -> float:
    """Return the length of the longest bar."""
    return float(_mean_times_ms(runs).sum(axis=1).max())


def draw_graph(style: Presentation, title: str, runs: Sequence[RunResult], full_ms: float) -> Drawing:
    """One row for each service, below all its callers, with the means over the runs. `full_ms` fills a row."""
    drawing = Drawing(title, style.width, style.font_size)
    size, names, edges = style.font_size, runs[0].services["service"].tolist(), _edges(runs)
    times_ms = _mean_times_ms(runs)
    top = _draw_legend(drawing, has_waits=any(np.nansum(run.services["wait_ms"]) for run in runs), has_arcs=bool(edges))
    shown = _callers_first(names, edges)[:SERVICES_MAX]
    dots_x = 0.2 * style.width if edges else size
    names_x = dots_x + 0.6 * size
    labels = dict(zip(shown, distinct_labels(drawing, shown, style.width - names_x), strict=True))
    widest = max(map(drawing.width_of, labels.values()))
    if widest <= _BESIDE_SHARE_MAX * style.width:
        bars_x, bar_drop, bar_height = names_x + widest + 0.6 * size, 0.0, 1.1 * size
    else:
        bars_x, bar_drop, bar_height = names_x, 1.1 * size, 0.8 * size
    ys = {name: top + row * (bar_drop + bar_height + 0.8 * size) for row, name in enumerate(shown)}
    room = max(size, style.width - bars_x - drawing.width_of(" 10,000 ms "))
    scale = room / max(full_ms, 1e-9)
    _draw_arcs(drawing, {pair: each for pair, each in edges.items() if ys.keys() >= set(pair)}, dots_x, ys)
    for name, y in ys.items():
        drawing.shapes.append(_bar(dots_x - 0.2 * size, y, 0.4 * size, 0.4 * size, "#000000"))
        drawing.write(names_x, y + 0.35 * size, labels[name], "start")
        x, parts_ms = bars_x, times_ms[names.index(name)]
        for part_ms, (_, color) in zip(parts_ms.tolist(), _PARTS.values(), strict=True):
            if part_ms:
                drawing.shapes.append(_bar(x, y + bar_drop, part_ms * scale, bar_height, color))
            x += part_ms * scale
        total = f"{parts_ms.sum():,.{int(parts_ms.sum() < 100)}f} ms" if parts_ms.any() else "none served"
        drawing.write(x + 0.4 * size, y + bar_drop + 0.35 * size, total, "start")
    drawing.height = max(ys.values()) + bar_drop + 1.5 * size
    return drawing


def _mean_times_ms(runs: Sequence[RunResult]) -> Floats:
    """The parts of each service's response time, over the runs in which it has served any request."""
    times_ms = np.array([[run.services[part] for part in _PARTS] for run in runs])
    means_ms: Floats = np.nansum(times_ms, axis=0) / np.isfinite(times_ms).sum(axis=0).clip(1)
    return means_ms.T


def _draw_legend(drawing: Drawing, *, has_waits: bool, has_arcs: bool) -> float:
    """The colors of the bars, and below them those of the arcs. Returns the place of the first service."""
    size, y = drawing.font_size, -0.4 * drawing.font_size
    bars = {label: color for part, (label, color) in _PARTS.items() if has_waits or part != "wait_ms"}
    for entries in (bars, _ARCS) if has_arcs else (bars,):
        x = math.inf
        for label, color in entries.items():
            if x + 1.3 * size + drawing.width_of(label) > drawing.width:
                x, y = 0.5 * size, y + 1.4 * size
            drawing.shapes.append(_bar(x, y, size, size if entries is bars else 1.2, color))
            drawing.write(x + 1.3 * size, y + 0.35 * size, label, "start")
            x += 1.6 * size + drawing.width_of(label)
    return y + 2.2 * size


def _edges(runs: Sequence[RunResult]) -> Edges:
    edges: dict[tuple[str, str], Floats] = {}
    for calls in (run.calls for run in runs if run.calls):
        attempts = calls["calls"] + calls["retries"]
        percents = np.nan_to_num(calls["failed_percent"] + calls["unanswered_percent"])
        failed = calls["retries"] + calls["calls"] * percents / 100
        for caller, callee, *counts in zip(calls["caller"], calls["service"], attempts, failed, strict=True):
            if caller:
                edges[caller, callee] = edges.get((caller, callee), 0) + np.array(counts)
    return edges


def _callers_first(names: Sequence[str], edges: Edges) -> list[str]:
    """A service follows its last caller as closely as possible, which keeps the arcs short."""
    sorter = TopologicalSorter(dict.fromkeys(names, ()))
    for caller, callee in edges:
        sorter.add(callee, caller)
    sorter.prepare()
    ready, order = list[str](), []
    while sorter.is_active():
        ready += reversed(sorter.get_ready())
        order.append(ready.pop())
        sorter.done(order[-1])
    return order


def _draw_arcs(drawing: Drawing, edges: Edges, x: float, ys: Mapping[str, float]) -> None:
    angles = np.linspace(0, np.pi, 33)
    most = max((attempts for attempts, _ in edges.values()), default=0) or 1
    longest = max((ys[callee] - ys[caller] for caller, callee in edges), default=1)
    for (caller, callee), (attempts, failed) in edges.items():
        height, color = ys[callee] - ys[caller], _RED if failed > attempts / 100 else _GRAY
        bulge = min(height, (x - 9) * (height / longest) ** 0.7)
        arc = np.column_stack((x - 6 - bulge * np.sin(angles), ys[caller] + height * (1 - np.cos(angles)) / 2))
        drawing.shapes.append(Shape(np.vstack(([x, ys[caller]], arc)), color, 0.4 + 1.2 * attempts / most))
        drawing.shapes.append(Shape(arc[-1] + np.array([[-0.5, -2.2], [4, 0], [-0.5, 2.2]]), fill=color))


def _bar(left: float, middle: float, width: float, height: float, color: str) -> Shape:
    corners = np.array([[0, -0.5], [1, -0.5], [1, 0.5], [0, 0.5]])
    return Shape(corners * (width, height) + (left, middle), fill=color)

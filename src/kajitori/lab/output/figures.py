"""The figures of a report, each with its caption."""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from kajitori.lab.output.charts import Axis, group_plot, line_chart, linear_axis, seed_plot
from kajitori.lab.output.metrics import SAMPLES
from kajitori.lab.output.tables import ByPolicy, is_saturated, resource_label, values_of

GROUPS_MAX = 16
_UNITS = ((4 * 86400, 86400, "days"), (4 * 3600, 3600, "hours"), (240, 60, "minutes"), (0, 1, "seconds"))
_WAITS = {0.01: "10 ms", 0.1: "0.1 s", 1: "1 s", 10: "10 s", 60: "1 min", 600: "10 min", 3600: "1 h", 21600: "6 h"}
_WAITS |= {86400: "1 d", 604800: "7 d", 8640000: "100 d", 864000000: "10,000 d"}


class Figure(NamedTuple):
    name: str
    """The name of its file."""
    title: str
    caption: str
    svg: str


def figures(runs: ByPolicy) -> Iterator[Figure]:
    resource, label = resource_label(runs)
    yield _waiting(runs)
    for name, title in {resource: label, "cpu": "CPU", "memory": "Memory"}.items():
        if name == resource or any(any(values_of(each, f"{name}_utilization_percent")) for each in runs.values()):
            caption = "The requests of running pods, as a share of the capacity of all nodes."
            yield _over_time(runs, f"utilization-{name}", f"{name}_percent", f"{title} utilization", "%", caption)
    caption = f"The free {label} capacity that a pod drawn from the workload cannot use, as a share of all capacity."
    yield _over_time(runs, "fragmentation", "fragmentation_percent", f"{label} fragmentation", "%", caption)
    yield _over_time(runs, "nodes", "nodes_used", "Nodes in use", "", "Nodes that run at least one pod.")
    if any(run.timeline["pending"].any() for each in runs.values() for run in each):
        yield _over_time(runs, "pending", "pending", "Pending pods", "", "The length of the scheduling queue.")
    if any(run.service for each in runs.values() for run in each):
        yield _fairness(runs)
    if is_saturated(runs):
        yield _by_seed(
            runs,
            "allocated",
            f"{resource}_allocated_percent",
            f"{label} allocated after the last arrival",
            f"{label} allocated (% of capacity)",
            "The axis covers only the range of the results.",
        )
    none = "" if any(any(values_of(each, "preemptions")) for each in runs.values()) else "No pod was preempted."
    yield _by_seed(runs, "preemptions", "preemptions", "Preemptions", "Preempted pods", none, from_zero=True)


def _by_seed(
    runs: ByPolicy, name: str, metric: str, title: str, axis_title: str, note: str, *, from_zero: bool = False
) -> Figure:
    series = {policy: values_of(each, metric) for policy, each in runs.items()}
    values = [value for each in series.values() for value in each] or [0]
    low, high = (0, max(5, *values)) if from_zero else (max(0, min(values) - 0.05), max(values))
    svg = seed_plot(title, linear_axis(axis_title, low, high), series)
    return Figure(name, title, f"Each marker is one seed; the bar is their mean. {note}".strip(), svg)


def _over_time(runs: ByPolicy, name: str, column: str, title: str, unit: str, caption: str) -> Figure:
    """A run that ends earlier than others keeps its last state."""
    end_s = max(run.timeline["time_s"][-1] for each in runs.values() for run in each)
    times_s = np.linspace(0, end_s, SAMPLES)
    series = {
        policy: np.nan_to_num([np.interp(times_s, run.timeline["time_s"], run.timeline[column]) for run in each])
        for policy, each in runs.items()
    }
    unit_s, unit_name = next((size, word) for least, size, word in _UNITS if end_s >= least)
    x_axis = linear_axis(f"Time ({unit_name})", 0, end_s / unit_s, tight=True)
    highest = max(0 if unit else 5, *(float(rows.max()) for rows in series.values()))
    y_axis = linear_axis(f"{title} ({unit})" if unit else title, 0, highest)
    return Figure(name, f"{title} over time", caption, line_chart(title, x_axis, y_axis, times_s / unit_s, series))


def _waiting(runs: ByPolicy) -> Figure:
    waits_s = np.concatenate([run.waits_s for each in runs.values() for run in each])
    waited_s = waits_s[np.isfinite(waits_s) & (waits_s > 0)]
    shortest_s, longest_s = (np.percentile(waited_s, 2), waited_s.max()) if len(waited_s) else (1, 60)
    low = math.log10(max((mark for mark in _WAITS if mark < shortest_s), default=0.01))
    high = max(low + 1, math.log10(longest_s) + 0.1)
    ticks = {math.log10(mark): text for mark, text in _WAITS.items() if low <= math.log10(mark) <= high}
    xs = np.linspace(low, high, SAMPLES)
    series = {
        policy: np.array(
            [100 * np.searchsorted(run.waits_s, 10**xs, "right") / max(1, len(run.waits_s)) for run in each]
        )
        for policy, each in runs.items()
    }
    lowest = min(95, *(float(rows.min()) for rows in series.values()))
    x_axis, y_axis = Axis("Waiting time (log scale)", low, high, ticks), linear_axis("Pods scheduled (%)", lowest, 100)
    caption = "The share of pods that got a node within this time. A curve ends below 100 % if some never got one."
    if not len(waited_s):
        caption += " Here every pod was scheduled at once or never."
    return Figure(
        "waiting", "Waiting time distribution", caption, line_chart("Waiting time", x_axis, y_axis, xs, series)
    )


def _fairness(runs: ByPolicy) -> Figure:
    every = [run.service for each in runs.values() for run in each]
    names = list(dict.fromkeys(name for service in sorted(every, key=len, reverse=True) for name in service))
    caption = "The share of a pod's life that it ran instead of waiting, by tenant, or by pod size for a single tenant."
    caption += " A pod that never ran counts as 0."
    if len(names) > GROUPS_MAX:
        names.sort(key=lambda name: float(np.mean([service[name] for service in every if name in service])))
        caption += f" These are the {GROUPS_MAX // 2} worst and best served of {len(names)}."
        names = names[: GROUPS_MAX // 2] + names[-GROUPS_MAX // 2 :]
    groups = {
        name: {
            policy: [100 * run.service[name] for run in each if name in run.service] for policy, each in runs.items()
        }
        for name in names
    }
    lowest = min(95, *(value for series in groups.values() for values in series.values() for value in values))
    svg = group_plot("Fairness", linear_axis("Time spent running (%)", lowest, 100), groups)
    return Figure("fairness", "Fairness", f"{caption} Markers are means; lines span the seeds.", svg)

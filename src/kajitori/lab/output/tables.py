"""The tables of an experiment: CSV files, and the comparison of policies on the terminal and in the report."""

import csv
import io
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from kajitori.kit.tables import aligned
from kajitori.kit.terminal import printable
from kajitori.lab.output.run_result import RunResult

ByPolicy = Mapping[str, Sequence[RunResult]]
"""The finished runs of each policy that has any."""
Table = Sequence[Sequence[str]]
"""A header and rows."""

LINE_MAX = 160
_LABELS = {"cpu": "CPU", "gpu": "GPU", "memory": "memory"}
_TITLES = {
    **{
        f"{name}_{kind}_percent": f"{label} {kind} (%)"
        for name, label in _LABELS.items()
        for kind in ("allocated", "utilization")
    },
    **{f"wait_{kind}_s": f"{kind} pod wait (s)" for kind in ("mean", "p50", "p95", "p99", "max")},
    **{f"completion_{kind}_s": f"{kind} completion (s)" for kind in ("mean", "p50", "p95", "p99")},
    "job_wait_mean_s": "mean job wait (s)",
    "bounded_slowdown_mean": "bounded slowdown",
    "jobs_unfinished": "unfinished jobs",
    "nodes_used": "nodes in use",
    "unscheduled": "unscheduled pods",
    "preemptions": "preempted pods",
    "evictions": "evicted pods",
    "fairness": "fairness (Jain)",
    **{f"latency_{kind}_ms": f"{kind} latency (ms)" for kind in ("mean", "p50", "p95", "p99")},
    "cpu_requested_hours": "requested CPU hours",
    "cpu_used_hours": "used CPU hours",
    "memory_requested_gib_hours": "requested GiB hours",
    "memory_used_gib_hours": "used GiB hours",
    "cpu_limit_percent": "CPU (% of limit)",
    "queue_ms": "queue (ms)",
    "energy_kwh": "energy (kWh)",
}
_USUAL = (
    *("fragmentation_percent", "nodes_used", "wait_mean_s", "wait_p95_s", "wait_p99_s", "makespan_s"),
    *("unscheduled", "preemptions", "evictions", "fairness"),
)
_OF_SERVICES = (
    *("late_percent", "failed_percent", "unanswered_percent", "latency_p50_ms", "latency_p99_ms"),
    *("pod_hours", "cpu_requested_hours", "memory_exceeded_percent", "scalings", "retries"),
)
_SMALL_SHARES = ("late_percent", "failed_percent", "unanswered_percent", "violations_percent")
_LATEX = str.maketrans(
    {
        **{character: f"\\{character}" for character in "%_&#${}"},
        **{"±": r"$\pm$", "\\": r"\textbackslash{}", "~": r"\textasciitilde{}", "^": r"\textasciicircum{}"},
        **{"[": "{[}", "*": "$^*$", "<": "$<$", ">": "$>$", "|": "$|$"},
    }
)


def csv_bytes(header: Iterable[str], rows: Iterable[Iterable[Any]]) -> bytes:
    return _written(header, (map(_cell, row) for row in rows))


def _written(header: Iterable[str], cells: Iterable[Iterable[Any]]) -> bytes:
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(map(_cell, header))
    writer.writerows(cells)
    return text.getvalue().encode()


def _cell(value: Any) -> Any:
    """A spreadsheet would run a text that begins like a formula."""
    if isinstance(value, float):
        return "" if math.isnan(value) else f"{value:z.4f}".rstrip("0").rstrip(".")
    return f"'{value}" if isinstance(value, str) and value.startswith(("=", "+", "-", "@", "\t", "\r")) else value


def columns_csv(columns: Mapping[str, Any]) -> bytes:
    return _written(columns, zip(*map(_cells, columns.values()), strict=True))


def _cells(column: Any) -> Iterable[Any]:
    """Most columns repeat few values, so each is formatted once."""
    values = column.tolist()
    if column.dtype.kind in "iub":
        return values  # type: ignore[no-any-return]
    if column.dtype.kind != "f":
        return map(_cell, values)
    distinct, places = np.unique(column, return_inverse=True)
    return map([_cell(each) for each in distinct.tolist()].__getitem__, places.tolist())


def rows_csv(rows: Sequence[Mapping[str, Any]]) -> bytes:
    """A row may lack columns."""
    header = list(dict.fromkeys(name for row in rows for name in row))
    return csv_bytes(header, ([row.get(name, "") for name in header] for row in rows))


def merged(parts: Iterable[ByPolicy]) -> ByPolicy:
    found: dict[str, list[RunResult]] = {}
    for runs in parts:
        for policy, each in runs.items():
            found.setdefault(policy, []).extend(each)
    return found


def resource_label(runs: ByPolicy) -> tuple[str, str]:
    """The main resource, and its name in text."""
    resource = "gpu" if any(run.resource == "gpu" for each in runs.values() for run in each) else "cpu"
    return resource, _LABELS[resource]


def is_saturated(runs: ByPolicy) -> bool:
    """Whether any pod never got a node. Only then does the allocation after the last arrival compare policies."""
    return any(run.metrics["unscheduled"] for each in runs.values() for run in each)


def is_filling(runs: ByPolicy) -> bool:
    """Whether no pod finished, as in a study of placement."""
    return not any(run.metrics["succeeded"] for each in runs.values() for run in each)


def has_changing_nodes(runs: Iterable[RunResult]) -> bool:
    return any(np.ptp(run.timeline["nodes"]) for run in runs)


def values_of(runs: Sequence[RunResult], metric: str) -> list[float]:
    return list(filter(math.isfinite, (run.metrics.get(metric, math.nan) for run in runs)))


def metric_names(runs: ByPolicy) -> list[str]:
    return list(dict.fromkeys(name for each in runs.values() for run in each for name in run.metrics))


def title_of(metric: str) -> str:
    """With its unit, which a name may end in."""
    for suffix, unit in (("_s", "s"), ("_percent", "%")):
        if metric not in _TITLES and metric.endswith(suffix):
            return f"{metric.removesuffix(suffix).replace('_', ' ')} ({unit})"
    return _TITLES.get(metric, metric.replace("_", " "))


def capitalized(title: str) -> str:
    return title[:1].upper() + title[1:]


def shown_metrics(runs: ByPolicy, chosen: Sequence[str]) -> list[str]:
    """The chosen metrics that exist. If none is chosen, the usual ones, without those that are 0 in all runs."""
    if chosen:
        return [metric for metric in chosen if metric in metric_names(runs)]
    every = [run for each in runs.values() for run in each]
    has_services = any(run.services for run in every)
    usual = [*(_OF_SERVICES if has_services else ()), *(["node_hours"] if has_changing_nodes(every) else [])]
    usual += ["cost", "energy_kwh"]
    if not has_services or not is_filling(runs):
        usual += _job_metrics(runs, every)
    usual = [metric for metric in usual if any(values_of(every, metric))]
    return list(dict.fromkeys([*usual, *(name for run in every for name in run.own_metrics)]))


def _job_metrics(runs: ByPolicy, every: Sequence[RunResult]) -> list[str]:
    resource = resource_label(runs)[0]
    usual = [*([f"{resource}_allocated_percent"] if is_saturated(runs) else []), f"{resource}_utilization_percent"]
    usual += _USUAL
    if not is_filling(runs):
        has_several_pods = any(run.metrics["pods"] > run.metrics["jobs"] for run in every)
        usual += ["job_wait_mean_s"] if has_several_pods else []
        usual += ["completion_mean_s", "bounded_slowdown_mean", "jobs_unfinished", "lost_work_percent"]
    return [*usual, "deadlines", "deadlines_met"]


def digits_for(metric: str, largest: float) -> int:
    if metric.endswith("_percent"):
        return 3 if metric in _SMALL_SHARES else 2
    return 3 if metric == "fairness" or 0 < largest < 1 else 2 if largest < 10 else int(largest < 100)


def comparison(points: Sequence[tuple[Mapping[str, str], ByPolicy]], chosen: Sequence[str]) -> list[list[str]]:
    """A header and one row per policy: the mean over seeds, with the standard deviation if there are several.

    Each point of a sweep has its own rows, which begin with the values of its parameters.
    """
    rows = [(labels, policy, each) for labels, runs in points for policy, each in runs.items()]
    columns = [[name, *(labels[name] for labels, _, _ in rows)] for name in points[0][0]]
    columns.append(["policy", *(policy for _, policy, _ in rows)])
    columns.append(["finished seeds", *(str(len(each)) for _, _, each in rows)])
    for metric in shown_metrics(merged(runs for _, runs in points), chosen):
        columns.append(metric_column(metric, [values_of(each, metric) for _, _, each in rows]))
    return [list(row) for row in zip(*columns, strict=True)]


def metric_column(metric: str, samples: Sequence[Sequence[float]]) -> list[str]:
    """The title of a metric, and a cell for each row, from its values over the seeds."""
    digits = digits_for(metric, max((abs(value) for each in samples for value in each), default=0))
    return [title_of(metric), *(_mean(each, digits) for each in samples)]


def _mean(values: Sequence[float], digits: int) -> str:
    if not values:
        return "-"
    spread = f" ± {np.std(values, ddof=1):.{digits}f}" if len(values) > 1 else ""
    return f"{np.mean(values):.{digits}f}{spread}"


def as_text(table: Table, keys: int = 1, *, split_titles: bool = True) -> str:
    """Aligned columns. A wide table continues below, where its first `keys` columns are repeated."""
    titles = [title.partition(" ") for title in table[0]]
    header = [[first for first, _, _ in titles], [rest for _, _, rest in titles]] if split_titles else [table[0]]
    columns = list(zip(*header, *table[1:], strict=True))
    blocks = [columns[:keys]]
    for column in columns[keys:]:
        if len(blocks[-1]) > keys and sum(2 + max(map(len, each)) for each in (*blocks[-1], column)) > LINE_MAX:
            blocks.append(columns[:keys])
        blocks[-1].append(column)
    return "\n\n".join("\n".join(map(printable, aligned(zip(*each, strict=True), numeric=True))) for each in blocks)


def as_latex(table: Table) -> str:
    """A `tabular` for the package booktabs."""
    header, *rows = (" & ".join(cell.strip().translate(_LATEX) for cell in row) + r" \\" for row in table)
    begin = rf"\begin{{tabular}}{{l{'r' * (len(table[0]) - 1)}}}"
    return "\n".join([begin, r"\toprule", header, r"\midrule", *rows, r"\bottomrule", r"\end{tabular}"])

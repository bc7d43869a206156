"""The tables of an experiment: CSV files, and the comparison of policies on the terminal and in the report."""

import csv
import io
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from kajitori.kit.tables import aligned
from kajitori.lab.output.run_result import RunResult

ByPolicy = Mapping[str, Sequence[RunResult]]
"""The finished runs of each policy that has any."""

_LABELS = {"cpu": "CPU", "gpu": "GPU"}


def csv_bytes(header: Iterable[str], rows: Iterable[Iterable[Any]]) -> bytes:
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(header)
    writer.writerows(map(_cell, row) for row in rows)
    return text.getvalue().encode()


def _cell(value: Any) -> Any:
    """A spreadsheet would run a text that begins like a formula."""
    if isinstance(value, float):
        return "" if math.isnan(value) else f"{value:.4f}".rstrip("0").rstrip(".")
    return f"'{value}" if isinstance(value, str) and value.startswith(("=", "+", "-", "@", "\t", "\r")) else value


def columns_csv(columns: Mapping[str, Any]) -> bytes:
    return csv_bytes(columns, zip(*(column.tolist() for column in columns.values()), strict=True))


def resource_label(runs: ByPolicy) -> tuple[str, str]:
    """The main resource, and its name in text."""
    resource = "gpu" if any(run.resource == "gpu" for each in runs.values() for run in each) else "cpu"
    return resource, _LABELS[resource]


def is_saturated(runs: ByPolicy) -> bool:
    """Whether any pod never got a node. Only then does the allocation after the last arrival compare policies."""
    return any(run.metrics["unscheduled"] for each in runs.values() for run in each)


def values_of(runs: Sequence[RunResult], metric: str) -> list[float]:
    return [run.metrics[metric] for run in runs if not math.isnan(run.metrics[metric])]


def comparison(runs: ByPolicy) -> list[list[str]]:
    """A header and one row per policy: the mean over seeds, with the standard deviation if there are several.

    Metrics that are 0 in all runs are left out.
    """
    resource, label = resource_label(runs)
    metrics = {
        f"{resource}_allocated_percent": f"{label} allocated (%)",
        f"{resource}_utilization_percent": f"{label} utilization (%)",
        "fragmentation_percent": "fragmentation (%)",
        "nodes_used": "nodes in use",
        "wait_mean_s": "mean wait (s)",
        "wait_p95_s": "p95 wait (s)",
        "unscheduled": "unscheduled pods",
        "preemptions": "preempted pods",
        "evictions": "evicted pods",
        "fairness": "fairness (Jain)",
    }
    if not is_saturated(runs):
        del metrics[f"{resource}_allocated_percent"]
    columns = [["policy", *runs], ["finished seeds", *(str(len(each)) for each in runs.values())]]
    for metric, title in metrics.items():
        samples = [values_of(each, metric) for each in runs.values()]
        if largest := max((abs(value) for each in samples for value in each), default=0):
            digits = 3 if metric == "fairness" else 2 if metric.endswith("_percent") else int(largest < 100)
            columns.append([title, *(_mean(each, digits) for each in samples)])
    return [list(row) for row in zip(*columns, strict=True)]


def _mean(values: Sequence[float], digits: int) -> str:
    if not values:
        return "-"
    spread = f" ± {np.std(values, ddof=1):.{digits}f}" if len(values) > 1 else ""
    return f"{np.mean(values):.{digits}f}{spread}"


def as_text(table: Sequence[Sequence[str]]) -> str:
    """Aligned columns; each title takes two lines."""
    titles = [title.partition(" ") for title in table[0]]
    rows = [[first for first, _, _ in titles], [rest for _, _, rest in titles], *table[1:]]
    return "\n".join(aligned(rows, numeric=True))


def as_latex(table: Sequence[Sequence[str]]) -> str:
    """A `tabular` for the package booktabs."""
    escapes = str.maketrans({"%": r"\%", "_": r"\_", "±": r"$\pm$"})
    header, *rows = (" & ".join(cell.translate(escapes) for cell in row) + r" \\" for row in table)
    begin = rf"\begin{{tabular}}{{l{'r' * (len(table[0]) - 1)}}}"
    return "\n".join([begin, r"\toprule", header, r"\midrule", *rows, r"\bottomrule", r"\end{tabular}"])

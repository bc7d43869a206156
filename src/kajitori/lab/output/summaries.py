"""The tables that sum up an experiment or a sweep, for the terminal and the report."""

import math
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from kajitori.lab.inputs.experiment import REAL, Experiment
from kajitori.lab.inputs.sweeps import described, label
from kajitori.lab.output.differences import difference_table
from kajitori.lab.output.model_error import HEADER, error_rows, ranking_text
from kajitori.lab.output.run_result import Columns, RunResult
from kajitori.lab.output.tables import ByPolicy, Table, as_text, comparison, merged, metric_column, shown_metrics

Points = Sequence[tuple[Experiment, ByPolicy]]
"""The finished runs of each point of a sweep that has any, or of a single experiment."""
_Record = dict[str, Any]
"""One service or operation in one run: its values by column."""
_OF_OPERATIONS = (
    "requests",
    "late_percent",
    "failed_percent",
    "unanswered_percent",
    "latency_p50_ms",
    "latency_p99_ms",
)
_OF_SERVICES = ("requests", "cpu_limit_percent", "queue_ms", "failed_calls_percent")


class _Row(NamedTuple):
    keys: list[str]
    samples: dict[str, list[float]]
    """The values of each metric over the seeds."""


class Summary(NamedTuple):
    table: Table
    keys: int
    """The number of columns that name a row."""
    caption: str


def summaries(points: Points) -> list[Summary]:
    """The comparison of the policies. Where they apply, their differences, operations, services and model error."""
    errors = [summary for point in points for summary in _model_error(*point)]
    return [*_comparisons(points), *_operations(points), *_services(points), *errors]


def _operations(points: Points) -> list[Summary]:
    """One row for each policy and each operation that clients send."""
    rows = []
    for keys, runs in _by_policy(points):
        for records in _records_over_seeds([run.operations for run in runs if run.operations]):
            if any(record["client_requests"] or record["client_violations_percent"] > 0 for record in records):
                first = records[0]
                samples = {metric: _sample(records, f"client_{metric}") for metric in _OF_OPERATIONS}
                rows.append(_Row([*keys, f"{first['service']}/{first['operation']}"], samples))
    shown = [metric for metric in _OF_OPERATIONS if any(any(row.samples[metric]) for row in rows)]
    return _tabulate(points, "operation", rows, shown, "The requests from outside the cluster, by operation.")


def _services(points: Points) -> list[Summary]:
    """One row for each policy and service, if there are several services with single requests."""
    rows = []
    for keys, runs in _by_policy(points):
        tables = [run.services for run in runs if _has_several_measured_services(run)]
        for records in _records_over_seeds(tables):
            name = records[0]["service"]
            samples = {metric: _sample(records, metric) for metric in _OF_SERVICES}
            rows.append(_Row([*keys, name], samples))
    caption = "By service. Requests include retries. A call, also an optional one, has failed if its last attempt has."
    return _tabulate(points, "service", rows, _OF_SERVICES, caption)


def _has_several_measured_services(run: RunResult) -> bool:
    """Whether a run has several services with single requests. The formulas leave its table of calls empty."""
    return bool(run.calls) and len(run.services["service"]) > 1


def _by_policy(points: Points) -> Iterator[tuple[list[str], Sequence[RunResult]]]:
    """Yield the runs of each point and policy, after the cells that name them."""
    for point, by_policy in points:
        for policy, runs in by_policy.items():
            yield [*map(label, point.parameters.values()), policy], runs


def _records_over_seeds(tables: Sequence[Columns]) -> Iterator[Sequence[_Record]]:
    """Yield, for each service or operation, its record in each seed's table. All tables have the same order."""
    return zip(*map(_records, tables), strict=True)


def _records(table: Columns) -> list[_Record]:
    """The rows of a table of columns."""
    return [dict(zip(table, values, strict=True)) for values in zip(*table.values(), strict=True)]


def _sample(records: Sequence[_Record], column: str) -> list[float]:
    """The values of a column, without those of the seeds to which it does not apply."""
    return [record[column] for record in records if math.isfinite(record[column])]


def _tabulate(
    points: Points, subject: str, rows: Sequence[_Row], metrics: Sequence[str], caption: str
) -> list[Summary]:
    if not rows:
        return []
    header = [*points[0][0].parameters, "policy", subject]
    columns = [metric_column(metric, [row.samples[metric] for row in rows]) for metric in metrics]
    table = [[*keys, *cells] for keys, *cells in zip([header, *(row.keys for row in rows)], *columns, strict=True)]
    return [Summary(table, len(header), caption)]


def _model_error(experiment: Experiment, runs: ByPolicy) -> list[Summary]:
    if experiment.mode != REAL or not (rows := error_rows(runs)):
        return []
    at = f" with {described(experiment.parameters)}" if experiment.parameters else ""
    return [Summary([HEADER, *rows], 2, f"The model against real containers{at}.{ranking_text(runs)}")]


def _comparisons(points: Points) -> list[Summary]:
    first = points[0][0]
    chosen, keys = first.presentation.metrics, len(first.parameters) + 1
    labels = [{name: label(value) for name, value in point.parameters.items()} for point, _ in points]
    table = comparison([(each, runs) for each, (_, runs) in zip(labels, points, strict=True)], chosen)
    caption = "Mean ± sample standard deviation over seeds. For each seed, all policies get the same nodes, pods and "
    caption += "failures." if chosen else "failures. Metrics that are 0 in all runs are omitted."
    metrics = shown_metrics(merged(runs for _, runs in points), chosen)
    cells: list[tuple[list[str], dict[str, str]]] = []
    for each, (point, runs) in zip(labels, points, strict=True):
        header, *rows = difference_table(runs, point.baseline, metrics) or [[]]
        cells += [([*each.values(), row[0]], dict(zip(header[1:], row[1:], strict=True))) for row in rows]
    if not cells:
        return [Summary(table, keys, caption)]
    policies = list(dict.fromkeys(policy for _, row in cells for policy in row))
    differences = [[*first.parameters, "metric", *policies]]
    differences += [[*names, *(row.get(policy, "-") for policy in policies)] for names, row in cells]
    baselines = " or ".join(dict.fromkeys(point.baseline for point, _ in points))
    note = f"Difference from {baselines} over paired seeds, with its 95 % confidence interval; * if that excludes 0."
    return [Summary(table, keys, caption), Summary(differences, keys, note)]


def summary_text(points: Points) -> str:
    first, *others = summaries(points)
    texts = [f"{each.caption}\n{as_text(each.table, each.keys, split_titles=False)}" for each in others]
    return "\n\n".join([as_text(first.table, first.keys), *texts])

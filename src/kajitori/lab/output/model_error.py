"""Compares the model with real containers, in the real mode."""

import numpy as np

from kajitori.lab.inputs.policies import REAL_SUFFIX
from kajitori.lab.output.tables import ByPolicy, digits_for, title_of, values_of

_METRICS = ("pod_hours", "cpu_used_hours", "late_percent", "failed_percent", "latency_p50_ms", "latency_p99_ms")
HEADER = ("policy", "metric", "model", "real", "error of the model")


def _pairs(runs: ByPolicy) -> list[str]:
    """The policies that have runs of both kinds."""
    return [name for name in runs if name + REAL_SUFFIX in runs]


def _mean(runs: ByPolicy, policy: str, metric: str) -> float:
    return float(np.mean(values_of(runs[policy], metric) or [0]))


def error_rows(runs: ByPolicy) -> list[list[str]]:
    """The error of a percentage is in points; any other is relative to the real value."""
    rows = []
    for metric in _METRICS:
        for policy in _pairs(runs):
            model, real = _mean(runs, policy, metric), _mean(runs, policy + REAL_SUFFIX, metric)
            if metric.endswith("_percent"):
                error = f"{model - real:+.2f} points"
            else:
                error = f"{100 * (model - real) / real:+.1f} %" if real else "-"
            digits = digits_for(metric, max(model, real))
            rows.append([policy, title_of(metric), f"{model:.{digits}f}", f"{real:.{digits}f}", error])
    return rows


def ranking_text(runs: ByPolicy) -> str:
    """The order of the policies by late requests, for both kinds of run."""
    model, real = (
        ", ".join(sorted(_pairs(runs), key=lambda policy: _mean(runs, policy + suffix, "late_percent")))
        for suffix in ("", REAL_SUFFIX)
    )
    if len(_pairs(runs)) < 2:
        return ""
    if model == real:
        return f" From the fewest late requests to the most, both rank the policies alike: {real}."
    return f" From the fewest late requests to the most, the model ranks {model}, but real containers {real}."

"""Adds the user's own metrics to a run."""

import re
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from dataclasses import fields, replace
from typing import Any, SupportsFloat

from kajitori.lab.errors import failing_as
from kajitori.lab.output.run_result import RunResult

METRICS_MAX = 100
_NAME = re.compile(r"[A-Za-z]\w{0,62}", re.ASCII)


def add_own_metrics(run: RunResult, functions: Sequence[Callable[[RunResult], Any]]) -> None:
    """A function returns a number, which gets its name, or a mapping of names to numbers. Raises RunFailed."""
    for function in functions:
        with failing_as("metric", own_name := getattr(function, "__name__", type(function).__name__)):
            found = function(_copied(run))
            for name, value in found.items() if isinstance(found, Mapping) else [(own_name, found)]:
                if not isinstance(name, str) or not _NAME.fullmatch(name):
                    raise ValueError(f"{name!r} is no name for a column: use at most 63 letters, digits and _")
                if name in ("policy", "seed", *run.metrics):
                    raise ValueError(f"summary.csv has a column {name} already: choose another name")
                if not isinstance(value, SupportsFloat) or getattr(value, "shape", None):
                    raise TypeError(f"{name} is a {type(value).__name__}: return a number, or NaN if there is none")
                if len(run.own_metrics) >= METRICS_MAX:
                    raise ValueError(f"a run has at most {METRICS_MAX} metrics of your own: return fewer")
                run.metrics[name] = float(value)
                run.own_metrics.append(name)


def _copied(run: RunResult) -> RunResult:
    """A function that sorts a column in place must not reorder it in the result files."""

    def copied(value: Any) -> Any:
        return {name: copy(each) for name, each in value.items()} if isinstance(value, dict) else copy(value)

    return replace(run, **{field.name: copied(getattr(run, field.name)) for field in fields(run)})

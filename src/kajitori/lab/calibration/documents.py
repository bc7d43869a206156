"""Writes costs into the entry of a service. Pure."""

from typing import Any

from kajitori.api.meta import Object
from kajitori.configuration.section import long_duration_s
from kajitori.lab.inputs.services import DEFAULT_COST

_NOT_TIMES = ("weights", "sigma")
"""The fields of a distribution that have no unit."""


def with_costs(entry: Object, factor: float, wakeup_s: float) -> Object:
    """Return the entry with this `cpuPerWakeup`, and with each `cpuPerRequest` multiplied by the factor.

    So the distributions keep their shapes, and the operations their ratios.
    """
    changed = dict(entry)
    operations = entry.get("operations") or {}
    is_default_used = not operations or not all(map(_has_cost, operations.values()))
    if _has_cost(entry) or is_default_used:
        changed["cpuPerRequest"] = _scale_times(entry.get("cpuPerRequest") or DEFAULT_COST, factor)
    if wakeup_s:
        changed["cpuPerWakeup"] = format_time(wakeup_s)
    else:
        changed.pop("cpuPerWakeup", None)
    if operations:
        changed["operations"] = {name: _scale_operation(fields, factor) for name, fields in operations.items()}
    return changed


def format_time(time_s: float) -> str:
    """Return a duration such as `1250us` or `12.5us`, with at least three significant digits."""
    time_us = time_s * 1e6
    return f"{time_us:.0f}us" if time_us >= 100 else f"{round(time_us, 1 if time_us >= 10 else 2):g}us"


def _has_cost(fields: Object | None) -> bool:
    """Return whether a service or an operation states its `cpuPerRequest`."""
    return bool(fields and fields.get("cpuPerRequest"))


def _scale_operation(fields: Object | None, factor: float) -> Object | None:
    """Return an operation with its own `cpuPerRequest`, if it has one, multiplied by the factor."""
    if fields is None or not _has_cost(fields):
        return fields
    return fields | {"cpuPerRequest": _scale_times(fields["cpuPerRequest"], factor)}


def _scale_times(given: Any, factor: float) -> Any:
    """Return a valid constant or distribution with all its times multiplied by the factor."""
    if isinstance(given, dict):
        return {name: each if name in _NOT_TIMES else _scale_times(each, factor) for name, each in given.items()}
    if isinstance(given, list):
        return [_scale_times(each, factor) for each in given]
    time_s = long_duration_s(str(given))
    return given if time_s is None else format_time(time_s * factor)

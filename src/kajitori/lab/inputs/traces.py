"""Trace readers: Alibaba's GPU trace, Philly, and any CSV file by a mapping of its columns."""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import numpy as np

from kajitori.api.objects.gpus import WHOLE
from kajitori.api.values.quantity import milli
from kajitori.configuration.section import Section
from kajitori.lab.inputs import values
from kajitori.lab.inputs.table import Table, read_table
from kajitori.lab.inputs.values import PRIORITY_MAX, TIME_MAX_S, Values

Columns = dict[str, Values]
"""Arrays by field. Times are in seconds, CPU and GPUs in thousandths, memory in bytes."""

FIELDS = ("format", "columns", "units", "decimal")
POD_COLUMNS = ("name", "arrival", "duration", "end", "cpu", "memory", "gpus", "gpuModel", "priority", "tenant", "gang")
NODE_COLUMNS = ("name", "cpu", "memory", "gpus", "gpuModel", "zone")
_TIMES = ("arrival", "duration", "end", "started")
_UNITS = {**dict.fromkeys(_TIMES, 1.0), "cpu": 1000.0, "memory": 1.0, "gpus": 1000.0}
_LIMITS = {"cpu": 1e9, "memory": 2.0**56, "gpus": 1e8, "duration": TIME_MAX_S}
_SPREADSHEET_DAYS = (36526, 51136)
"""The years 2000 to 2039 as spreadsheets number their days."""
_LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?", re.ASCII)


@dataclass(frozen=True, slots=True)
class Format:
    required: Mapping[str, str]
    """The names of columns by field."""
    optional: Mapping[str, str] = field(default_factory=dict)
    units: Mapping[str, float] = field(default_factory=dict)


_ALIBABA_UNITS = {"cpu": 1.0, "memory": 2.0**20}
_ALIBABA = {"cpu": "cpu_milli", "memory": "memory_mib"}
POD_FORMATS = {
    "alibaba-gpu": Format(
        {"name": "name", **_ALIBABA, "gpus": "num_gpu", "gpuShare": "gpu_milli"},
        {"gpuModel": "gpu_spec", "arrival": "creation_time", "end": "deletion_time", "started": "scheduled_time"},
        _ALIBABA_UNITS,
    ),
    "philly": Format(
        {"name": "job_id", "tenant": "user", "gpus": "num_gpu", "arrival": "submit_time", "duration": "duration"},
        units={"arrival": 60.0, "duration": 60.0},
    ),
    "csv": Format({}),
}
NODE_FORMATS = {
    "alibaba-gpu": Format({"name": "sn", **_ALIBABA, "gpus": "gpu", "gpuModel": "model"}, units=_ALIBABA_UNITS),
    "csv": Format({}),
}


def read_pods(entry: Section, path: Path, replaced: Collection[str]) -> Columns:
    """The pods in the order of the file, without the `replaced` fields. The first one arrives at time 0."""
    if "duration" in replaced:
        replaced = {*replaced, "end", "started"}
    elif "arrival" in replaced:
        replaced = set(replaced) - {"arrival"}  # an `end` is measured from it
    table, names, found = _read(entry, path, POD_FORMATS, POD_COLUMNS, replaced)
    _reject_lookalikes(entry, table, names, found)
    if "gpuShare" in found and "gpus" in found:
        found["gpus"] = found["gpus"] * found["gpuShare"] // WHOLE
    for row, amount in enumerate(found.get("gpus", ())):
        if not values.is_gpu_request(amount):
            raise table.error(row, names["gpus"], "a pod takes a fraction of one GPU, or whole GPUs: round it")
    if "end" in found and "duration" not in found:
        if "arrival" not in found:
            raise entry.error("columns", "`end` needs the column `arrival` too")
        started = found.get("started", found["arrival"])
        found["duration"] = found["end"] - np.where(np.isnan(started), found["arrival"], started)
        for row in np.flatnonzero((found["duration"] < 0) | (found["duration"] > TIME_MAX_S)).tolist():
            raise table.error(row, names["end"], "must be after the pod's start, by 10 years at most")
    if "arrival" in found:
        found["arrival"] = found["arrival"] - found["arrival"].min()
        for row in np.flatnonzero(found["arrival"] > TIME_MAX_S).tolist():
            raise table.error(row, names["arrival"], "is over 10 years after the first arrival: check `units`")
    return {name: column for name, column in found.items() if name in POD_COLUMNS and name != "end"}


def _reject_lookalikes(entry: Section, table: Table, names: Mapping[str, str], found: Columns) -> None:
    """Cells that are valid, but probably mean something else."""
    spellings: dict[str, str] = {}
    for row, tenant in enumerate(found.get("tenant", ())):
        if (first := spellings.setdefault(tenant.casefold().rstrip("."), tenant)) != tenant:
            raise table.error(row, names["tenant"], f"an earlier row has {first!r}: spell each tenant in one way")
    times, (first_day, last_day) = found.get("arrival", np.zeros(1)), _SPREADSHEET_DAYS
    are_days = first_day < times.min() and times.max() < last_day and (times % 1).any()
    if are_days and not entry.section("units").has("arrival"):
        why = "may be a spreadsheet's date: set `units: {arrival: 1d}`, or 1s if it is seconds"
        raise table.error(0, names["arrival"], why)


def read_nodes(entry: Section, path: Path) -> tuple[Table, Mapping[str, str], Columns]:
    """The table, the names of its columns by field, and their values."""
    return _read(entry, path, NODE_FORMATS, NODE_COLUMNS, ())


def _read(
    entry: Section, path: Path, formats: Mapping[str, Format], fields: Collection[str], skipped: Collection[str]
) -> tuple[Table, Mapping[str, str], Columns]:
    known = formats[entry.text("format", "csv", one_of=list(formats))]
    mapping, given_units = entry.section("columns").only(*fields), entry.section("units")
    required = {**known.required, **{name: mapping.text(name, required=True) for name in mapping.fields}}
    if not required:
        others = " or ".join(name for name in formats if name != "csv")
        raise entry.error(
            "columns", f"required: map fields to columns, such as {{cpu: cores}}, or set format: {others}"
        )
    units = {**_UNITS, **known.units, **_units(given_units.only(*(name for name in fields if name in _UNITS)))}
    table = read_table(path, list(required.values()), entry.text("decimal", one_of=(".", ",")))
    names = {name: column for name, column in known.optional.items() if table.has(column)} | required
    found: Columns = {}
    for name, column in names.items():
        if name not in skipped:
            cells = table.column(column, _converter(table, name, units.get(name, 1.0)))
            found[name] = np.array(cells, object if name in ("name", "tenant", "gpuModel", "zone") else None)
    return table, names, found


def _units(section: Section) -> dict[str, float]:
    """The value of a plain 1 in each column."""
    found = {}
    for name, given in section.fields.items():
        if name in _TIMES:
            found[name] = values.seconds(section, name, given)
        else:
            found[name] = values.cpu_milli(section, name, given) / (1000 if name == "memory" else 1)
        if not found[name]:
            raise section.error(name, "must be more than 0, such as 1s, 1m or 1Mi")
    return {"end": found["arrival"], **found} if "arrival" in found else found


def _converter(table: Table, name: str, unit: float) -> Callable[[str], Any]:
    if name in ("name", "tenant"):
        # pandas and spreadsheets may save the ID 28 as 28.0.
        return lambda cell: cell[:-2] if re.fullmatch(r"\d{1,250}[.,]0", cell) else cell[:253]
    if name in ("gpuModel", "zone"):
        return _label_values
    if name in ("priority", "gang", "gpuShare"):
        least, most = {"priority": (-PRIORITY_MAX, PRIORITY_MAX), "gang": (1, 10_000), "gpuShare": (0, WHOLE)}[name]
        return lambda cell: _whole(table.number(cell), least, most)
    return lambda cell: np.nan if name == "started" and not cell else _amount(table, name, unit, cell)


def _label_values(cell: str) -> str:
    """Alternatives are joined by `|`."""
    found = sorted({part.strip() for part in cell.split("|")} - {""})
    if not all(map(_LABEL_VALUE.fullmatch, found)):
        raise ValueError("must be a label value: at most 63 letters, digits, '-', '_' and '.'")
    return "|".join(found)


def _whole(number: float, least: int, most: int) -> int:
    if number != int(number) or not least <= number <= most:
        raise ValueError(f"must be a whole number from {least} to {most}")
    return int(number)


def _amount(table: Table, name: str, unit: float, cell: str) -> float:
    """A plain number counts in the column's unit; a cell may also have a unit of its own, or be a date."""
    if name in _TIMES and re.search(r"\d[-/:]\d|\d\.\d+\.\d{4}\b", cell):
        found = _clock_time_s(cell) if name == "duration" else _date_s(cell)
    elif re.fullmatch(r"\d[\w.]*[A-Za-z]", cell):
        found = _with_unit(name, cell)
    else:
        found = table.number(cell) * unit
    if not 0 <= found <= _LIMITS.get(name, 2.0**53):
        raise ValueError("must not be negative" if found < 0 else "is too large: check `units` in the experiment")
    if name == "memory" and 0 < found < 2**16:
        raise ValueError("is less than 64Ki bytes: give the column's unit, such as `units: {memory: 1Mi}`")
    return found if name in _TIMES else round(found)


def _with_unit(name: str, cell: str) -> float:
    if name not in _TIMES:
        try:
            return milli(cell) / (1000 if name == "memory" else 1)
        except ValueError:
            raise ValueError("must be a number, or a quantity such as 500m or 4Gi") from None
    if (found := values.parse_duration_s(cell)) is None:
        raise ValueError("must be a number, or a duration such as 90s or 2h")
    return found


def _clock_time_s(cell: str) -> float:
    if not (parts := re.fullmatch(r"(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)", cell)):
        raise ValueError("must be a number, a duration such as 90s, or HOURS:MINUTES:SECONDS")
    return 3600 * int(parts[1]) + 60 * int(parts[2]) + float(parts[3])


def _date_s(cell: str) -> float:
    """A date without a time zone is in UTC."""
    try:
        moment = datetime.fromisoformat(cell.replace("/", "-").removesuffix(" UTC"))
    except ValueError:
        raise ValueError("must be a number, or a date in ISO 8601 such as 2024-01-31 18:17:03") from None
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()

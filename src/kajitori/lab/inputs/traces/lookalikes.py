"""Finds columns that are valid, but probably mean something else. Clear cases are errors, and others are notes."""

import re
from collections.abc import Mapping

import numpy as np

from kajitori.lab.inputs.traces import cells
from kajitori.lab.inputs.traces.fields import MOMENTS, SPANS, TIME, Field
from kajitori.lab.inputs.traces.table import Table, key_of
from kajitori.lab.inputs.values import Values

_SPREADSHEET_DAYS = (36526, 51136)
"""The years 2000 to 2039 as spreadsheets number their days."""
_SERIES_FIRST_DAY = 32874
"""1990: the best-known traces of requests are older than 2000."""
_TIMES = (*MOMENTS, TIME)
_DAY = re.compile(r"(199\d|20[0-3]\d)(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])([01]\d|2[0-3])?")
_STARTS = re.compile(
    r"(job)?(start(ed)?|begin|scheduled|dispatch)(at|time|timestamp|ts|date)?|time(start|begin)|開始.*|开始.*"
)
_WORD = re.compile(r"[KMGT]i?B|[A-Z]+(?![a-z])|[A-Z]?[a-z]+|%|(?<=[(\[])[^\W\d_]+(?=[)\]])")
_HUNDREDTHS = {"%": "10m", "percent": "10m", "pct": "10m", "milli": "1m", "millis": "1m", "millicores": "1m"}


def check_unit(table: Table, field: Field, found: Values) -> None:
    """For a column that the experiment names, without a unit. Raises BadConfiguration."""
    column, used = field.column, table.used_cells(field.column)
    plain = [cell for cell in used if cell[:1].isdigit() and not re.search(r"[^\d., ]", cell)]
    if not plain:
        return
    row = table.first(table.matches(column, plain[0].__eq__))
    if unit := _unit_in_header(field):
        why = f"the column's name suggests a unit: set `units: {{{field.name}: {unit}}}`, or the unit that it has"
        raise table.error(row, column, why)
    if field.name not in _TIMES or len(plain) < len([cell for cell in used if not cells.is_blank(cell)]):
        return
    times, (first_day, last_day) = found[table.kept & ~np.isnan(found)], _SPREADSHEET_DAYS
    unit_of = "arrival"
    if field.name == TIME:
        unit_of, first_day = TIME, _SERIES_FIRST_DAY
    if all(map(_DAY.fullmatch, plain)) and times.max() == float(max(plain, key=float)):
        why = f'may be a date: set `dateFormat`, such as "%Y%m%d", or `units: {{{unit_of}: 1s}}` if it is seconds'
        raise table.error(row, column, why)
    if field.name == unit_of and first_day < times.min() and times.max() < last_day:
        why = f"may be a spreadsheet's date: set `units: {{{unit_of}: 1d}}`, or 1s if it is seconds"
        if (times % 1).any():
            raise table.error(row, column, why)
        table.notes.append(f"{column.name} is read as seconds, but {why}")


def _unit_in_header(field: Field) -> str:
    """For names such as `runtime_ms` and `Memory (GB)`, if that is not the unit in which the column is read."""
    word = (_WORD.findall(field.column.name) or [""])[-1]
    if len(field.column.name) < 3:
        return ""
    if field.name in (*_TIMES, *SPANS):
        size_s = cells.time_unit_s(word) or field.unit
        is_calendar = field.name in _TIMES and size_s >= 86400  # `submit_day` may hold any form of a date
        return "" if size_s == field.unit or is_calendar else f"{size_s:.9f}".rstrip("0").rstrip(".") + "s"
    if field.name == "memory":
        size = cells.size_unit_bytes(word) or field.unit
        return "" if size == field.unit else f"1{word[0].upper()}i"
    return _HUNDREDTHS.get(word.lower(), "") if field.unit == 1000 else ""


def check_tenants(table: Table, field: Field, tenants: Values) -> None:
    """Raises BadConfiguration."""
    spellings: dict[str, str] = {}
    for tenant in dict.fromkeys(tenants[table.kept].tolist()):
        if (first := spellings.setdefault(tenant.casefold().rstrip("."), tenant)) != tenant:
            why = f"an earlier row has {first!r}: spell each tenant in one way"
            raise table.error(table.first(tenants == tenant), field.column, why)


def note_mapping(table: Table, fields: Mapping[str, Field]) -> None:
    """Notes mappings that give other jobs than the log's."""
    mapped = {field.column.name for field in fields.values()}
    starts = [each.name for each in table.columns if _STARTS.fullmatch(key_of(each.name)) and each.name not in mapped]
    if "end" in fields and not {"start", "duration"} & fields.keys() and starts:
        table.notes.append(f"run times are from arrival to end, with the wait: add `start: {starts[0]}` to `columns`")
    if "gang" in fields and "node" in key_of(name := fields["gang"].column.name):
        table.notes.append(f"each pod of a gang requests the row's amounts: if they are totals, use `nodes: {name}`")
    if "memory" in fields and any(re.search(r"\d ?[KMGT]B$", cell, re.I) for cell in fields["memory"].column.cells):
        table.notes.append("KB, MB and GB are read as powers of 1000: write Ki, Mi and Gi for powers of 1024")

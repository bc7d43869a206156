"""`where`: the rows of a trace that an experiment uses."""

import math
import re
from collections.abc import Callable
from contextlib import suppress
from fnmatch import translate
from typing import Any

from kajitori.configuration.section import Section
from kajitori.lab.inputs.traces import cells
from kajitori.lab.inputs.traces.dates import Dates
from kajitori.lab.inputs.traces.table import Column, Mask, Reference, Table


def reference(given: object) -> Reference:
    """The keys of a mapping are texts, also those that number a column."""
    return int(text) if re.fullmatch(r"[1-9][0-9]{0,5}", text := str(given)) else text


def select(table: Table, where: Section, dates_of: Callable[[Column], Dates]) -> None:
    """Skip the rows that fail a condition: a value, a list of values, or a mapping with `not`, `min` and `max`."""
    for name, given in where.fields.items():
        column = table.column(reference(name))
        if not isinstance(given, dict):
            chosen = _one_of(table, column, where, name)
        else:
            condition, chosen = where.section(name).only("not", "min", "max"), table.kept.copy()
            if not given:
                raise where.error(name, "must be a value, a list of values, or have `not`, `min` or `max`")
            if "not" in given:
                chosen &= ~_one_of(table, column, condition, "not")
            if condition.has("min") or condition.has("max"):
                chosen &= _within(table, column, condition, dates_of(column))
        table.skip(~chosen, f"excluded by where.{name}")


def _one_of(table: Table, column: Column, section: Section, name: str) -> Mask:
    given = section.fields[name]
    found = table.kept & False
    for value in given if isinstance(given, list) else [given]:
        if isinstance(value, dict | list):
            raise section.error(name, "must be a value or a list of values")
        is_equal = _equality(value, table.decimal)
        if not any(map(is_equal, column.cells)):
            table.notes.append(f"{section.at(name)}: no row has {value!r} in the column {column.name}")
        found |= table.matches(column, is_equal)
    return found


def _equality(value: Any, decimal: str) -> Callable[[str], object]:
    """Numbers compare as numbers. Texts compare in any letter case, and may have the wildcards `*` and `?`."""
    if value is None or value == "":
        return cells.is_blank
    if type(value) is bool:  # YAML reads all these words as the same value
        return re.compile("true|yes|y|on" if value else "false|no|n|off", re.IGNORECASE).fullmatch
    if type(value) not in (int, float):
        return re.compile(translate(str(value).replace("[", "[[]")), re.IGNORECASE).match

    def is_equal(cell: str) -> bool:
        with suppress(ValueError):
            return bool(cells.number(cell, decimal) == value)
        return False

    return is_equal


def _within(table: Table, column: Column, condition: Section, dates: Dates) -> Mask:
    """A bound is of the same kind as the cells: a plain number, a date, or a duration or size with its unit."""

    def measured(cell: str, decimal: str) -> tuple[str, float]:
        if ":" in cell or cells.has_unit(cell):
            with suppress(ValueError):
                return "duration", cells.duration_s(cell, decimal, 1)
            with suppress(ValueError):
                return "size", cells.amount(cell, decimal, 1, is_memory=True)
        with suppress(ValueError):
            if (moment := dates.seconds(cell, compact=False)) is not None:
                return "date", moment
        return "number", cells.number(cell, decimal)

    bounds = {}
    for name in filter(condition.has, ("min", "max")):
        try:
            bounds[name] = measured(str(condition.fields[name]), ".")
        except ValueError:
            raise condition.error(name, "must be a number, a date, a duration or a size, like the cells") from None
    least, most = bounds.get("min", ("", -math.inf))[1], bounds.get("max", ("", math.inf))[1]

    def is_within(cell: str) -> bool:
        if cells.is_blank(cell):
            return False
        kind, value = measured(cell, table.decimal)
        if any(kind != wanted for wanted, _ in bounds.values()):
            raise cells.Ambiguous(f"is a {kind}: write the bounds of {condition.place} in the same way")
        return least <= value <= most

    return table.matches(column, is_within)

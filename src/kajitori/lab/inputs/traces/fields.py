"""Converts the columns of a trace into the fields of jobs and nodes."""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.api.objects.gpus import WHOLE
from kajitori.lab.inputs.traces import cells
from kajitori.lab.inputs.traces.cells import Ambiguous
from kajitori.lab.inputs.traces.dates import Dates
from kajitori.lab.inputs.traces.table import Column, Table
from kajitori.lab.inputs.values import FOREVER, PRIORITY_MAX, TIME_MAX_S, Values

MOMENTS = ("arrival", "start", "end", "deadline")
SPANS = ("duration", "estimate", "deadlineAfter")
TIME = "time"
COUNT, RATE, VALUE = LEVELS = ("count", "rate", "value")
"""The fields of a series: its time, and its numbers."""
TEXTS = ("name", "tenant", "gpuModel", "zone")
UNITS = {**dict.fromkeys((*MOMENTS, *SPANS, TIME), 1.0), "cpu": 1000.0, "memory": 1.0, "gpus": 1000.0}
"""The default value of a plain 1: a second, a core or GPU in thousandths, and a byte."""
COUNTS = {
    "priority": (-PRIORITY_MAX, PRIORITY_MAX),
    "gang": (1, 10_000),
    "nodes": (1, 100_000),
    "replicas": (1, 1_000_000),
    "gpuShare": (0, WHOLE),
}
_OPTIONAL = ("estimate", "deadline", "deadlineAfter")
_LIMITS = {"cpu": 1e9, "memory": 2.0**56, "gpus": 1e8, "duration": TIME_MAX_S}
_LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?", re.ASCII)
_ROUNDED = re.compile(r"\d([.,]\d{1,5})?E\+(09|[12]\d)")
_EPOCHS = ((1e17, "nanoseconds", "1ns"), (1e14, "microseconds", "1us"), (1e10, "milliseconds", "1ms"))


@dataclass(frozen=True, slots=True)
class Field:
    name: str
    column: Column
    unit: float
    is_unit_given: bool
    """Whether the experiment states the unit."""
    empty: str | None
    replace: Mapping[str, str]

    def read(self, table: Table, dates: Dates) -> Values:
        """An optional time that a row does not have is NaN."""
        convert, is_text = self._converter(table.decimal, dates), self.name in TEXTS
        # The experiment's own values are no subject to the file's decimal mark.
        given = self._converter(".", dates)

        def value(cell: str) -> Any:
            if cell in self.replace:
                cell = self.replace[cell]
                return math.nan if not cell and self.name in _OPTIONAL else given(cell)
            if cell and (is_text or not cells.is_blank(cell)):
                return convert(cell)
            if self.empty is not None:
                return math.nan if (self.name, self.empty) == ("start", "arrival") else given(self.empty)
            return math.nan if self.name in _OPTIONAL else convert(cell)

        return table.read(self.column, value, object if is_text else float)

    def _converter(self, decimal: str, dates: Dates) -> Callable[[str], Any]:
        if self.name in TEXTS:
            return _name if self.name in ("name", "tenant") else _label_values
        if self.name in COUNTS:
            return lambda cell: _whole(cells.number(cell, decimal), *COUNTS[self.name])
        if self.name in LEVELS:
            return lambda cell: self._bounded(cells.number(cell, decimal))
        if self.name in (*MOMENTS, TIME):
            return lambda cell: self._moment_s(cell, decimal, dates)
        if self.name in SPANS:
            return lambda cell: self._span_s(cell, decimal)
        return lambda cell: self._amount(cell, decimal)

    def _bounded(self, value: float) -> float:
        if not 0 <= value <= _LIMITS.get(self.name, 2.0**53):
            raise ValueError("must not be negative" if value < 0 else "is too large: check `units` in the experiment")
        return value

    def _span_s(self, cell: str, decimal: str) -> float:
        if cell.isdigit():
            return self._bounded(cells.number(cell, decimal) * self.unit)
        return math.inf if cell == FOREVER else self._bounded(cells.duration_s(cell, decimal, self.unit))

    def _moment_s(self, cell: str, decimal: str, dates: Dates) -> float:
        if cell == FOREVER and self.name in ("end", "deadline"):
            return math.inf
        if (date_s := dates.seconds(cell, compact=self.unit >= 1)) is not None:
            return date_s
        if _ROUNDED.fullmatch(cell):
            raise Ambiguous("a spreadsheet has rounded this time: export the column as whole numbers")
        found = (
            cells.number(cell, decimal) * self.unit if cell.isdigit() else cells.duration_s(cell, decimal, self.unit)
        )
        if found >= _EPOCHS[-1][0] and not self.is_unit_given:
            word, unit = next(epoch[1:] for epoch in _EPOCHS if found >= epoch[0])
            units = f"{{time: {unit}}}`" if self.name == TIME else f"{{arrival: {unit}}}` and the unit of the duration"
            raise Ambiguous(f"is too large for seconds: for {word}, set `units: {units}; for a date, set `dateFormat`")
        return self._bounded(found)

    def _amount(self, cell: str, decimal: str) -> float:
        found = self._bounded(cells.amount(cell, decimal, self.unit, is_memory=self.name == "memory"))
        if self.name == "memory" and 0 < found < 2**16:
            kind = Ambiguous if self.unit == 1 else ValueError
            raise kind("is less than 64Ki bytes: give the column's unit, such as `units: {memory: 1Mi}`")
        return round(found)


def _name(cell: str) -> str:
    """pandas and spreadsheets may save the ID 28 as 28.0."""
    return cell[:-2] if cell.endswith((".0", ",0")) and cell[:-2].isdigit() and len(cell) < 253 else cell[:253]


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

"""The cells of a trace, and which of its rows are used.

A column holds each distinct cell once, so that millions of rows fit in memory and each cell is converted once.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from kajitori.configuration.section import BadConfiguration
from kajitori.lab.inputs.traces.cells import Ambiguous
from kajitori.lab.inputs.values import Values

Mask = NDArray[np.bool_]
Reference = str | int
"""A column's name, its number from 1, or `COLUMN.KEY` for one entry of cells such as `cpu=4,mem=8G`."""


def key_of(header: str) -> str:
    return re.sub(r"[\W_]", "", header.casefold())


def interner() -> defaultdict[Any, int]:
    """Numbers its keys in the order of their first use."""
    return defaultdict(count().__next__)


class Column(NamedTuple):
    name: str
    number: int
    cells: list[str]
    codes: NDArray[np.int32]
    """For each row, the index of its cell."""


@dataclass(slots=True)
class Table:
    path: Path
    columns: list[Column]
    lines: NDArray[np.int32]
    delimiter: str
    decimal: str
    """The decimal mark; empty if it is not known."""
    skips_invalid: bool
    skipped: dict[str, tuple[int, int]]
    """For each reason, the number of skipped rows and the line of the first."""
    notes: list[str] = field(default_factory=list)
    kept: Mask = field(init=False)
    total: int = field(init=False)

    def __post_init__(self) -> None:
        self.kept = np.ones(len(self.lines), bool)
        self.total = len(self.lines) + sum(rows for rows, _ in self.skipped.values())

    def find(self, *names: str) -> Column | None:
        """The first of these columns that the file has."""
        keys = {key_of(column.name) for column in self.columns}
        return next((self.column(name) for name in names if key_of(name) in keys), None)

    def column(self, reference: Reference) -> Column:
        """Raises BadConfiguration."""
        if isinstance(reference, int):
            found = self.columns[reference - 1 : reference]
        else:
            found = [column for column in self.columns if key_of(column.name) == key_of(reference)]
            whole, _, key = reference.rpartition(".")
            if not found and whole and (parent := self.find(whole)):
                found = [parent._replace(name=reference, cells=[entry_of(cell, key) for cell in parent.cells])]
        if len(found) > 1:
            raise BadConfiguration(f"{self.path}: {len(found)} columns are named {reference}: keep one of them")
        if not found:
            names = ", ".join(column.name for column in self.columns)[:400]
            raise BadConfiguration(f"{self.path}: has no column {reference}; it has {names}: correct the experiment")
        return found[0]

    def used_cells(self, column: Column) -> list[str]:
        return [column.cells[code] for code in self._used_codes(column)]

    def _used_codes(self, column: Column) -> list[int]:
        return list(np.flatnonzero(np.bincount(column.codes[self.kept])).tolist())

    def read(self, column: Column, convert: Callable[[str], Any], kind: type = float) -> Values:
        """A value for every row, of no meaning if it is skipped. `convert` raises ValueError with reason and fix."""
        values: Values = np.zeros(len(column.cells), kind)
        invalid = defaultdict[str, list[int]](list)
        for code in self._used_codes(column):
            try:
                values[code] = convert(column.cells[code])
            except ValueError as error:
                if isinstance(error, Ambiguous) or not self.skips_invalid:
                    raise self.error(self.first(column.codes == code), column, str(error)) from None
                invalid[str(error)].append(code)
        for why, codes in invalid.items():
            self.reject(np.isin(column.codes, codes), column, why)
        found: Values = values[column.codes]
        return found

    def matches(self, column: Column, test: Callable[[str], object]) -> Mask:
        return self.read(column, lambda cell: bool(test(cell)), bool)

    def derive(self, name: str, combine: Callable[..., str], *sources: Column) -> Column:
        """A column that is computed from the cells of others. Errors name the first of them."""
        index, codes = interner(), np.zeros(len(self.lines), np.int32)
        rows = zip(*(source.codes[self.kept].tolist() for source in sources), strict=True)
        codes[self.kept] = np.fromiter(map(index.__getitem__, rows), np.int32)
        cells = [combine(*(source.cells[code] for source, code in zip(sources, row, strict=True))) for row in index]
        return Column(name, sources[0].number, cells or [""], codes)

    def skip(self, rows: Mask, reason: str) -> None:
        if skipped := np.count_nonzero(rows & self.kept):
            before, line = self.skipped.get(reason, (0, int(self.lines[self.first(rows)])))
            self.skipped[reason] = before + int(skipped), line
            self.kept &= ~rows

    def reject(self, rows: Mask, column: Column, why: str) -> None:
        """Raises BadConfiguration if any of these rows is used, unless invalid rows are skipped."""
        if not self.skips_invalid:
            self.require(~rows, column, why)
        self.skip(rows, f"{column.name} {why.partition(': ')[0]}")

    def require(self, rows: Mask, column: Column, why: str) -> None:
        """Raises BadConfiguration if any other row is used."""
        if (self.kept & ~rows).any():
            raise self.error(self.first(~rows), column, why)

    def first(self, rows: Mask) -> int:
        return int(np.argmax(rows & self.kept))

    def error(self, row: int, column: Column, why: str) -> BadConfiguration:
        cell = column.cells[column.codes[row]][:60]
        return BadConfiguration(
            f"{self.path}:{self.lines[row]}: column {column.number} ({column.name}): {cell!r}: {why}"
        )

    def report(self) -> list[str]:
        """The notes, and the count of skipped rows. Raises BadConfiguration if no row is left."""
        reasons = "; ".join(f"{why} ({rows:,}, first in line {line})" for why, (rows, line) in self.skipped.items())
        if not self.kept.any():
            raise BadConfiguration(f"{self.path}: all rows were skipped: {reasons}: check `format`, `columns`, `where`")
        skipped = [f"skipped {self.total - np.count_nonzero(self.kept):,} of {self.total:,} rows: {reasons}"]
        return [f"{self.path.name}: {note}" for note in dict.fromkeys([*(skipped if reasons else ()), *self.notes])]


def entry_of(cell: str, key: str) -> str:
    """The value of a key in `cpu=4,mem=8G` or `{'cpus': 0.5}`; empty if there is none."""
    found = re.search(rf"""(?:^|[\s,;{{'"]){re.escape(key)}['"]?\s*(?:=|:(?![^,=]*=))\s*['"]?([^\s,;'"}}]*)""", cell)
    return found[1] if found else ""


def missing(wanted: Iterable[str], header: Sequence[str]) -> list[str]:
    keys = set(map(key_of, header))
    return [name for name in wanted if key_of(name) not in keys and key_of(name.rpartition(".")[0] or name) not in keys]

"""Reads CSV files as people save them: any common delimiter and encoding, rows above the header, any letter case."""

import csv
import io
import math
import re
import unicodedata
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import TypeVar

from kajitori.configuration.lines import read_text
from kajitori.configuration.section import BadConfiguration

T = TypeVar("T")
DELIMITERS = ",;\t|"
TITLE_ROWS_MAX = 50
_PLAIN = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?", re.ASCII)
_AMBIGUOUS = re.compile(r"[-+]?[1-9]\d{0,2}[.,]\d{3}")
_GROUPED = re.compile(r"[-+]?[1-9]\d{0,2}(?P<by>[., '\u2019])\d{3}((?P=by)\d{3})*(?P<rest>(?!(?P=by))[.,]\d+)?")
_TOTALS = frozenset(("total", "totals", "sum", "grandtotal", "subtotal"))


def _key(header: str) -> str:
    return re.sub(r"[\W_]", "", header.casefold())


@dataclass(frozen=True, slots=True)
class Table:
    path: Path
    header: list[str]
    rows: list[tuple[int, list[str]]]
    """The line and the cells of each row."""
    decimal: str
    """The decimal mark; empty if it is not known."""

    def has(self, column: str) -> bool:
        return _key(column) in map(_key, self.header)

    def column(self, name: str, convert: Callable[[str], T]) -> list[T]:
        """`convert` raises ValueError with the reason and the fix. Raises BadConfiguration."""
        places = [at for at, header in enumerate(self.header) if _key(header) == _key(name)]
        if len(places) > 1:
            raise BadConfiguration(f"{self.path}: {len(places)} columns are named {name}: keep one of them")
        found, known = [], dict[str, T]()
        for number, (_, cells) in enumerate(self.rows):
            cell = cells[places[0]]
            if cell not in known:
                try:
                    known[cell] = convert(cell)
                except ValueError as error:
                    raise self.error(number, name, str(error)) from None
            found.append(known[cell])
        return found

    def error(self, row: int, column: str, why: str) -> BadConfiguration:
        at, (line, cells) = list(map(_key, self.header)).index(_key(column)), self.rows[row]
        return BadConfiguration(f"{self.path}:{line}: column {at + 1} ({self.header[at]}): {cells[at][:60]!r}: {why}")

    def number(self, cell: str) -> float:
        """Raises ValueError, also for a number such as 1,234 that may be read in two ways."""
        if _AMBIGUOUS.fullmatch(cell):
            if not self.decimal:
                raise ValueError(
                    'may be a decimal or a thousands separator: remove separators, or set `decimal: "."` or `","`'
                )
            cell = re.sub(r"[.,]", lambda mark: "." if mark[0] == self.decimal else "", cell)
        elif grouped := _GROUPED.fullmatch(cell):
            cell = cell.replace(grouped["by"], "")
        cell = cell.replace(",", ".").replace("\u2212", "-")
        if not _PLAIN.fullmatch(cell) or not math.isfinite(float(cell)):
            raise ValueError("must be a number" if cell else "is empty: fill in a number, or remove the row")
        return float(cell)


def read_table(path: Path, required: Sequence[str], decimal: str = "") -> Table:
    """The header is the first row that has all required columns. Raises BadConfiguration."""
    text = unicodedata.normalize("NFKC", read_text(path))
    if text.startswith(("PK\x03\x04", "\x1f")):
        raise BadConfiguration(f"{path}: is not a text file: unpack it, or export it as CSV")
    if (at := text.find("\0")) >= 0:
        line, column = text.count("\n", 0, at) + 1, at - text.rfind("\n", 0, at)
        raise BadConfiguration(f"{path}:{line}: character {column} is a NUL: remove it, or export the file as CSV")
    delimiter, line, header = _header(path, text, required)
    keys, rows = list(map(_key, header)), []
    for number, cells in _rows(path, text, delimiter):
        is_header = cells[0].casefold() == header[0].casefold() and list(map(_key, cells[: len(keys)])) == keys
        if number <= line or is_header or (cells[0].startswith(("#", "```")) and len(cells) < len(header)):
            continue
        if len(cells) < len(header) or any(cells[len(header) :]):
            raise BadConfiguration(
                f"{path}:{number}: column {min(len(cells), len(header)) + 1}: the row has {len(cells)} columns and the "
                f"header has {len(header)}: complete or remove the row, and quote cells that contain {delimiter!r}"
            )
        if cells[0].casefold().replace(" ", "").rstrip(":") in _TOTALS:
            raise BadConfiguration(f"{path}:{number}: column 1: {cells[0]!r} looks like a row of totals: remove it")
        rows.append((number, cells))
    if not rows:
        raise BadConfiguration(f"{path}:{line}: there are no rows below the header: add at least one")
    return Table(path, header, rows, decimal or _decimal_mark(rows, delimiter))


def _decimal_mark(rows: list[tuple[int, list[str]]], delimiter: str) -> str:
    """The mark that the file's unambiguous numbers use."""
    cells = {cell for _, row in rows for cell in row if "," in cell or "." in cell}
    decimals = [cell for cell in cells if re.fullmatch(r"[-+]?\d+[.,]\d+", cell)]
    certain = {"," if "," in cell else "." for cell in decimals if not _AMBIGUOUS.fullmatch(cell)}
    if not certain and delimiter == "," and not any("," in cell for cell in decimals):
        return "."
    return certain.pop() if len(certain) == 1 else ""


def _rows(path: Path, text: str, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    """The rows that are not empty, each with its first line."""
    reader, line = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True, strict=False), 1
    try:
        for row in reader:
            if any(cells := [cell.strip(" \t\ufeff\x1a") for cell in row]):
                if any("\n" in cell and cell.count(delimiter) >= len(cells) - 1 > 0 for cell in cells):
                    raise csv.Error("a quoted cell contains further rows")
                yield line, cells
            line = reader.line_num + 1
    except csv.Error as error:
        raise BadConfiguration(f"{path}:{line}: {error}: close the quote that opens in this line") from None


def _header(path: Path, text: str, required: Sequence[str]) -> tuple[str, int, list[str]]:
    """The delimiter, the line and the cells of the header."""
    start = "\n".join(text.split("\n", TITLE_ROWS_MAX)[:TITLE_ROWS_MAX])
    candidates = [
        (delimiter, line, cells)
        for delimiter in DELIMITERS
        for line, cells in islice(_rows(path, start, delimiter), TITLE_ROWS_MAX)
    ]
    if not candidates:
        raise BadConfiguration(f"{path}:1: the file is empty: it needs a header with {', '.join(required)}")

    def missing(cells: list[str]) -> list[str]:
        return [name for name in required if _key(name) not in map(_key, cells)]

    delimiter, line, header = min(candidates, key=lambda each: (len(missing(each[2])), each[1], -len(each[2])))
    if lacking := missing(header):
        raise BadConfiguration(
            f"{path}:{line}: the header has no column {', '.join(lacking)}; it has {', '.join(header)[:300]}: "
            "rename the columns, or set `format` or `columns` in the experiment"
        )
    while not header[-1]:
        header.pop()
    return delimiter, line, header

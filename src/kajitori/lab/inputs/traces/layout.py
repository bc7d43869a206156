"""Finds the rows and columns of a file as people save it: any common delimiter, title rows, or no header at all."""

import csv
import re
import unicodedata
from array import array
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, islice
from pathlib import Path
from statistics import median_high

import numpy as np

from kajitori.configuration.section import BadConfiguration
from kajitori.lab.inputs.traces.cells import decimal_mark
from kajitori.lab.inputs.traces.table import Column, Table, interner, key_of, missing

BLANKS = " "
DELIMITERS = ",;\t|\uff0c"
TITLE_ROWS_MAX = 50
_CHUNK = 2000
_TOTALS = frozenset(("total", "totals", "sum", "grandtotal", "subtotal", "合計", "合计", "総計", "总计"))
Rows = Iterator[tuple[int, list[str]]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """The known properties of a file, before it is read."""

    required: Sequence[str]
    """The header is the first row that has all of these."""
    has_header: bool = True
    names: Sequence[str] = ()
    """The columns of a file without a header; their numbers if this is empty."""
    delimiter: str = ""
    decimal: str = ""
    skips_invalid: bool = False
    fix: str = ""
    """The advice for a file that does not have this layout."""


def read_table(path: Path, text: str, layout: Layout) -> Table:
    """Raises BadConfiguration."""
    delimiter, header_line, header = (_header if layout.has_header else _no_header)(path, text, layout)
    skipped: dict[str, tuple[int, int]] = {}
    below = ((line, cells) for line, cells in _rows(path, text, delimiter) if line > header_line)
    lines, columns = collect_columns(header, _data(path, below, header, delimiter, layout, skipped))
    if not lines and not skipped:
        raise BadConfiguration(f"{path}:{header_line or 1}: there are no rows below the header: add at least one")
    decimal = layout.decimal or decimal_mark(chain.from_iterable(column.cells for column in columns), delimiter)
    numbers = np.array(lines, np.int32)
    return Table(path, columns, numbers, delimiter, decimal, layout.skips_invalid, skipped)


def is_table(path: Path, text: str, layout: Layout) -> bool:
    """Whether the file has a header with the required columns, and rows of its width below it.

    A start-up message such as `using the time zone UTC` would do as a header, but the lines below it are no rows.
    """
    try:
        delimiter, header_line, header = _header(path, text, layout)
        below = (cells for line, cells in _first_rows(path, text, delimiter) if line > header_line)
        widths = [len(cells) for cells in islice(below, TITLE_ROWS_MAX)]
    except BadConfiguration:
        return False
    if header[0].startswith("{"):  # a line of JSON has its keys between blanks too
        return False
    return delimiter != BLANKS or not widths or median_high(widths) == len(header)


def _clean(cell: str) -> str:
    return (cell if cell.isascii() else unicodedata.normalize("NFKC", cell)).strip(" \t\ufeff\x1a")


def collect_columns(header: Sequence[str], rows: Rows) -> tuple[Sequence[int], list[Column]]:
    lines = array("i")
    indexes, codes = [interner() for _ in header], [[np.zeros(0, np.int32)] for _ in header]
    while chunk := list(islice(rows, _CHUNK)):
        lines.extend(line for line, _ in chunk)
        for index, parts, cells in zip(indexes, codes, zip(*(row for _, row in chunk), strict=True), strict=True):
            parts.append(np.fromiter(map(index.__getitem__, cells), np.int32, len(cells)))
    return lines, [
        Column(name, number, list(map(_clean, index)), np.concatenate(parts))
        for number, (name, index, parts) in enumerate(zip(header, indexes, codes, strict=True), 1)
    ]


def _rows(path: Path, text: str, delimiter: str) -> Rows:
    """Each row with its first line."""
    lines = (found[0] for found in re.finditer(r".*\n|.+", text))
    if delimiter == BLANKS:
        yield from enumerate(map(str.split, lines), 1)
        return
    reader, line = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=False), 1
    try:
        for cells in reader:
            if reader.line_num > line and any("\n" in c and c.count(delimiter) >= len(cells) - 1 > 0 for c in cells):
                raise csv.Error("a quoted cell contains further rows")
            yield line, cells
            line = reader.line_num + 1
    except csv.Error as error:
        raise BadConfiguration(f"{path}:{line}: {error}: close the quote that opens in this line") from None


def _is_comment(cells: Sequence[str], delimiter: str) -> bool:
    return cells[0].startswith(("#", "```")) or (delimiter == BLANKS and cells[0].startswith(";"))


def _data(
    path: Path, rows: Rows, header: Sequence[str], delimiter: str, layout: Layout, skipped: dict[str, tuple[int, int]]
) -> Rows:
    """Leaves out empty rows, comments and repeated headers. Every row gets the width of the header."""
    width, keys, first_name = len(header), list(map(key_of, header)), header[0].casefold()
    for line, raw in rows:
        if len(raw) == width and raw[0][:1].isdigit():
            yield line, raw
            continue
        cells = list(map(_clean, raw))
        if not any(cells) or (_is_comment(cells, delimiter) and (len(cells) != width or delimiter == BLANKS)):
            continue
        first = cells[0].casefold()
        if first == first_name and list(map(key_of, cells[:width])) == keys and not first.isdigit():
            continue
        if len(cells) < width or any(cells[width:]):
            reason, expected = "wrong number of columns", "the header has" if layout.has_header else "should have"
            quote = "" if delimiter == BLANKS else f", and quote cells that contain {delimiter!r}"
            why = f"column {min(len(cells), width) + 1}: the row has {len(cells)} columns and {expected} {width}: "
            # The programs that separate cells with a pipe, such as sacct, never quote one.
            has_raw_pipe = delimiter == "|" and layout.fix and len(cells) > width
            why += f"a cell contains '|': {layout.fix}" if has_raw_pipe else f"complete or remove the row{quote}"
        elif first.replace(" ", "").rstrip(":") in _TOTALS:
            reason, why = "row of totals", f"column 1: {cells[0]!r} looks like a row of totals: remove it"
        else:
            yield line, cells[:width]
            continue
        if not layout.skips_invalid:
            raise BadConfiguration(f"{path}:{line}: {why}")
        before, first_line = skipped.get(reason, (0, line))
        skipped[reason] = before + 1, first_line


def _first_rows(path: Path, text: str, delimiter: str) -> Iterable[tuple[int, list[str]]]:
    cleaned = ((line, list(map(_clean, cells))) for line, cells in _rows(path, text, delimiter))
    return ((line, cells) for line, cells in cleaned if any(cells))


def _header(path: Path, text: str, layout: Layout) -> tuple[str, int, list[str]]:
    """The delimiter, the line and the cells of the header. Blanks are the last choice, since titles have them too."""
    start = "".join(found[0] for found in islice(re.finditer(r".*\n|.+", text), TITLE_ROWS_MAX))
    candidates = [
        (delimiter, line, cells)
        for delimiter in layout.delimiter or DELIMITERS + BLANKS
        for line, cells in _first_rows(path, start, delimiter)
    ]
    if not candidates:
        raise BadConfiguration(f"{path}:1: the file is empty: it needs a header with {', '.join(layout.required)}")
    delimiter, line, header = min(
        candidates,
        key=lambda each: (len(missing(layout.required, each[2])), each[0] == BLANKS, each[1], -len(each[2])),
    )
    if lacking := missing(layout.required, header):
        fix = layout.fix or "rename the columns, or set `format` or `columns`; number the columns if there is no header"
        has = ", ".join(header)[:300]
        raise BadConfiguration(f"{path}:{line}: the header has no column {', '.join(lacking)}; it has {has}: {fix}")
    while not header[-1]:
        header.pop()
    if delimiter == BLANKS and header[0] in ("#", ";"):
        header.pop(0)
    return delimiter, line, header


def _no_header(path: Path, text: str, layout: Layout) -> tuple[str, int, list[str]]:
    """Tabs and semicolons go before commas, which may be decimal marks."""
    widths = {}
    for delimiter in layout.delimiter or "\t;,|" + BLANKS:
        rows = (cells for _, cells in _first_rows(path, text, delimiter) if not _is_comment(cells, delimiter))
        widths[delimiter] = median_high([len(cells) for cells in islice(rows, TITLE_ROWS_MAX)] or [0])
    if not any(widths.values()):
        raise BadConfiguration(f"{path}:1: the file has no rows: add at least one")
    delimiter = next((each for each, width in widths.items() if width == len(layout.names) > 1), "") or max(
        widths, key=lambda each: (widths[each] > 1 and each != BLANKS, widths[each] > 1 and each in "\t;", widths[each])
    )
    if layout.names and widths[delimiter] != len(layout.names):
        raise BadConfiguration(
            f"{path}: its rows have {widths[delimiter]} columns instead of {len(layout.names)} "
            f"({', '.join(layout.names)}): {layout.fix or 'check `format` and `header`'}"
        )
    return delimiter, 0, list(layout.names) or [str(number) for number in range(1, widths[delimiter] + 1)]

"""Prints results and errors as psql does. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest

from kajitori.kit.tables import display_width

_NUMERIC = {20, 21, 23, 26, 28, 29, 700, 701, 790, 1700}
_LINE_MAX, _AFTER_CURSOR = 60, 10


@dataclass(slots=True)
class Style:
    is_aligned: bool = True
    is_expanded: bool = False
    has_only_rows: bool = False
    separator: str = "|"


@dataclass(slots=True)
class Table:
    columns: Sequence[tuple[str, int]]
    rows: list[list[str]]
    title: str = ""
    footer: Sequence[str] | None = None
    """The default is the number of rows."""


def _lines(cell: str) -> list[str]:
    return cell.replace("\r", "\\r").expandtabs().split("\n")


def _center(text: str, width: int) -> str:
    spare = max(0, width - display_width(text))
    return " " * (spare // 2) + text + " " * (spare - spare // 2)


def _format_row(row: list[str], widths: list[int], at_right: list[bool]) -> Iterator[str]:
    cells = [_lines(each) for each in row]
    for number, texts in enumerate(zip_longest(*cells, fillvalue=""), 1):
        parts = []
        for place, text in enumerate(texts):
            mark = "+" if number < len(cells[place]) else " " * (place < len(cells) - 1)
            is_padded = mark or (at_right[place] and number == 1)
            padding = " " * (widths[place] - display_width(text)) if is_padded else ""
            parts.append(f" {padding}{text}{mark}" if at_right[place] else f" {text}{padding}{mark}")
        yield "|".join(parts)


def _aligned(table: Table, names: list[str], style: Style) -> Iterator[str]:
    widths = [
        max(display_width(line) for cell in cells for line in _lines(cell))
        for cells in zip(names, *table.rows, strict=True)
    ]
    if not style.has_only_rows:
        rule = "+".join("-" * (each + 2) for each in widths)
        if table.title:
            yield _center(table.title, len(rule)).rstrip()
        yield "|".join(f" {_center(name, width)} " for name, width in zip(names, widths, strict=True))
        yield rule
    at_right = [kind in _NUMERIC for _, kind in table.columns]
    for row in table.rows:
        yield from _format_row(row, widths, at_right)


def _expanded(table: Table, names: list[str], style: Style) -> Iterator[str]:
    widths = [
        max(map(display_width, names)),
        max(display_width(line) for row in table.rows for cell in row for line in _lines(cell)),
    ]
    rule = "-" * widths[0] + "-+-" + "-" * widths[1]
    for number, row in enumerate(table.rows, 1):
        label = "" if style.has_only_rows or not style.is_aligned else f"-[ RECORD {number} ]"
        if label or number > 1:
            yield label + rule[len(label) :] * style.is_aligned
        for pair in zip(names, row, strict=True):
            lines = (line[1:] for line in _format_row(list(pair), widths, [False, False]))
            yield from lines if style.is_aligned else [style.separator.join(pair)]


def format_table(table: Table, style: Style) -> str:
    names, count = [name for name, _ in table.columns], len(table.rows)
    footer = [f"({count} row{'s' * (count != 1)})"] if table.footer is None else table.footer
    footer = [] if style.has_only_rows else footer
    if style.is_expanded and table.footer is None:
        lines = [*(_expanded(table, names, style) if count and names else footer)]
    elif style.is_aligned:
        lines = [*_aligned(table, names, style), *footer]
    else:
        head = [] if style.has_only_rows else [*[[table.title]] * bool(table.title), names]
        lines = [*map(style.separator.join, (*head, *table.rows)), *footer]
    return "".join(f"{line}\n" for line in lines) + "\n" * style.is_aligned


def _point_at(sql: str, position: int) -> str:
    start, end = sql.rfind("\n", 0, position) + 1, (sql + "\n").find("\n", position)
    last = min(end, max(start + _LINE_MAX, position + _AFTER_CURSOR))
    first = max(start, last - _LINE_MAX)
    before = f"LINE {sql.count(chr(10), 0, position) + 1}: {'...' * (first > start)}{sql[first:position]}"
    return f"{before}{sql[position:last]}{'...' * (last < end)}\n{' ' * display_width(before)}^\n".replace("\t", " ")


def format_error(fields: Mapping[str, str], sql: str) -> str:
    """Also for a notice."""
    labels = {"D": "DETAIL", "H": "HINT", "q": "QUERY"} | ({"W": "CONTEXT"} if fields["S"] == "ERROR" else {})
    position = _point_at(sql, int(fields["P"]) - 1) if "P" in fields else ""
    details = (f"{label}:  {fields[key]}\n" for key, label in labels.items() if key in fields)
    return f"{fields['S']}:  {fields['M']}\n{position}{''.join(details)}"

"""Aligns text that has tabs between its cells, as Go's tabwriter does."""

from collections.abc import Iterable, Sequence
from itertools import groupby


def escaped(text: str) -> str:
    """Without the characters that would control a terminal."""
    return text.replace("\x1b", "^[").replace("\r", "\\r")


def tabbed(text: str, padding: int = 2, width_min: int = 0) -> str:
    """A column is as wide as its widest cell in adjacent lines. The last cell of a line belongs to no column."""
    rows = [line.split("\t") for line in escaped(text).split("\n")]
    for column in range(max(map(len, rows)) - 1):
        for has_cell, adjacent in groupby(rows, lambda row: len(row) - 1 > column):  # noqa: B023
            if has_cell:
                block = list(adjacent)
                width = max(width_min, max(len(row[column]) for row in block) + padding)
                for row in block:
                    row[column] = row[column].ljust(width)
    return "\n".join(map("".join, rows))


class Columns:
    """The tables of `kubectl get`. Columns never get narrower, so that the rows of a watch stay aligned."""

    def __init__(self) -> None:
        self._widths: dict[int, int] = {}

    def text(self, rows: Iterable[Sequence[str]]) -> str:
        table, widths = [[escaped(cell) for cell in row] for row in rows], self._widths
        for row in table:
            for column, cell in enumerate(row[:-1]):
                widths[column] = max(widths.get(column, 6), len(cell) + 3)
        return "".join(
            "".join(cell.ljust(widths[column]) for column, cell in enumerate(row[:-1])) + row[-1] + "\n"
            for row in table
        )

"""Text in aligned columns."""

from collections.abc import Iterable, Sequence


def aligned(rows: Iterable[Sequence[str]], gap: int = 2, *, numeric: bool = False) -> list[str]:
    """A line for each row, without trailing spaces. In a `numeric` table, all columns but the first align right."""
    table = list(rows)
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]

    def padded(column: int, cell: str) -> str:
        return cell.rjust(widths[column]) if numeric and column else cell.ljust(widths[column])

    return [(" " * gap).join(padded(*each) for each in enumerate(row)).rstrip() for row in table]

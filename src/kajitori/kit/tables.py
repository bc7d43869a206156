"""Text in aligned columns."""

from collections.abc import Iterable, Sequence


def display_width(text: str) -> int:
    """Return the columns of a terminal that a line takes. A Japanese character takes two."""
    if text.isascii():  # so most commands do not spend 30 ms on the import
        return len(text)
    import wcwidth

    return int(wcwidth.width(text))


def aligned(rows: Iterable[Sequence[str]], gap: int = 2, *, numeric: bool = False) -> list[str]:
    """A line for each row, without trailing spaces. In a `numeric` table, all columns but the first align right."""
    table = list(rows)
    widths = [max(map(display_width, column)) for column in zip(*table, strict=True)]

    def padded(column: int, cell: str) -> str:
        spaces = " " * (widths[column] - display_width(cell))
        return spaces + cell if numeric and column else cell + spaces

    return [(" " * gap).join(padded(*each) for each in enumerate(row)).rstrip() for row in table]

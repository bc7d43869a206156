"""Prints reports as tables or as JSON."""

from collections.abc import Iterable, Sequence

import click


def print_json(document: object) -> None:
    import json  # not needed for `--help`, which imports every command

    click.echo(json.dumps(document, indent=2, default=str))


def print_table(rows: Iterable[Sequence[str]]) -> None:
    """Print rows in aligned columns."""
    table = list(rows)
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    for row in table:
        click.echo("  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)).rstrip())

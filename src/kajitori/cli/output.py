"""Prints reports as tables or as JSON."""

from collections.abc import Iterable, Sequence

import click

from kajitori.kit.tables import aligned


def print_json(document: object) -> None:
    import json  # not needed for `--help`, which imports every command

    click.echo(json.dumps(document, indent=2, default=str))


def print_table(rows: Iterable[Sequence[str]]) -> None:
    """Print rows in aligned columns."""
    for line in aligned(rows):
        click.echo(line)

"""Asks before a command destroys data. Without a terminal the command only reports what it does."""

import sys

import click

from kajitori.cli.interface import CommandError


def confirm(warning: str, question: str, *, yes: bool) -> None:
    """Print the warning and, on a terminal, wait for consent. Raises CommandError or click.Abort without it."""
    click.echo(warning, err=True)
    on_terminal = all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stderr))
    if on_terminal and not yes and not click.confirm(question, err=True):
        raise CommandError("cancelled: nothing was changed")

"""How a running command reaches the user: progress, warnings and confirmation, all on standard error.

Commands use nothing else for output. Results are return values, which `cli/commands/` prints. Standard library only,
because the supervisor imports it.
"""

import sys

from kajitori.kit.errors import CommandError


def progress(text: str) -> None:
    if sys.stderr is not None:
        print(text, file=sys.stderr, flush=True)


def warn(text: str) -> None:
    progress(f"warning: {text}")


def is_interactive() -> bool:
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stderr))


def confirm(warning: str, question: str, *, yes: bool) -> None:
    """Print the warning and, on a terminal, ask for confirmation. Raises CommandError if the user declines."""
    progress(warning)
    if is_interactive() and not yes:
        import click

        if not click.confirm(question, err=True):
            raise CommandError("canceled: nothing was changed")

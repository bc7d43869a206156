"""Errors in a Dockerfile or an ignore file, with their position."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kajitori.kit.errors import CommandError


class Rejected(Exception):
    """An instruction or pattern is invalid or unsupported. The message has the reason and the fix."""


@contextmanager
def at_line(path: Path, line: int) -> Iterator[None]:
    """Turns `Rejected` into a CommandError that names the line."""
    try:
        yield
    except Rejected as error:
        raise CommandError(f"{path}:{line}: " + str(error)) from None

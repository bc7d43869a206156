"""Walks a directory tree that others write to meanwhile, to any depth."""

import os
from collections.abc import Generator
from pathlib import Path
from typing import NamedTuple

_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC


class Visit(NamedTuple):
    descriptor: int
    """The open directory. It is closed when the walk goes on."""
    status: os.stat_result
    subdirectories: list[str]
    """The caller adds the names that the walk is to enter."""


def walk_directories(root: Path) -> Generator[Visit]:
    """Visit `root` and the directories below it, depth first. Only `root` may be a link. Raises OSError.

    The walk uses descriptors, because a path has a limited length, and a container may replace its directories by
    links. It keeps only the current directory open and returns through `..`, so that no depth exhausts the descriptors.
    """
    here = os.open(root, _DIRECTORY)
    try:
        levels = [Visit(here, os.fstat(here), [])]
        yield levels[-1]
        while levels[-1].subdirectories or len(levels) > 1:
            if levels[-1].subdirectories:
                try:
                    here = _change_directory(here, levels[-1].subdirectories.pop())
                except OSError:  # it is gone, or no longer a directory
                    continue
                levels.append(Visit(here, os.fstat(here), []))
                yield levels[-1]
            else:
                here = _change_directory(here, "..")
                levels.pop()
                if not os.path.samestat(os.fstat(here), levels[-1].status):
                    raise OSError(f"a directory was moved while {root} was being read")
    finally:
        os.close(here)


def _change_directory(directory: int, name: str) -> int:
    """Opens `name` in the directory, and closes the directory if that succeeds."""
    opened = os.open(name, _DIRECTORY | os.O_NOFOLLOW, dir_fd=directory)
    os.close(directory)
    return opened

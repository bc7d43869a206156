"""Archives and copies directory trees with the host's GNU tar.

Unlike `cp` and `tarfile`, it opens each entry relative to its parent without following links, so a container that
writes to the tree meanwhile cannot redirect it to other files. Owners, modes, attributes and holes are preserved.
"""

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path

_EXACT = ("--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls")
_CHANGED = 1
"""The exit status when a file has changed or vanished while it was read."""


async def pack(directory: Path, names: Sequence[str], descriptor: int) -> None:
    """Write the entries `names` of `directory` to a file descriptor. Raises OSError."""
    words = ("--create", "--sparse", "--one-file-system", "--directory", str(directory), "--", *names)
    await _tar(words, (0, _CHANGED), stdout=descriptor)


async def unpack(descriptor: int, directory: Path) -> None:
    """Raises OSError."""
    await _tar(("--extract", "--same-permissions", "--directory", str(directory)), (0,), stdin=descriptor)


async def copy_tree(source: Path, target: Path) -> None:
    """Copy the content of `source` into the existing directory `target`. Raises OSError."""
    reading, writing = os.pipe()

    async def produce() -> None:
        try:
            await pack(source, ["."], writing)
        finally:
            os.close(writing)

    async def consume() -> None:
        try:
            await unpack(reading, target)
        finally:
            os.close(reading)

    for result in await asyncio.gather(consume(), produce(), return_exceptions=True):
        if result is not None:
            raise result


async def _tar(words: Sequence[str], fine: Sequence[int], stdin: int | None = None, stdout: int | None = None) -> None:
    process = await asyncio.create_subprocess_exec(
        "tar", "--file=-", *_EXACT, *words, stdin=stdin, stdout=stdout, stderr=asyncio.subprocess.PIPE
    )
    try:
        _, errors = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
    if process.returncode not in fine:
        raise OSError(
            f"tar failed with exit status {process.returncode}: {errors.decode(errors='replace')[:500].strip()}"
        )

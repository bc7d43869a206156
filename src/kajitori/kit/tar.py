"""Archives and copies directory trees with the host's GNU tar.

Unlike `cp` and `tarfile`, it opens each entry relative to its parent without following links, so a container that
writes to the tree meanwhile cannot redirect it to other files. Owners, modes, attributes and holes are preserved.
"""

import asyncio
import codecs
import errno
import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

PATH_BYTES_MAX = 4000
"""The longest path that tar extracts with its attributes: PATH_MAX, less the prefix that it adds to set them. It packs
paths of any length."""

_EXACT = ("--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls")
_CHANGED = 1
"""The exit status when a file has changed or vanished while it was read."""
_LOSSES = (errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS, errno.EFBIG, errno.ENAMETOOLONG)
"""These errors fail an extraction even if tar only warns, as it does for attributes and ACLs."""
_MESSAGE_CHARACTERS_MAX = 500


async def pack(entries: Sequence[tuple[Path, str]], descriptor: int) -> bool:
    """Write entries, each given by its directory and its name there, to a file descriptor. Returns whether files
    changed while they were read. Raises OSError."""
    words = ["--create", "--sparse", "--one-file-system"]
    for directory, name in entries:
        words += ("--directory", str(directory.absolute()), f"--add-file={name}")
    status, errors = await _tar(words, stdout=descriptor)
    if status not in (0, _CHANGED):
        raise _failure(status, errors)
    return status == _CHANGED


async def unpack(descriptor: int, directory: Path, entries: Sequence[str] = ()) -> None:
    """Extract these entries with their content, by default all. Raises OSError."""
    words = ("--extract", "--same-permissions", "--directory", str(directory), "--", *entries)
    status, errors = await _tar(words, stdin=descriptor)
    if status or _loss(errors):
        raise _failure(status, errors)


def paths_in(descriptor: int) -> Iterator[bytes]:
    """The paths in an archive. Raises OSError at the end if the archive is incomplete."""
    words = ("tar", "--file=-", "--list", "--quoting-style=escape")
    with subprocess.Popen(words, stdin=descriptor, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert process.stdout is not None
        for line in process.stdout:
            yield codecs.decode(line.removesuffix(b"\n"), "unicode_escape").encode("latin-1")
    if process.returncode:
        raise OSError(f"tar cannot read the archive that it wrote (exit status {process.returncode})")


async def copy_tree(source: Path, target: Path) -> None:
    """Copy the content of `source` into the existing directory `target`. Raises OSError."""
    reading, writing = os.pipe()

    async def produce() -> None:
        try:
            await pack([(source, ".")], writing)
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


async def _tar(words: Sequence[str], stdin: int | None = None, stdout: int | None = None) -> tuple[int, list[str]]:
    """Returns the exit status and the lines of standard error."""
    command, environment = ("tar", "--file=-", *_EXACT, *words), {"PATH": os.getenv("PATH", os.defpath), "LC_ALL": "C"}
    process = await asyncio.create_subprocess_exec(
        *command, stdin=stdin, stdout=stdout, stderr=asyncio.subprocess.PIPE, env=environment
    )
    try:
        _, errors = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    return process.returncode or 0, errors.decode(errors="replace").splitlines()


def _loss(errors: Sequence[str]) -> int | None:
    for line in errors:
        if " Wrote only " in line and line.endswith(" bytes"):
            return errno.ENOSPC
        for number in _LOSSES:
            if line.endswith(f": {os.strerror(number)}"):
                return number
    return None


def _failure(status: int, errors: Sequence[str]) -> OSError:
    if number := _loss(errors):
        return OSError(number, os.strerror(number))
    return OSError(f"tar failed with exit status {status}: {' '.join(errors)[:_MESSAGE_CHARACTERS_MAX]}")

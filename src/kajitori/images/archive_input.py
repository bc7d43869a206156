"""Makes an image archive readable in any order: stores a pipe's content, and decompresses it."""

import os
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import IO

from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.kit.archives import DAMAGED, HEAD_BYTES, compression_of, decompress
from kajitori.kit.disk_space import MIB
from kajitori.kit.errors import CommandError

STANDARD_INPUT = Path("-")


def shown(archive: Path) -> str:
    return "standard input" if archive == STANDARD_INPUT else str(archive)


def plain_tar(archive: Path, directory: Path, stack: ExitStack) -> Path:
    """A path at which this process can open the uncompressed archive once per node. Copies go into `directory`."""

    def temporary() -> IO[bytes]:
        return stack.enter_context(tempfile.TemporaryFile(dir=directory))

    try:
        source: IO[bytes] = sys.stdin.buffer if archive == STANDARD_INPUT else stack.enter_context(archive.open("rb"))
        if source.isatty():
            raise CommandError(f"{shown(archive)} is a terminal: use `docker save IMAGE | kajitori image load -`")
        if not source.seekable():
            source = _copied(source, temporary(), directory)
        head = os.pread(source.fileno(), HEAD_BYTES, 0)
        if not head:
            raise CommandError(f"{shown(archive)} is empty: check the command that was to write the archive")
        if compression := compression_of(head):
            source = _copied(decompress(source, compression), temporary(), directory)
    except DAMAGED as error:
        raise CommandError(f"{shown(archive)} cannot be decompressed ({error}): save the image again") from error
    except OSError as error:
        raise CommandError(about_file(error, archive)) from error
    return Path(f"/proc/self/fd/{source.fileno()}")


def _copied(source: IO[bytes], copy: IO[bytes], data_dir: Path) -> IO[bytes]:
    space = read_space_limit(Layout(data_dir))
    while piece := source.read(MIB):
        space.require(data_dir, len(piece), "the rest of the archive")
        copy.write(piece)
    copy.flush()
    copy.seek(0)
    return copy

"""Prepares an image archive for containerd: decompresses it, and leaves out the layers that a node already has."""

import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Collection
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO

from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.kit.archives import DAMAGED, HEAD_BYTES, Compression, compression_of, decompress, open_tar, scan_tar
from kajitori.kit.disk_space import MIB
from kajitori.kit.distribution import install_command
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import TRANSFER_S

STANDARD_INPUT = Path("-")
SKIPPED_BYTES_MIN = 1 << 20
"""Smaller blobs, such as manifests, are always sent."""
_ZSTD_RATIO = 3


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
        compression = compression_of(head)
        if compression is Compression.ZSTD:
            unpacked_bytes = _ZSTD_RATIO * os.fstat(source.fileno()).st_size
            read_space_limit(Layout(directory)).require(directory, unpacked_bytes, shown(archive))
            source = _unzstd(archive, source, temporary())
        elif compression:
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


def _unzstd(archive: Path, source: IO[bytes], copy: IO[bytes]) -> IO[bytes]:
    if shutil.which("zstd") is None:
        raise CommandError(f"{shown(archive)} is compressed with zstd, which is missing: {install_command('zstd')}")
    done = subprocess.run(
        ("zstd", "-dc"), stdin=source, stdout=copy, stderr=subprocess.PIPE, text=True, check=False, timeout=TRANSFER_S
    )
    if done.returncode:
        raise EOFError(done.stderr.strip())
    return copy


def loaded_bytes(archive: Path) -> int:
    """Estimate the space that a node needs for an archive: it keeps each layer, and also unpacks it."""
    size_bytes = archive.stat().st_size
    with suppress(tarfile.TarError), archive.open("rb") as file, scan_tar(file) as members:
        for member in members:
            compression = compression_of(os.pread(file.fileno(), min(member.size, HEAD_BYTES), member.offset_data))
            if compression is Compression.GZIP:  # its last bytes have the unpacked size, modulo 4 GiB
                end = os.pread(file.fileno(), 4, member.offset_data + member.size - 4)
                size_bytes += max(int.from_bytes(end, "little"), member.size)
            else:
                size_bytes += member.size * (_ZSTD_RATIO if compression is Compression.ZSTD else 1)
    return size_bytes


def write_missing(archive: Path, present: Collection[str], output: IO[bytes]) -> int:
    """Copy an OCI archive without the layers whose digests are `present`, and return how many were left out.

    With 0, nothing was written: the archive has no such layer, or is not an OCI archive.
    """
    try:
        with open_tar(archive) as source:
            members = source.getmembers()
            if "oci-layout" not in {os.path.normpath(member.name) for member in members}:
                return 0
            kept = [one for one in members if one.size < SKIPPED_BYTES_MIN or _digest(one.name) not in present]
            if len(kept) < len(members):
                with tarfile.open(fileobj=output, mode="w") as copy:
                    for member in kept:
                        copy.addfile(member, source.extractfile(member) if member.isfile() else None)
                output.flush()
            return len(members) - len(kept)
    except tarfile.TarError:
        return 0  # containerd reports what is wrong with it


def _digest(name: str) -> str:
    return os.path.normpath(name).removeprefix("blobs/").replace("/", ":")

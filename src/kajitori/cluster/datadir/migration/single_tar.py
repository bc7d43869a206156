"""Reads the volumes in a backup of releases up to d729586a, where one tar archive has the directories of all."""

import tarfile
from collections.abc import Collection, Iterator
from pathlib import Path, PurePosixPath
from typing import IO, cast

from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE
from kajitori.cluster.datadir.archive_format import SavedVolume
from kajitori.kit import tar
from kajitori.kit.archives import scan_tar

SINGLE_TAR = "volumes.tar"
"""Its name in the backup."""


class SingleTar:
    """Call `list_volumes` before `extract`. Both raise OSError and TarError."""

    def __init__(self) -> None:
        self._members: dict[str, str] = {}
        """The name of each volume in the archive. Some releases began it with `./`."""

    def list_volumes(self, content: IO[bytes]) -> dict[str, SavedVolume]:
        """Return what the record of today's backups says about their volumes."""
        sizes: dict[str, list[int]] = {}
        image_files = set()
        with scan_tar(content) as file:
            for member in file:
                if parts := PurePosixPath(member.name).parts:
                    self._members.setdefault(parts[0], "./" * member.name.startswith("./") + parts[0])
                    sizes.setdefault(parts[0], []).append(_stored_bytes(member))
                    if parts[1:] in ((IMAGE_FILE,), (SIZE_FILE,)):
                        image_files.add(parts)
        return {
            name: SavedVolume(sum(found), len(found), is_image={(name, IMAGE_FILE), (name, SIZE_FILE)} <= image_files)
            for name, found in sizes.items()
        }

    async def extract(self, pieces: Iterator[bytes], names: Collection[str], directory: Path) -> None:
        """Create these volumes in the directory. One that was a symbolic link has been saved without its files."""
        await tar.unpack_pieces(pieces, directory, [self._members[name] for name in names])


def _stored_bytes(member: tarfile.TarInfo) -> int:
    """Return the size without holes, in whole blocks of a usual file system."""
    data = cast("list[tuple[int, int]] | None", member.sparse)
    size_bytes = member.size if data is None else sum(length for _, length in data)
    return -(-size_bytes // 4096) * 4096

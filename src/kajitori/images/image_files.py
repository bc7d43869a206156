"""The files of an image archive, or of a directory with the same layout. Several threads may read them at once."""

import posixpath
import tarfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import IO, Protocol

from kajitori.kit.archives import open_tar

_LINKS_MAX = 8


class ImageFiles(Protocol):
    def size(self, name: str) -> int | None:
        """None if there is no such file."""

    def open(self, name: str) -> AbstractContextManager[IO[bytes]]: ...


class DirectoryFiles:
    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def size(self, name: str) -> int | None:
        path = self._directory / posixpath.normpath(f"/{name}").lstrip("/")
        return path.stat().st_size if path.is_file() else None

    def open(self, name: str) -> IO[bytes]:
        if self.size(name) is None:
            raise KeyError(name)
        return (self._directory / posixpath.normpath(f"/{name}").lstrip("/")).open("rb")


class TarFiles:
    """Reads only the headers of an uncompressed archive until a file is opened."""

    def __init__(self, archive: Path) -> None:
        self._archive = archive
        with open_tar(archive) as opened:
            self._members = {posixpath.normpath(member.name): member for member in opened}

    def size(self, name: str) -> int | None:
        member = self._find(name)
        return member.size if member else None

    @contextmanager
    def open(self, name: str) -> Iterator[IO[bytes]]:
        with open_tar(self._archive) as opened:  # with a position of its own
            member = self._find(name)
            if member is None or (file := opened.extractfile(member)) is None:
                raise KeyError(name)
            yield file

    def _find(self, name: str) -> tarfile.TarInfo | None:
        """Docker saves a repeated layer as a link."""
        for _ in range(_LINKS_MAX):
            member = self._members.get(posixpath.normpath(name))
            if member is None or not (member.issym() or member.islnk()):
                return member if member and member.isfile() else None
            name = posixpath.join(posixpath.dirname(member.name) if member.issym() else "", member.linkname)
        return None


def open_files(path: Path) -> ImageFiles:
    return DirectoryFiles(path) if path.is_dir() else TarFiles(path)

"""The layer of an image's `[files]`, placed over its packages as `COPY` in a Dockerfile does."""

import os
import posixpath
import stat
import tarfile
from collections.abc import Iterable, Iterator
from pathlib import Path

from kajitori.kit.errors import CommandError

_LINKS_MAX = 40
"""The kernel's limit on symbolic links in one path."""
_WHITEOUT = ".wh."


def walk(source: Path) -> Iterator[tuple[Path, str]]:
    """The source and everything below it, each with its relative path. Only a link that is the source is followed."""

    def below(path: Path, relative: str) -> Iterator[tuple[Path, str]]:
        yield path, relative
        if stat.S_ISDIR(path.lstat().st_mode):
            for child in sorted(path.iterdir()):
                yield from below(child, posixpath.join(relative, child.name))

    return below(source.resolve(), "")


class _Tree:
    """The paths of the image so far, without their leading slash."""

    def __init__(self, packages: Path | None) -> None:
        self.directories = {""}
        self.links: dict[str, str] = {}
        self.files: set[str] = set()
        if packages is not None:
            with tarfile.open(packages) as layer:
                for entry in layer:
                    self.add(posixpath.normpath(f"/{entry.name}").lstrip("/"), entry)

    def add(self, name: str, entry: tarfile.TarInfo) -> None:
        self.links.pop(name, None)
        if entry.issym():
            self.links[name] = entry.linkname
        else:
            (self.directories if entry.isdir() else self.files).add(name)
        while (name := posixpath.dirname(name)) not in self.directories:
            self.directories.add(name)

    def resolve(self, path: str) -> str:
        """The path with all links followed, never above the image's root. Raises ValueError."""
        found, rest, links = "", path.split("/"), 0
        while rest:
            part = rest.pop(0)
            if part in ("", "."):
                continue
            if found in self.files:
                raise ValueError(f"/{found} is a file")
            name = posixpath.dirname(found) if part == ".." else posixpath.join(found, part)
            if (target := self.links.get(name)) is None:
                found = name
            elif (links := links + 1) > _LINKS_MAX:
                raise ValueError(f"the links at /{name} form a loop")
            else:
                found, rest = "" if target.startswith("/") else found, [*target.split("/"), *rest]
        return found

    def exists(self, path: str) -> bool:
        try:
            name = self.resolve(path)
        except ValueError:
            return False
        return name in self.files or name in self.directories

    def place(self, path: str, *, is_directory: bool) -> str:
        """The name of an entry in the layer. A directory merges with the one that a link leads to; a file replaces a
        link. Raises ValueError."""
        parent, base = posixpath.split(path)
        if (parent := self.resolve(parent)) in self.files:
            raise ValueError(f"/{parent} is a file")
        name = self.resolve(path) if is_directory else posixpath.join(parent, base)
        if base.startswith(_WHITEOUT):
            raise ValueError(f"in an image, a name that starts with {_WHITEOUT} deletes a file")
        if name in (self.files if is_directory else self.directories):
            raise ValueError(f"/{name} is a {'file' if is_directory else 'directory'}")
        return name


def write_files_layer(
    files: Iterable[tuple[Path, str]], packages: Path | None, output: Path, unmasked: int = 0
) -> list[str]:
    """Files belong to root and keep their modes, plus those bits of `unmasked` that their owner has. Equal files give
    equal bytes. Returns warnings."""
    tree, warnings = _Tree(packages), []
    added: dict[str, Path] = {}
    with tarfile.open(output, "w") as layer:
        for source, target in files:
            try:
                is_into = not source.is_dir() and (target.endswith("/") or tree.resolve(target) in tree.directories)
                start = posixpath.join(target, source.name) if is_into else target
                for path, relative in walk(source):
                    name = _add(layer, tree, path, posixpath.join(start, relative) if relative else start, unmasked)
                    if name in added:
                        warnings.append(f"{path} replaces {added[name]} at /{name}")
                    if name:
                        added[name] = path
            except ValueError as wrong:
                raise CommandError(f"{source} cannot be copied to {target}: {wrong}") from None
    dangling = [name for name in added if name in tree.links and not tree.exists(name)]
    return warnings + [f"/{name} is a link to {tree.links[name]}, which is not in the image" for name in dangling]


def _add(layer: tarfile.TarFile, tree: _Tree, path: Path, target: str, unmasked: int) -> str:
    """The name of the new entry; empty for a directory and for a socket."""
    mode = os.lstat(path).st_mode
    name = tree.place(target, is_directory=stat.S_ISDIR(mode))
    # An existing directory keeps its owner and mode, such as those of /tmp.
    if name in tree.directories or stat.S_ISSOCK(mode):
        return ""
    entry = layer.gettarinfo(path, name)
    entry.uid = entry.gid = entry.mtime = 0
    entry.mode |= (entry.mode >> 6 & 0o7) * 0o011 & unmasked
    entry.uname = entry.gname = "root"
    if entry.isreg():
        with path.open("rb") as content:
            layer.addfile(entry, content)
    else:
        layer.addfile(entry)
    tree.add(name, entry)
    return "" if entry.isdir() else name

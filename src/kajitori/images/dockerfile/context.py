"""The build context: the files of a directory that its ignore file leaves, and copies of them for one instruction."""

import hashlib
import os
import posixpath
import re
import shutil
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.ignore import Matches, Patterns, clean, regex_matcher

LINKS_MAX = 255


class Context:
    """Paths are relative to the root, which is "". Methods raise Rejected and OSError."""

    def __init__(self, root: Path, ignored: Patterns, scratch: Path) -> None:
        """`scratch` receives the copies, and is left out if it is inside the context."""
        self.root = root.resolve()
        self._ignored = ignored
        self._scratch = str(scratch.resolve())

    def below(self, directory: str) -> Iterator[str]:
        """All paths below a directory, each directory before its content."""
        return self._walk(directory, self._match(directory)[1])

    def _walk(self, directory: str, parent: Matches) -> Iterator[str]:
        with os.scandir(self.root / directory) as entries:
            children = sorted((e.name, e.is_dir(follow_symlinks=False)) for e in entries if e.path != self._scratch)
        for name, is_directory in children:
            path = posixpath.join(directory, name)
            is_ignored, matches = self._ignored.match(path, parent)
            if not is_ignored:
                yield path
            if is_directory and not is_ignored:
                yield from self._walk(path, matches)
            elif is_directory and self._ignored.may_except_below(path):
                excepted = self._walk(path, matches)
                if (first := _first(excepted)) is not None:
                    yield from (path, first)
                    yield from excepted

    def _match(self, path: str) -> tuple[bool, Matches]:
        result: tuple[bool, Matches] = (False, ())
        for each in _prefixes(path):
            result = self._ignored.match(each, result[1])
        return result

    def _has(self, path: str) -> bool:
        if not os.path.lexists(self.root / path):
            return False
        is_ignored, matches = self._match(path)
        if is_ignored and self._is_directory(path) and self._ignored.may_except_below(path):
            return _first(self._walk(path, matches)) is not None
        return not is_ignored

    def _is_directory(self, path: str) -> bool:
        return stat.S_ISDIR((self.root / path).lstat().st_mode)

    def resolve(self, source: str) -> str:
        """Follow symbolic links as if the context were the root directory, so that none leads out of it."""
        resolved, remaining, links = "", clean(f"/{source}").split("/"), 0
        while remaining:
            name = remaining.pop(0)
            path = clean(f"/{resolved}/{name}")[1:]
            if not self._has(path):
                exists = os.path.lexists(self.root / path)
                why = "the ignore file excludes it" if exists else f"{self.root / path} does not exist"
                raise Rejected(f"{source} is not in the build context: {why}")
            if not (self.root / path).is_symlink():
                resolved = path
                continue
            if (links := links + 1) > LINKS_MAX:
                raise Rejected(f"{source} leads through too many symbolic links")
            target = str((self.root / path).readlink())
            resolved, remaining = "" if target.startswith("/") else resolved, target.split("/") + remaining
        return resolved

    def matching(self, source: str) -> list[str]:
        """The paths that a source of COPY names. One with wildcards may name none."""
        names = clean(f"/{source}")[1:].split("/")
        first = next((index for index, name in enumerate(names) if has_wildcards(name)), None)
        if first is None:
            return ["/".join(names)]
        try:
            found = [self.resolve("/".join(names[:first]))]
        except Rejected:
            return []
        for matches in (regex_matcher(_glob_regex(name), source) for name in names[first:]):
            children = (
                posixpath.join(directory, child.name)
                for directory in filter(self._is_directory, found)
                for child in sorted((self.root / directory).iterdir())
                if matches(child.name)
            )
            found = list(filter(self._has, children))
        return found

    def copy(self, source: str, target: Path, excluded: Patterns, included: Patterns | None = None) -> None:
        """Copy a resolved path. The patterns are relative to it."""
        paths: Iterable[str] = ()
        if self._is_directory(source):
            paths = (path.removeprefix(source).lstrip("/") for path in self.below(source))
            paths = _selected(paths, excluded, included)
        directories = []
        for path in ("", *paths):
            old, new = self.root / source / path, target / path
            mode = old.lstat().st_mode
            if stat.S_ISDIR(mode):
                new.mkdir()
                directories.append((old, new))
            elif stat.S_ISREG(mode) or stat.S_ISLNK(mode):
                shutil.copy2(old, new, follow_symlinks=False)
            else:
                # Docker turns a socket into an empty file.
                os.mknod(new, stat.S_IMODE(mode) if stat.S_ISSOCK(mode) else mode, old.lstat().st_rdev)
                shutil.copystat(old, new)
        for old, new in reversed(directories):
            shutil.copystat(old, new)


def has_wildcards(source: str) -> bool:
    return re.search(r"[*?[]", re.sub(r"\\.", "", source)) is not None


def tree_digest(root: Path) -> str:
    """A digest of the names, modes and contents at and below a path."""
    digest = hashlib.sha256()
    for path in tree(root):
        mode, content = path.lstat().st_mode, ""
        if stat.S_ISREG(mode):
            with path.open("rb") as file:
                content = hashlib.file_digest(file, "sha256").hexdigest()
        elif stat.S_ISLNK(mode):
            content = str(path.readlink())
        digest.update(os.fsencode(f"{path.relative_to(root)}\0{mode}\0{content}\0"))
    return digest.hexdigest()


def tree(root: Path) -> Iterator[Path]:
    """The path and everything below it, in a fixed order and without following links."""
    yield root
    if stat.S_ISDIR(root.lstat().st_mode):
        for child in sorted(root.iterdir()):
            yield from tree(child)


def _selected(paths: Iterable[str], excluded: Patterns, included: Patterns | None) -> Iterable[str]:
    """The paths that the patterns leave, with their parent directories."""
    matches: dict[str, tuple[Matches, Matches]] = {"": ((), ())}
    selected: dict[str, None] = {}
    for path in paths:
        parent = matches[posixpath.dirname(path)]
        is_excluded, exclusions = excluded.match(path, parent[0])
        is_included, inclusions = included.match(path, parent[1]) if included else (True, ())
        matches[path] = (exclusions, inclusions)
        if is_included and not is_excluded:
            selected |= dict.fromkeys(_prefixes(path))
    return selected


def _prefixes(path: str) -> list[str]:
    names = path.split("/") if path else []
    return ["/".join(names[: count + 1]) for count in range(len(names))]


def _first(paths: Iterator[str]) -> str | None:
    """An ignored directory need not be readable."""
    try:
        return next(paths, None)
    except PermissionError:
        return None


def _glob_regex(name: str) -> str:
    """For Go's `filepath.Match`."""
    wildcards = {"*": "(?s:.*)", "?": "(?s:.)"}
    tokens = re.findall(r"\[(?:\\.|[^\]])*\]|\\.|.", name)
    return "".join(token if token[0] == "[" else wildcards.get(token) or re.escape(token[-1]) for token in tokens)

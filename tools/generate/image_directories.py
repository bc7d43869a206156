"""python -m tools.generate.image_directories debian=FILE alpine=FILE busybox=FILE: lists base images' directories.

Each FILE is a root file system as a tar archive, such as that of `docker export`. The playground's images get them.
"""

import posixpath
import re
import sys
import tarfile
from collections.abc import Iterator

from kajitori.learn.containers.bases import DIRECTORIES

_KEPT = re.compile(r"[^/]+(/[^/]+)?|(usr/local|var/(cache|lib|log|spool))/[^/]+|var/lib/apt/lists")
"""Deeper ones belong to single packages, and every container would pay for them."""
_SIMULATED = re.compile(r"(usr/)?s?bin|dev(/.*)?")
"""The playground has its own programs and devices."""


def list_directories(path: str) -> Iterator[str]:
    """Each as `PATH MODE`, and each link to one as `PATH -> TARGET`."""
    with tarfile.open(path) as archive:
        entries = {posixpath.normpath(each.name): each for each in archive}
    kept = {name for name in entries if name != "." and _KEPT.fullmatch(name) and not _SIMULATED.fullmatch(name)}
    directories = {name for name in kept if entries[name].isdir()}
    for name in sorted(kept):
        entry = entries[name]
        target = posixpath.normpath(posixpath.join("/", posixpath.dirname(name), entry.linkname))
        if entry.isdir():
            yield f"{name} {entry.mode & 0o1777:o}"
        elif entry.issym() and target[1:] in directories:
            yield f"{name} -> {target}"


if __name__ == "__main__":
    lines = ["# Written by tools/generate/image_directories.py; do not edit."]
    for base, _, file in (each.partition("=") for each in sys.argv[1:]):
        lines += [f"{base}:", *(f"- {each}" for each in list_directories(file))]
    DIRECTORIES.write_text("\n".join(lines) + "\n", "utf-8")

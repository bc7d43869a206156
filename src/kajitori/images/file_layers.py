"""Divides an image's files into layers, so that a small change leaves the large ones as they are."""

import posixpath
import tarfile
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path

from kajitori.images.sources import SourceFile

LAYER_BYTES_MIN = 1 << 20
LARGE_LAYERS_MAX = 16
"""Each layer slows down a container's search for a file."""

Files = Mapping[str, SourceFile]
"""By their names in the image, parents first."""


def split_into_layers(files: Files) -> tuple[list[Files], Files]:
    """Return a layer for each of the largest directories and files, and the top layer with the rest.

    No name is in two layers, so they can have any order. The largest comes first, because a node also unpacks all
    layers above a changed one again.
    """
    sizes, links = Counter[str](), Counter(file.inode for file in files.values())
    for name, file in files.items():
        # Hard links stay with their directory, because they save space only within one layer.
        for each in _with_parents(name if links[file.inode] == 1 else posixpath.dirname(name)):
            sizes[each] += file.size
    large = [name for name, size in sizes.items() if size >= LAYER_BYTES_MIN]
    large.sort(key=lambda name: (-sizes[name], name))
    layers: dict[str, dict[str, SourceFile]] = {name: {} for name in large[:LARGE_LAYERS_MAX]}
    top: dict[str, SourceFile] = {}
    for name, file in files.items():
        if file.is_directory and name in layers:
            top[name] = file  # several layers may have files in it, and the highest decides its mode and time
        else:
            next((layers[each] for each in _with_parents(name) if each in layers), top)[name] = file
    return sorted((layer for layer in layers.values() if layer), key=_count_bytes, reverse=True), top


def _with_parents(name: str) -> Iterator[str]:
    while name:
        yield name
        name = name.rpartition("/")[0]


def _count_bytes(files: Files) -> int:
    return sum(file.size for file in files.values())


def write_layer(files: Files, output: Path, unmasked: int) -> None:
    """Write a tar file. Files belong to root, and keep their times and modes, plus those bits of `unmasked` that their
    owner has. Equal files give equal bytes."""
    with tarfile.TarFile(output, "w", copybufsize=1 << 20) as layer:
        for name, file in files.items():
            entry = layer.gettarinfo(file.path, name)
            entry.uid = entry.gid = 0
            entry.uname = entry.gname = "root"
            entry.mtime = file.modified_s
            entry.mode |= (entry.mode >> 6 & 0o7) * 0o011 & unmasked
            if entry.isreg():
                with Path(file.path).open("rb") as content:
                    layer.addfile(entry, content)
            else:
                layer.addfile(entry)

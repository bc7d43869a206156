"""Finds unpacked layers that differ from their archive, as after a power loss. containerd would reuse them forever."""

import hashlib
import os
import time
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import IO, Any

from kajitori.images.archive_contents import UNREADABLE, ArchiveContents
from kajitori.images.node_images import NodeImages
from kajitori.kit.archives import open_tar, scan_tar
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError

_WHITEOUT = ".wh."
_ATTEMPTS = 8
"""A container in a crash loop runs for a moment now and then."""


def discard_damaged_layers(node: NodeImages, source: Path) -> bool:
    """Returns whether the archive must be imported again. containerd unpacks other images that share such a layer when
    they are next used. Raises CommandError."""
    try:
        damaged = dict(_find_damaged_layers(node, source, node.snapshots()))
    except UNREADABLE as error:  # such as layers that are compressed with zstd
        warn(f"{node.node}: the files of the image that it already had were not checked: {error}")
        return False
    if not damaged:
        return False
    file = next(iter(damaged.values()))
    for _ in range(_ATTEMPTS):
        keys = with_descendants(damaged, node.snapshots())
        if node.running_containers().isdisjoint(keys):
            progress(f"{node.node}: unpacking the image again, because {file!r} is damaged")
            node.remove_snapshots(*keys)
            return True
        time.sleep(1)
    raise CommandError(
        f"{file!r} is damaged in the image on {node.node}, and running containers use its layer: stop their pods, then "
        "load it again"
    )


def with_descendants(keys: Collection[str], parents: Mapping[str, str]) -> list[str]:
    """Children come before their parents."""
    found, generation = list[str](), set(keys)
    while generation:
        found += sorted(generation)
        generation = {key for key, parent in parents.items() if parent in generation}
    return list(dict.fromkeys(reversed(found)))


def _find_damaged_layers(node: NodeImages, source: Path, unpacked: Collection[str]) -> Iterator[tuple[str, str]]:
    """The chain ID of each, and one of its damaged files."""
    with open_tar(source) as archive:
        contents, layers = ArchiveContents(archive), dict[str, str]()
        for variant in (variant for image in contents.images() for variant in image.variants):
            layers.update(zip(contents.chain_ids(variant), variant.layers, strict=True))
        for chain_id in (each for each in layers if each in unpacked):
            with node.layer_directory(chain_id) as directory:
                file = find_damaged_file(contents.open(layers[chain_id]), directory)
            if file:
                yield chain_id, file


def find_damaged_file(layer: IO[bytes], directory: Path) -> str:
    """The name of a file of the layer that is missing or has other content in `directory`; empty without one."""
    expected: dict[str, bytes | None] = {}
    with scan_tar(layer, may_be_compressed=True) as members:
        for member in members:
            name = os.path.normpath(f"/{member.name.lstrip('/')}")
            expected.pop(name, None)
            if not Path(name).name.startswith(_WHITEOUT) and not member.isdev():
                expected[name] = _digest(members.extractfile(member)) if member.isfile() else None
    root = directory.resolve()
    return next((name for name, digest in expected.items() if _is_damaged(root / name[1:], digest)), "")


def _is_damaged(path: Path, digest: bytes | None) -> bool:
    try:
        # Below a symbolic link, which may be in a lower layer, the file was unpacked to another place.
        if os.path.realpath(path.parent) != str(path.parent) or not path.parent.is_dir():
            return False
        if digest is None:
            return not (path.is_symlink() or path.exists())
        if path.is_symlink() or not path.is_file():
            return True
        with path.open("rb") as file:
            return _digest(file) != digest
    except PermissionError:  # in a rootless cluster, a private file of one of the image's other users
        return False


def _digest(file: Any) -> bytes:
    return hashlib.file_digest(file, "sha256").digest()

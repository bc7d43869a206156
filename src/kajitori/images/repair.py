"""Finds unpacked layers that differ from their archive, as after a power loss. containerd would reuse them forever."""

import hashlib
import json
import os
import subprocess
import threading
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import IO, Any

from kajitori.images.archive_contents import UNREADABLE, Variant
from kajitori.images.image_files import ImageFiles
from kajitori.images.node_images import NodeImages
from kajitori.kit.archives import scan_tar
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.waiting import TRANSFER_S

_saving = threading.Lock()
_WHITEOUT = ".wh."
_ATTEMPTS = 8
"""A container in a crash loop runs for a moment now and then."""


class IntactLayers:
    """Remembers when each unpacked layer of a node was known to be intact and on disk. Only one whose files have
    changed since then needs to be compared with its archive."""

    def __init__(self, node: NodeImages) -> None:
        self._file = node.directory / "intact-layers.json"
        self.has_compared = False
        """Whether a layer was compared with its archive, so that its time is outdated."""
        self._times_s = self._read()

    def _read(self) -> dict[str, float]:
        try:
            return dict(json.loads(self._file.read_bytes()))
        except OSError, ValueError:
            return {}

    def is_unchanged(self, chain_id: str, directory: Path) -> bool:
        if chain_id not in self._times_s:
            return False
        newer = ("find", str(directory), "-newerct", f"@{self._times_s[chain_id]:.3f}", "-print", "-quit")
        # Its status is ignored: in a rootless cluster, the private directories of an image's users cannot be read.
        return not subprocess.run(newer, capture_output=True, timeout=TRANSFER_S).stdout

    def save(self, intact: Iterable[str], existing: Collection[str]) -> None:
        """Call this when the layers are on disk. Those that are not `existing` are forgotten."""
        gone = self._times_s.keys() - set(existing)
        with _saving:
            kept = {chain_id: time_s for chain_id, time_s in self._read().items() if chain_id not in gone}
            replace_file(self._file, json.dumps(kept | dict.fromkeys(intact, time.time())).encode())


def discard_damaged_layers(node: NodeImages, files: ImageFiles, variant: Variant, intact: IntactLayers) -> bool:
    """Check the layers of an unpacked image. Returns whether it must be imported again. containerd unpacks other images
    that share a damaged layer when they are next used. Raises CommandError."""
    try:
        damaged = dict(_find_damaged_layers(node, files, variant, intact))
    except UNREADABLE as error:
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


def _find_damaged_layers(
    node: NodeImages, files: ImageFiles, variant: Variant, intact: IntactLayers
) -> Iterator[tuple[str, str]]:
    """The chain ID of each, and one of its damaged files."""
    chain_ids = variant.chain_ids
    with node.layer_directories(chain_ids[-1]) as directories:
        by_chain_id = dict(zip(reversed(chain_ids), directories, strict=False))
        unchanged = {each for each, directory in by_chain_id.items() if intact.is_unchanged(each, directory)}
    for chain_id, name in zip(chain_ids, variant.layers, strict=True):
        if chain_id not in unchanged:
            with node.layer_directories(chain_id) as directories, files.open(name) as layer:
                file = find_damaged_file(layer, directories[0])
            intact.has_compared = True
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

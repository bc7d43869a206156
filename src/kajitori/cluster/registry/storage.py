"""Lists and removes the registry's images. This reads its files, because its API lists no image without a tag."""

import json
import os
import shutil
import subprocess
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.cluster.datadir.layout import RegistryLayout
from kajitori.cluster.registry.program import ENVIRONMENT, PROGRAM, find_program, write_configuration
from kajitori.kit.errors import CommandError
from kajitori.kit.system.sockets import short_path, unix_socket
from kajitori.kit.waiting import PROGRAM_S, TRANSFER_S, waiting_for

_MANIFESTS = "_manifests"


@dataclass(frozen=True, slots=True)
class PushedImage:
    repository: str
    digest: str
    tags: tuple[str, ...]
    variants: tuple[str, ...] = ()
    """The digests of the images that an index lists."""


def list_pushed(files: RegistryLayout) -> list[PushedImage]:
    """Raises OSError."""
    found = []
    for manifests in _find_manifest_directories(files):
        repository = str(manifests.parent.relative_to(_repositories(files)))
        tags = {link.parents[1].name: link.read_text() for link in manifests.glob("tags/*/current/link")}
        for link in manifests.glob("revisions/*/*/link"):
            digest = f"{link.parents[1].name}:{link.parent.name}"
            own_tags = sorted(tag for tag in tags if tags[tag] == digest)
            found.append(PushedImage(repository, digest, tuple(own_tags), _read_variants(files, digest)))
    return found


@contextmanager
def pausing(files: RegistryLayout) -> Iterator[None]:
    """Stop the registry meanwhile, so that no push relies on a layer that is being deleted. Raises CommandError."""
    with unix_socket() as connection:
        connection.settimeout(PROGRAM_S)
        with (
            waiting_for("the registry to pause", "see `kajitori logs registry`"),
            suppress(FileNotFoundError, ConnectionRefusedError),  # it is not running
            short_path(files.pause) as path,
        ):
            connection.connect(path)
            connection.recv(1)
        yield


def remove_pushed(files: RegistryLayout, images: Collection[PushedImage]) -> None:
    """Also deletes the layers that no other image has. Call this while `pausing`. Raises CommandError and OSError."""
    program = find_program()
    for image in images:
        manifests = _repositories(files) / image.repository / _MANIFESTS
        for tag in image.tags:
            shutil.rmtree(manifests / "tags" / tag)
        shutil.rmtree(manifests / "revisions" / image.digest.replace(":", "/"))
    write_configuration(files)
    command = (program, "garbage-collect", files.configuration)
    with waiting_for(f"`{PROGRAM} garbage-collect`"):
        done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, check=False, timeout=TRANSFER_S)
    if done.returncode:
        raise CommandError(f"the registry's layers in {files.images} cannot be freed: {done.stderr.strip()}")


def _repositories(files: RegistryLayout) -> Path:
    return files.images / "docker/registry/v2/repositories"


def _find_manifest_directories(files: RegistryLayout) -> Iterator[Path]:
    for directory, children, _ in os.walk(_repositories(files)):
        if _MANIFESTS in children:
            yield Path(directory, _MANIFESTS)
        children[:] = [name for name in children if not name.startswith("_")]  # no repository has such a name


def _read_variants(files: RegistryLayout, digest: str) -> tuple[str, ...]:
    algorithm, _, number = digest.partition(":")
    blob = _repositories(files).with_name("blobs") / algorithm / number[:2] / number / "data"
    try:
        return tuple(each["digest"] for each in json.loads(blob.read_bytes()).get("manifests") or ())
    except FileNotFoundError, ValueError:  # a damaged image can still be removed
        return ()

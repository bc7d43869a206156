"""Writes OCI image archives (OCI image layout 1.0 in a tar), which `ctr images import` and others read."""

import hashlib
import io
import json
import os
import platform
import tarfile
from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from kajitori.api.values.images import full_repository, parse_image
from kajitori.kit.archives import open_tar
from kajitori.kit.errors import CommandError
from kajitori.kit.files import draft_of

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def architecture() -> str:
    """This machine's architecture, with OCI's name."""
    return _ARCHITECTURES.get(platform.machine(), platform.machine())


@dataclass(frozen=True, slots=True)
class Layer:
    """A tar file and its SHA-256."""

    path: Path
    digest: str

    @classmethod
    def of(cls, path: Path) -> "Layer":
        with path.open("rb") as file:
            return cls(path, hashlib.file_digest(file, "sha256").hexdigest())


def canonical_name(name: str) -> str:
    """The name under which containerd keeps an image: `notes:1` becomes `docker.io/library/notes:1`. A name
    without a tag or digest gets `latest`."""
    name = full_repository(name)
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def check_tags(tags: Iterable[str]) -> None:
    """Raises CommandError if a value of `-t` cannot name an image."""
    for tag in tags:
        if (image := parse_image(tag)) is None or image.digest:
            raise CommandError(f"-t {tag} is not a valid image name: use lowercase, such as web:1 or example.org/web:1")


def write_archive(output: Path, name: str, layers: Sequence[Layer], config: dict[str, Any]) -> None:
    """Write one image with one name."""
    write_image(output, [name], *describe_image(layers, config), layers)


def describe_image(layers: Sequence[Layer], config: dict[str, Any]) -> tuple[bytes, bytes]:
    """Return the blobs of an image's manifest and configuration."""
    image = {
        "architecture": architecture(),
        "os": "linux",
        "config": config,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer.digest}" for layer in layers]},
        "history": [{"created_by": "kajitori image build"} for _ in layers],
    }
    image_blob = json.dumps(image).encode()
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": descriptor_of(CONFIG_TYPE, image_blob),
        "layers": [layer_descriptor(layer) for layer in layers],
    }
    return json.dumps(manifest).encode(), image_blob


def write_image(
    output: Path,
    names: Sequence[str],
    manifest: bytes,
    config: bytes,
    layers: Iterable[Layer],
    recycled: Path | None = None,
) -> None:
    """Write one image from its blobs; the file appears either complete or not at all.

    `recycled` is an earlier archive that is changed into the new one, so that its first layers need not be written.
    """
    entry = descriptor_of(MANIFEST_TYPE, manifest)
    keys = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
    entries = [entry | {"annotations": dict.fromkeys(keys, canonical_name(name))} for name in names]
    index = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": entries}
    missing = {f"blobs/sha256/{layer.digest}": layer for layer in layers}
    # Each writer has a draft of its own: the same image may be built twice at the same time.
    with draft_of(output, 0o666) as draft:
        if recycled is not None:
            recycled.rename(draft)
            for name in _truncate_to_members(draft, missing):
                del missing[name]
        with draft.open("ab") as file, tarfile.TarFile(fileobj=file, mode="w", copybufsize=1 << 20) as archive:
            for name, layer in missing.items():
                archive.add(layer.path, name)
            _add(archive, "oci-layout", b'{"imageLayoutVersion":"1.0.0"}')
            _add(archive, "index.json", json.dumps(index).encode())
            for blob in (manifest, config):
                _add(archive, f"blobs/sha256/{hashlib.sha256(blob).hexdigest()}", blob)
        draft.rename(output)


def _truncate_to_members(path: Path, wanted: Container[str]) -> list[str]:
    """Cut an archive off before its first member that is not wanted, and return the names of those that remain."""
    kept, end = [], 0
    with suppress(tarfile.TarError), open_tar(path) as archive:
        # A member is complete if another one follows it.
        for member, following in pairwise(archive):
            if member.name not in wanted:
                break
            kept.append(member.name)
            end = following.offset
    os.truncate(path, end)
    return kept


def layer_descriptor(layer: Layer) -> dict[str, Any]:
    media_type = "application/vnd.oci.image.layer.v1.tar"
    return {"mediaType": media_type, "digest": f"sha256:{layer.digest}", "size": layer.path.stat().st_size}


def descriptor_of(media_type: str, blob: bytes) -> dict[str, Any]:
    return {"mediaType": media_type, "digest": f"sha256:{hashlib.sha256(blob).hexdigest()}", "size": len(blob)}


def _add(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    info = tarfile.TarInfo(name)
    info.size = len(content)
    info.mode = 0o644
    archive.addfile(info, io.BytesIO(content))

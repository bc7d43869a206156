"""Writes an image of buildah's storage to an OCI archive with uncompressed layers.

Exported layers are cached, because buildah needs about 10 ms per megabyte to reassemble one. It skips the layers that
an `oci:` destination has, but compresses the others, which takes four times as long. `dir:` does neither.
"""

import gzip
import json
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.images.buildah.program import Buildah
from kajitori.images.cache import mark_used
from kajitori.images.oci import CONFIG_TYPE, Layer, descriptor_of, layer_descriptor, write_image

_COMPRESSION_COST = 4
_GZIP = b"\x1f\x8b"


def export(buildah: Buildah, image_id: str, tags: Sequence[str], document: Object, archive: Path) -> None:
    """`document` is the configuration blob, except for what depends on the layers. These are cached beside the archive.

    Raises CommandError and OSError.
    """
    layers = [Layer(archive.with_name(f"layer-{each}"), each) for each in map(_hex, buildah.diff_ids(image_id))]
    cached = {layer for layer in layers if layer.path.exists()}
    for layer in cached:
        mark_used(layer.path)
    sizes = buildah.layer_sizes()
    size_of = {layer: sizes.get(f"sha256:{layer.digest}", 0) for layer in layers}
    missing_bytes = sum(size for layer, size in size_of.items() if layer not in cached)
    with tempfile.TemporaryDirectory(dir=archive.parent) as name:
        pushed = None
        if cached and missing_bytes * _COMPRESSION_COST < sum(size_of.values()):
            pushed = _push_missing(buildah, image_id, Path(name, "oci"), cached)
        blobs, manifest = pushed or _push_all(buildah, image_id, Path(name, "dir"))
        for layer, descriptor in zip(layers, manifest["layers"] or (), strict=True):
            if not layer.path.exists():
                _uncompressed(blobs / _hex(descriptor["digest"])).replace(layer.path)
        built = json.loads((blobs / _hex(manifest["config"]["digest"])).read_bytes())
    config = json.dumps(
        document | {key: built[key] for key in ("created", "rootfs", "history") if key in built}
    ).encode()
    manifest["config"] = descriptor_of(CONFIG_TYPE, config)
    manifest.pop("annotations", None)  # they name an image of buildah's storage as the base
    manifest["layers"] = [layer_descriptor(layer) for layer in layers]
    write_image(archive, tags, json.dumps(manifest, separators=(",", ":")).encode(), config, layers)


def _push_all(buildah: Buildah, image_id: str, directory: Path) -> tuple[Path, Object]:
    """Returns the directory of the blobs, and the manifest."""
    buildah.run("push", "--quiet", "--disable-compression", "--format=oci", image_id, f"dir:{directory}")
    return directory, json.loads((directory / "manifest.json").read_bytes())


def _push_missing(buildah: Buildah, image_id: str, directory: Path, cached: set[Layer]) -> tuple[Path, Object] | None:
    """Like `_push_all`. None if that is needed after all: for an unusual path, file system or compression."""
    blobs = directory / "blobs" / "sha256"
    if ":" in str(directory):
        return None
    blobs.mkdir(parents=True)
    try:
        for layer in cached:
            (blobs / layer.digest).hardlink_to(layer.path)
    except OSError:
        return None
    buildah.run("push", "--quiet", "--format=oci", image_id, f"oci:{directory}")
    (entry,) = json.loads((directory / "index.json").read_bytes())["manifests"]
    manifest = json.loads((blobs / _hex(entry["digest"])).read_bytes())
    is_readable = all(each["mediaType"].endswith((".tar", "+gzip")) for each in manifest["layers"])
    return (blobs, manifest) if is_readable else None


def _uncompressed(blob: Path) -> Path:
    """The media type is no guide: buildah keeps that of a pulled layer even if it writes the layer uncompressed."""
    with blob.open("rb") as file:
        if file.read(len(_GZIP)) != _GZIP:
            return blob
    plain = blob.with_suffix(".tar")
    with gzip.open(blob) as source, plain.open("wb") as target:
        shutil.copyfileobj(source, target)
    return plain


def _hex(digest: str) -> str:
    return digest.removeprefix("sha256:")

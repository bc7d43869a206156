"""Adds an image of buildah's storage to the cache, with uncompressed layers.

Only new layers are exported, because buildah needs about 10 ms per megabyte to reassemble one. It skips the layers that
an `oci:` destination has, but compresses the others, which takes four times as long. `dir:` does neither.
"""

import gzip
import json
import shutil
from collections.abc import Sequence
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.images.buildah.program import Buildah
from kajitori.images.cache import ImageCache
from kajitori.images.oci import Layer, layer_descriptor, manifest_of
from kajitori.images.oci_layout import ImageLayout, add_image

_COMPRESSION_COST = 4
_GZIP = b"\x1f\x8b"


def export(buildah: Buildah, image_id: str, tags: Sequence[str], document: Object, cache: ImageCache) -> ImageLayout:
    """`document` is the configuration blob, except for what depends on the layers. Raises CommandError and OSError."""
    digests = list(map(_hex, buildah.diff_ids(image_id)))
    cached = {digest: layer for digest in digests if (layer := cache.find_blob(digest))}
    sizes = buildah.layer_sizes()
    size_of = {digest: sizes.get(f"sha256:{digest}", 0) for digest in digests}
    missing_bytes = sum(size for digest, size in size_of.items() if digest not in cached)
    cache.make_room(missing_bytes)

    pushed = None
    if cached and missing_bytes * _COMPRESSION_COST < sum(size_of.values()):
        pushed = _push_missing(buildah, image_id, cache.new_directory() / "oci", set(cached.values()))
    blobs, manifest = pushed or _push_all(buildah, image_id, cache.new_directory() / "dir")
    for digest, descriptor in zip(digests, manifest["layers"] or (), strict=True):
        if digest not in cached:
            cached[digest] = cache.move_in(_uncompressed(blobs / _hex(descriptor["digest"])), digest)

    built = json.loads((blobs / _hex(manifest["config"]["digest"])).read_bytes())
    of_layers = {key: built[key] for key in ("created", "rootfs", "history") if key in built}
    config = json.dumps(document | of_layers).encode()
    return add_image(cache, tags, manifest_of(config, [layer_descriptor(cached[each]) for each in digests]), config)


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

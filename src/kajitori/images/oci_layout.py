"""An image of the cache, as a directory with the OCI image layout. Its blobs are those of the cache."""

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.images.archive_contents import UNREADABLE, ArchiveContents, ArchivedImage
from kajitori.images.cache import ImageCache, cache_key, mark_used
from kajitori.images.image_files import open_files
from kajitori.images.oci import (
    LAYOUT_VERSION,
    MANIFEST_TYPE,
    NAME_KEYS,
    Layer,
    descriptor_of,
    index_of,
    layer_descriptor,
    manifest_of,
    write_image,
)
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError


@dataclass(frozen=True, slots=True)
class ImageLayout:
    """A directory with exactly one image, which may have several names. Methods raise OSError."""

    directory: Path

    def blob(self, digest: str) -> Path:
        return self.directory / "blobs" / digest.replace(":", "/")

    @property
    def _entries(self) -> list[Object]:
        return list(json.loads((self.directory / "index.json").read_bytes())["manifests"])

    @property
    def names(self) -> list[str]:
        return [each["annotations"][NAME_KEYS[0]] for each in self._entries]

    @property
    def manifest_digest(self) -> str:
        return str(self._entries[0]["digest"])

    @property
    def manifest(self) -> Object:
        manifest: Object = json.loads(self.blob(self.manifest_digest).read_bytes())
        return manifest

    @property
    def image_id(self) -> str:
        return str(self.manifest["config"]["digest"]).removeprefix("sha256:")

    @property
    def platform(self) -> Platform:
        return Platform.of(json.loads(self.blob(f"sha256:{self.image_id}").read_bytes()))

    @property
    def layers(self) -> list[Layer]:
        return [
            Layer(self.blob(each["digest"]), each["digest"].removeprefix("sha256:")) for each in self.manifest["layers"]
        ]

    @property
    def blobs(self) -> list[Path]:
        """The manifest, the configuration and the layers."""
        documents = (self.manifest_digest, f"sha256:{self.image_id}")
        return [*map(self.blob, documents), *(each.path for each in self.layers)]

    def write_archive(self, archive: Path, names: Sequence[str]) -> None:
        manifest, config, *_ = self.blobs
        write_image(archive, names, manifest.read_bytes(), config.read_bytes(), self.layers)


def find_image(cache: ImageCache, name: str) -> ImageLayout | None:
    """The image that the cache has under this name, unless a part of it was removed."""
    layout = ImageLayout((cache.directory / name).resolve())
    with suppress(OSError, ValueError):
        if all(map(mark_used, (layout.directory, *layout.blobs))):
            return ImageLayout(cache.directory / layout.directory.name)
    return None


def add_image(cache: ImageCache, names: Sequence[str], manifest: bytes, config: bytes) -> ImageLayout:
    """Add an image whose layers the cache has."""
    cache.add_document(config)
    name = f"image-{cache_key(cache.add_document(manifest).digest, *names)}"
    if found := find_image(cache, name):
        return found

    draft = cache.new_directory()
    (draft / "blobs").symlink_to("../blobs")
    (draft / "oci-layout").write_bytes(LAYOUT_VERSION)
    (draft / "index.json").write_bytes(index_of((descriptor_of(MANIFEST_TYPE, manifest), each) for each in names))
    cache.remove([cache.directory / name])  # a power failure may have left it empty
    with suppress(OSError):  # another build was faster
        draft.rename(cache.directory / name)
    return ImageLayout(cache.directory / name)


def copy_image(
    cache: ImageCache, contents: ArchiveContents, image: ArchivedImage, platform: Platform, names: Sequence[str]
) -> ImageLayout:
    """Add the variant for `platform`, or else the first. Only the layers that the cache lacks are read. Raises one of
    UNREADABLE."""
    if not image.variants:
        raise ValueError("it has no complete image")
    variant = next((each for each in image.variants if platform.accepts(each.platform)), image.variants[0])

    layers = []
    for name, digest in zip(variant.layers, contents.layer_digests(variant), strict=True):
        if (layer := cache.find_blob(digest.removeprefix("sha256:"))) is None:
            with contents.files.open(name) as content:
                layer = cache.copy_in(content, contents.files.size(name) or 0)
        layers.append(layer_descriptor(layer))
    return add_image(cache, names, manifest_of(variant.config, layers), variant.config)


def unpack(cache: ImageCache, source: Path, platform: Platform, names: Sequence[str]) -> ImageLayout:
    """Add the first image of an archive or a layout, as `copy_image` does. Raises CommandError."""
    try:
        contents = ArchiveContents(open_files(source))
        return copy_image(cache, contents, next(iter(contents.images()), ArchivedImage([])), platform, names)
    except UNREADABLE as error:
        raise CommandError(f"the image archive {source} cannot be read: {error}") from error

"""Takes one image out of an OCI or Docker archive, into a directory with the OCI image layout."""

import hashlib
import json
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from kajitori.api.meta import Object
from kajitori.images.archive_contents import UNREADABLE, ArchiveContents
from kajitori.images.oci import CONFIG_TYPE, MANIFEST_TYPE, Layer, descriptor_of, layer_descriptor, write_image
from kajitori.images.platforms import Platform
from kajitori.kit.archives import HEAD_BYTES, Compression, compression_of, open_tar
from kajitori.kit.errors import CommandError

_SUFFIXES: dict[Compression | None, str] = {Compression.GZIP: "+gzip", Compression.ZSTD: "+zstd"}


@dataclass(frozen=True, slots=True)
class ImageLayout:
    """A directory with exactly one image."""

    directory: Path

    def blob(self, digest: str) -> Path:
        return self.directory / "blobs" / digest.replace(":", "/")

    @property
    def manifest_digest(self) -> str:
        return str(json.loads((self.directory / "index.json").read_bytes())["manifests"][0]["digest"])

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

    def write_archive(self, archive: Path, names: Sequence[str]) -> None:
        manifest, config = self.blob(self.manifest_digest), self.blob(f"sha256:{self.image_id}")
        write_image(archive, names, manifest.read_bytes(), config.read_bytes(), self.layers)


def unpack(archive: Path, platform: Platform, directory: Path) -> ImageLayout:
    """The archive has one image. If it has no variant for `platform`, the first is taken. Raises CommandError."""
    layout = ImageLayout(directory)
    layout.blob("sha256").mkdir(parents=True)
    try:
        with open_tar(archive) as source:
            files = ArchiveContents(source)
            if not (variants := [variant for image in files.images() for variant in image.variants]):
                raise ValueError("it has no complete image")
            chosen = next((variant for variant in variants if platform.accepts(variant.platform)), variants[0])
            manifest = {
                "schemaVersion": 2,
                "mediaType": MANIFEST_TYPE,
                "config": _stored(layout, CONFIG_TYPE, files.open(chosen.config).read()),
                "layers": [_stored_layer(layout, files.open(name)) for name in chosen.layers],
            }
    except UNREADABLE as error:
        raise CommandError(f"the image archive {archive} cannot be read: {error}") from error
    index = {"schemaVersion": 2, "manifests": [_stored(layout, MANIFEST_TYPE, json.dumps(manifest).encode())]}
    (directory / "oci-layout").write_text('{"imageLayoutVersion":"1.0.0"}')
    (directory / "index.json").write_text(json.dumps(index))
    return layout


def _stored(layout: ImageLayout, media_type: str, content: bytes) -> Object:
    layout.blob(f"sha256:{hashlib.sha256(content).hexdigest()}").write_bytes(content)
    return descriptor_of(media_type, content)


def _stored_layer(layout: ImageLayout, content: IO[bytes]) -> Object:
    draft, head = layout.directory / "layer", content.read(HEAD_BYTES)
    with draft.open("wb") as file:
        file.write(head)
        shutil.copyfileobj(content, file, 1 << 20)
    layer = Layer.of(draft)
    descriptor = layer_descriptor(layer)
    draft.replace(layout.blob(descriptor["digest"]))
    compression = _SUFFIXES.get(compression_of(head), "")
    return descriptor | {"mediaType": descriptor["mediaType"] + compression}

"""Takes one image out of an OCI or Docker archive, into a directory with the OCI image layout."""

import hashlib
import json
import posixpath
import shutil
import tarfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from kajitori.api.meta import Object
from kajitori.app.image.oci import CONFIG_TYPE, MANIFEST_TYPE, Layer, descriptor_of, layer_descriptor
from kajitori.app.image.platforms import Platform
from kajitori.cli.interface import CommandError

INDEX_DEPTH_MAX = 4
_COMPRESSIONS = {b"\x1f\x8b": "+gzip", b"\x28\xb5\x2f\xfd": "+zstd"}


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


def unpack(archive: Path, platform: Platform, directory: Path) -> ImageLayout:
    """The archive has one image. If it has no variant for `platform`, the first is taken. Raises CommandError."""
    layout = ImageLayout(directory)
    layout.blob("sha256").mkdir(parents=True)
    try:
        with tarfile.open(archive, "r:") as source:
            files = _Files(source)
            images = list(files.images())
            if not images:
                raise ValueError("it has no complete image")
            config, layers = next(
                (each for each in images if platform.accepts(Platform.of(files.json(each[0])))), images[0]
            )
            manifest = {
                "schemaVersion": 2,
                "mediaType": MANIFEST_TYPE,
                "config": _stored(layout, CONFIG_TYPE, files.open(config).read()),
                "layers": [_stored_layer(layout, files.open(name)) for name in layers],
            }
    except (tarfile.TarError, ValueError, KeyError, TypeError) as error:
        raise CommandError(f"the image archive {archive} cannot be read: {error}") from error
    index = {"schemaVersion": 2, "manifests": [_stored(layout, MANIFEST_TYPE, json.dumps(manifest).encode())]}
    (directory / "oci-layout").write_text('{"imageLayoutVersion":"1.0.0"}')
    (directory / "index.json").write_text(json.dumps(index))
    return layout


class _Files:
    def __init__(self, archive: tarfile.TarFile) -> None:
        self._archive = archive
        self._members = {posixpath.normpath(member.name): member for member in archive}

    def open(self, name: str) -> IO[bytes]:
        if (file := self._archive.extractfile(self._members[name])) is None:
            raise ValueError(f"{name} is not a file")
        return file

    def json(self, name: str) -> Object:
        document: Object = json.load(self.open(name))
        return document

    def images(self) -> Iterator[tuple[str, list[str]]]:
        """The files of the configuration and of the layers, for each image whose content is complete."""
        if "index.json" in self._members:
            found = list(self._images_of(self.json("index.json"), 0))
        else:
            found = [(each["Config"], each["Layers"] or []) for each in json.load(self.open("manifest.json"))]
        return ((config, layers) for config, layers in found if {config, *layers} <= self._members.keys())

    def _images_of(self, document: Object, depth: int) -> Iterator[tuple[str, list[str]]]:
        if "config" in document:
            yield _file(document["config"]), [_file(each) for each in document.get("layers") or ()]
        for entry in document.get("manifests", ()) if depth < INDEX_DEPTH_MAX else ():
            is_attestation = Platform.of(entry.get("platform") or {}).os == "unknown"
            if _file(entry) in self._members and not is_attestation:
                yield from self._images_of(self.json(_file(entry)), depth + 1)


def _file(descriptor: Object) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")


def _stored(layout: ImageLayout, media_type: str, content: bytes) -> Object:
    layout.blob(f"sha256:{hashlib.sha256(content).hexdigest()}").write_bytes(content)
    return descriptor_of(media_type, content)


def _stored_layer(layout: ImageLayout, content: IO[bytes]) -> Object:
    draft, head = layout.directory / "layer", content.read(4)
    with draft.open("wb") as file:
        file.write(head)
        shutil.copyfileobj(content, file, 1 << 20)
    layer = Layer.of(draft)
    descriptor = layer_descriptor(layer)
    draft.replace(layout.blob(descriptor["digest"]))
    compression = next((suffix for magic, suffix in _COMPRESSIONS.items() if head.startswith(magic)), "")
    return descriptor | {"mediaType": descriptor["mediaType"] + compression}

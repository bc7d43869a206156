"""The images in an OCI or Docker archive: their names, and the platforms whose content is there."""

import hashlib
import json
import re
import tarfile
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Any

from kajitori.api.meta import Object
from kajitori.images.image_files import ImageFiles
from kajitori.images.oci import NAME_KEYS
from kajitori.images.platforms import Platform
from kajitori.kit.archives import HEAD_BYTES, TooLarge, compression_of

_BLOB_PATH = re.compile(r"blobs/(\w+)/([0-9a-f]+)")
INDEX_DEPTH_MAX = 4
DOCUMENTS_MAX = 10_000
DOCUMENT_BYTES_MAX = 16 << 20
ALL_DOCUMENTS_BYTES_MAX = 64 << 20
UNREADABLE = (tarfile.TarError, ValueError, LookupError, TypeError, AttributeError, RecursionError)
"""The errors of an archive that is damaged, or has another format."""


@dataclass(frozen=True, slots=True)
class Variant:
    """An image for one platform."""

    platform: Platform
    config: bytes
    layers: list[str]
    """Their paths in the archive."""
    diff_ids: list[str]
    """Their digests without compression."""

    @property
    def image_id(self) -> str:
        return f"sha256:{hashlib.sha256(self.config).hexdigest()}"

    @property
    def chain_ids(self) -> list[str]:
        """The ID of each layer together with those below it (OCI image specification, "Layer ChainID")."""

        def chain(below: str, layer: str) -> str:
            return "sha256:" + hashlib.sha256(f"{below} {layer}".encode()).hexdigest()

        return list(accumulate(self.diff_ids, chain))


@dataclass(slots=True)
class ArchivedImage:
    names: list[str]
    """As the archive has them."""
    descriptor: Object | None = None
    """That of its manifest or index. Docker's older format has neither."""
    is_index: bool = False
    variants: list[Variant] = field(default_factory=list)
    blobs: set[str] = field(default_factory=set)
    """The digests of what the descriptor refers to, as far as the archive has it."""


class ArchiveContents:
    """Methods raise one of UNREADABLE, and OSError."""

    def __init__(self, files: ImageFiles) -> None:
        self.files = files
        self._documents_read = 0
        self._bytes_read = 0

    def images(self) -> list[ArchivedImage]:
        if self.files.size("index.json") is not None:
            by_digest: dict[str, ArchivedImage] = {}
            for entry in self._json("index.json")["manifests"]:
                image = self.image_of(entry)
                if (first := by_digest.setdefault(entry["digest"], image)) is not image:
                    first.names += image.names
            return list(by_digest.values())
        if self.files.size("manifest.json") is None:
            raise ValueError("it has neither index.json nor manifest.json")
        return [
            ArchivedImage(
                list(each.get("RepoTags") or ()), variants=[self._variant(each["Config"], each["Layers"] or [])]
            )
            for each in self._json("manifest.json")
        ]

    def image_of(self, descriptor: Object) -> ArchivedImage:
        annotations = descriptor.get("annotations") or {}
        names = [str(annotations[key]) for key in NAME_KEYS if annotations.get(key)]
        image = ArchivedImage(names[:1], {key: value for key, value in descriptor.items() if key != "annotations"})
        self._follow(descriptor, image, 0)
        return image

    def layer_digests(self, variant: Variant) -> list[str]:
        """The digests of the layers as they are stored. Only a compressed layer of Docker's older format is read."""
        digests = []
        for name, diff_id in zip(variant.layers, variant.diff_ids, strict=True):
            if named := _BLOB_PATH.fullmatch(name):
                digests.append(":".join(named.groups()))
                continue
            with self.files.open(name) as file:
                is_compressed = compression_of(file.read(HEAD_BYTES)) is not None
                file.seek(0)
                digests.append(_digest_of(file) if is_compressed else diff_id)
        return digests

    def _follow(self, descriptor: Object, image: ArchivedImage, depth: int) -> None:
        """Add to the image what the descriptor refers to."""
        if self.files.size(blob_path(descriptor["digest"])) is None:
            return
        if depth > INDEX_DEPTH_MAX:
            raise TooLarge(f"its indexes are nested more than {INDEX_DEPTH_MAX} levels deep")
        image.blobs.add(descriptor["digest"])
        document = self._json(blob_path(descriptor["digest"]))
        image.is_index |= "manifests" in document
        for child in document.get("manifests") or ():
            self._follow(child, image, depth + 1)
        if "config" not in document:
            return

        config, layers = document["config"]["digest"], [each["digest"] for each in document.get("layers") or ()]
        image.blobs.update(each for each in (config, *layers) if self.files.size(blob_path(each)) is not None)
        is_attestation = Platform.of(descriptor.get("platform") or {}).os == "unknown"
        if config in image.blobs and not is_attestation:
            image.variants.append(self._variant(blob_path(config), list(map(blob_path, layers))))

    def _variant(self, config_path: str, layers: list[str]) -> Variant:
        config = self._read(config_path)
        document = json.loads(config)
        return Variant(Platform.of(document), config, layers, list(document.get("rootfs", {}).get("diff_ids") or ()))

    def _json(self, name: str) -> Any:
        return json.loads(self._read(name))

    def _read(self, name: str) -> bytes:
        self._documents_read += 1
        if self._documents_read > DOCUMENTS_MAX:
            raise TooLarge(f"it has more than {DOCUMENTS_MAX:,} manifests")
        with self.files.open(name) as file:
            content = file.read(DOCUMENT_BYTES_MAX + 1)
        if len(content) > DOCUMENT_BYTES_MAX:
            raise TooLarge(f"its {name} is larger than {DOCUMENT_BYTES_MAX >> 20} MiB")
        self._bytes_read += len(content)
        if self._bytes_read > ALL_DOCUMENTS_BYTES_MAX:
            raise TooLarge(f"its manifests are larger than {ALL_DOCUMENTS_BYTES_MAX >> 20} MiB")
        return content


def blob_path(digest: str) -> str:
    return "blobs/" + digest.replace(":", "/")


def _digest_of(file: Any) -> str:
    return f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"

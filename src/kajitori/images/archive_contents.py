"""The images in an OCI or Docker archive: their names, and the platforms whose content is there."""

import hashlib
import json
import posixpath
import tarfile
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from typing import IO, Any

from kajitori.api.meta import Object
from kajitori.images.platforms import Platform
from kajitori.kit.archives import TooLarge

INDEX_DEPTH_MAX = 4
DOCUMENTS_MAX = 10_000
DOCUMENT_BYTES_MAX = 16 << 20
ALL_DOCUMENTS_BYTES_MAX = 64 << 20
UNREADABLE = (tarfile.TarError, ValueError, LookupError, TypeError, AttributeError, RecursionError)
"""The errors of an archive that is damaged, or has another format."""
_NAMES = ("io.containerd.image.name", "org.opencontainers.image.ref.name")


@dataclass(frozen=True, slots=True)
class Variant:
    """An image for one platform, with the paths of its files in the archive."""

    platform: Platform
    config: str
    layers: list[str]


@dataclass(frozen=True, slots=True)
class ArchivedImage:
    name: str
    """Empty if it has none."""
    is_index: bool
    variants: list[Variant]


class ArchiveContents:
    """Methods raise one of UNREADABLE."""

    def __init__(self, archive: tarfile.TarFile) -> None:
        self._archive = archive
        self._members = {posixpath.normpath(member.name): member for member in archive}
        self._documents_read = 0
        self._bytes_read = 0

    def open(self, name: str) -> IO[bytes]:
        if (file := self._archive.extractfile(self._members[posixpath.normpath(name)])) is None:
            raise ValueError(f"{name} is not a file")
        return file

    def images(self) -> list[ArchivedImage]:
        if "index.json" in self._members:
            return [self._from_oci(entry) for entry in self._json("index.json")["manifests"]]
        return [
            ArchivedImage(
                (each.get("RepoTags") or [""])[0], False, [self._variant(each["Config"], each["Layers"] or [])]
            )
            for each in self._json("manifest.json")
        ]

    def chain_ids(self, variant: Variant) -> list[str]:
        """The ID of each layer together with those below it (OCI image specification, "Layer ChainID")."""

        def chain(below: str, layer: str) -> str:
            return "sha256:" + hashlib.sha256(f"{below} {layer}".encode()).hexdigest()

        return list(accumulate(self._json(variant.config)["rootfs"]["diff_ids"], chain))

    def _from_oci(self, entry: Object) -> ArchivedImage:
        annotations, kind = entry.get("annotations") or {}, entry.get("mediaType", "")
        name = next(filter(None, map(annotations.get, _NAMES)), "")
        return ArchivedImage(name, ".index." in kind or ".list." in kind, list(self._variants(entry, 0)))

    def _variants(self, entry: Object, depth: int) -> Iterator[Variant]:
        is_attestation = Platform.of(entry.get("platform") or {}).os == "unknown"
        if _path(entry) not in self._members or is_attestation:
            return
        if depth > INDEX_DEPTH_MAX:
            raise TooLarge(f"its indexes are nested more than {INDEX_DEPTH_MAX} levels deep")
        document = self._json(_path(entry))
        if "config" in document and _path(document["config"]) in self._members:
            yield self._variant(_path(document["config"]), [_path(each) for each in document.get("layers") or ()])
        for child in document.get("manifests") or ():
            yield from self._variants(child, depth + 1)

    def _variant(self, config: str, layers: list[str]) -> Variant:
        return Variant(Platform.of(self._json(config)), config, layers)

    def _json(self, name: str) -> Any:
        self._documents_read += 1
        if self._documents_read > DOCUMENTS_MAX:
            raise TooLarge(f"it has more than {DOCUMENTS_MAX:,} manifests")
        content = self.open(name).read(DOCUMENT_BYTES_MAX + 1)
        if len(content) > DOCUMENT_BYTES_MAX:
            raise TooLarge(f"its {name} is larger than {DOCUMENT_BYTES_MAX >> 20} MiB")
        self._bytes_read += len(content)
        if self._bytes_read > ALL_DOCUMENTS_BYTES_MAX:
            raise TooLarge(f"its manifests are larger than {ALL_DOCUMENTS_BYTES_MAX >> 20} MiB")
        return json.loads(content)


def _path(descriptor: Object) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")

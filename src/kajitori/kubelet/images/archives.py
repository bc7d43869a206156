"""Takes one image out of an archive, because `ctr images import` takes every image under any name that it finds there:
another node could replace images that nobody asked it for."""

import json
import posixpath
from io import BytesIO
from typing import IO, Any

from kajitori.kubelet.images.loaded import PIECE_BYTES, is_pinned_by

INDEX, LAYOUT, BLOBS = "index.json", "oci-layout", "blobs/"
NAME = "io.containerd.image.name"
"""The annotation by which containerd's own archives name an image."""
_INDEX_BYTES_MAX = 1 << 20
_PARTS_MAX = 10_000


def pass_on(archive: IO[bytes], image: str, to: IO[bytes]) -> None:
    """Writes the archive again with this image alone. Raises ValueError if it lacks the image, or is no archive."""
    import tarfile

    from kajitori.kit.archives import scan_tar

    found = False
    try:
        with (
            scan_tar(archive) as old,
            tarfile.open(fileobj=to, mode="w|", bufsize=PIECE_BYTES) as new,
        ):
            for number, part in enumerate(old):
                if number == _PARTS_MAX:
                    raise ValueError(f"the archive has more than {_PARTS_MAX} entries")
                content = old.extractfile(part) if part.isreg() else None
                if content is None:
                    continue
                if part.name == INDEX:
                    if part.size > _INDEX_BYTES_MAX:
                        raise ValueError(f"{INDEX} is longer than {_INDEX_BYTES_MAX} bytes")
                    index = json.dumps(_only(json.load(content), image)).encode()
                    found, part.size, content = True, len(index), BytesIO(index)
                elif part.name != LAYOUT and not _is_blob(part.name):
                    continue  # such as manifest.json, by which Docker names images
                new.addfile(part, content)
    except (tarfile.TarError, AttributeError, KeyError, TypeError) as error:
        raise ValueError(f"the archive cannot be read: {error!r}") from error
    if not found:
        raise ValueError(f"the archive has no {INDEX}")


def _is_blob(name: str) -> bool:
    return name.startswith(BLOBS) and posixpath.normpath(name) == name


def _only(index: Any, image: str) -> Any:
    """The index with no other image. One that is wanted by its digest must have it."""
    digest = image.partition("@")[2]
    manifests = [
        {**each, "annotations": {NAME: image}}
        for each in index["manifests"]
        if digest in ("", each["digest"])
        and ((name := (each.get("annotations") or {}).get(NAME, "")) == image or is_pinned_by(image, name, digest))
    ]
    if not manifests:
        raise ValueError(f"the archive does not have {image}")
    return {"schemaVersion": 2, "manifests": manifests}

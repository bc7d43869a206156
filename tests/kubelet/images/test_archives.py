"""A node takes only the image that it asked for out of another node's archive."""

import json
import tarfile
from io import BytesIO
from typing import Any

import pytest

from kajitori.kubelet.images.archives import INDEX, LAYOUT, NAME, pass_on

WANTED, OTHER = "docker.io/library/notes:1", "registry.k8s.io/pause:3.9"


def archive(**parts: Any) -> bytes:
    """An archive with these parts; `_` in a name stands for a slash."""
    written = BytesIO()
    with tarfile.open(fileobj=written, mode="w") as made:
        for name, content in parts.items():
            data = content if isinstance(content, bytes) else json.dumps(content).encode()
            info = tarfile.TarInfo(name.replace("_", "/"))
            info.size = len(data)
            made.addfile(info, BytesIO(data))
    return written.getvalue()


def manifest(name: str, digest: str = "sha256:aa") -> dict[str, Any]:
    return {"mediaType": "m", "digest": digest, "size": 1, "annotations": {NAME: name, "x": "y"}}


def taken(content: bytes, image: str = WANTED) -> dict[str, bytes]:
    passed = BytesIO()
    pass_on(BytesIO(content), image, passed)
    passed.seek(0)
    with tarfile.open(fileobj=passed) as found:
        return {part.name: read.read() for part in found if (read := found.extractfile(part))}


def test_export_omits_other_images() -> None:
    index = {"schemaVersion": 2, "manifests": [manifest(OTHER), manifest(WANTED)]}
    docker = [{"RepoTags": [OTHER]}]
    parts = {LAYOUT: {"imageLayoutVersion": "1.0.0"}, "blobs_sha256_aa": b"layer", INDEX: index}
    found = taken(archive(**parts, **{"manifest.json": docker, "blobs_.._manifest.json": docker}))
    assert found.keys() == {LAYOUT, "blobs/sha256/aa", INDEX}
    assert found["blobs/sha256/aa"] == b"layer"
    (only,) = json.loads(found[INDEX])["manifests"]
    assert only == {**manifest(WANTED), "annotations": {NAME: WANTED}}


def test_a_digest_finds_the_image_under_a_tag_of_its_repository_only() -> None:
    digest = f"sha256:{'b' * 64}"
    pinned = f"{WANTED.rpartition(':')[0]}@{digest}"
    assert pinned in taken(archive(**{INDEX: {"manifests": [manifest(WANTED, digest)]}}), pinned)[INDEX].decode()
    with pytest.raises(ValueError, match="does not have"):
        taken(archive(**{INDEX: {"manifests": [manifest("example.org/other:1", digest), manifest(WANTED)]}}), pinned)


def test_an_image_that_is_wanted_by_digest_must_have_it() -> None:
    pinned = f"{WANTED}@sha256:bb"
    content = archive(**{INDEX: {"manifests": [manifest(pinned, "sha256:bb")]}})
    assert pinned in taken(content, pinned)[INDEX].decode()
    with pytest.raises(ValueError, match="does not have"):
        taken(archive(**{INDEX: {"manifests": [manifest(pinned, "sha256:aa")]}}), pinned)


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"no archive" * 100,
        archive(blobs_sha256_aa=b"layer"),
        archive(**{INDEX: {"manifests": [manifest(OTHER)]}}),
        archive(**{INDEX: ["x"]}),
        archive(**{INDEX: b"{"}),
        archive(**{INDEX: {"manifests": [manifest(WANTED)]}, "blobs_a": b"x" * 9000})[:4000],
    ],
)
def test_archive_without_the_image_is_rejected(content: bytes) -> None:
    with pytest.raises((ValueError, OSError)):
        taken(content)

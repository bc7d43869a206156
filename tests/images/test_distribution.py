"""The images that are copied to a node that is added later."""

from kajitori.images.distribution import loaded

IMAGES = """\
REF                            TYPE                                       DIGEST      SIZE    PLATFORMS   LABELS
docker.io/library/notes-web:1  application/vnd.oci.image.manifest.v1+json sha256:aaaa 1.0 MiB linux/amd64 x=managed
docker.io/library/busybox:1    application/vnd.oci.image.index.v1+json    sha256:bbbb 2.0 MiB linux/amd64 x=managed
sha256:cccc                    application/vnd.oci.image.manifest.v1+json sha256:aaaa 1.0 MiB linux/amd64 x=managed
"""
CONTENT = """\
DIGEST\tSIZE\tAGE\tLABELS
sha256:aaaa\t401B\t56 seconds\tcontainerd.io/gc.ref.content.config=sha256:cccc
sha256:bbbb\t401B\t56 seconds\tcontainerd.io/distribution.source.docker.io=library/busybox
"""


def test_loaded_images_are_distinguished_from_pulled_ones() -> None:
    assert loaded(IMAGES, CONTENT) == ["docker.io/library/notes-web:1"]


def test_node_without_images_serves_none() -> None:
    assert loaded("REF TYPE DIGEST\n", "DIGEST\n") == []

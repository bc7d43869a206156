"""Gets the images that a Dockerfile names into buildah's storage."""

import json
import tempfile
from pathlib import Path

from kajitori.images import oci_layout
from kajitori.images.base_sources import BaseSources
from kajitori.images.buildah.program import Buildah
from kajitori.images.buildah.registries import pull
from kajitori.images.cache import buildah_folder
from kajitori.images.dockerfile.errors import Rejected
from kajitori.images.dockerfile.steps import Image
from kajitori.images.local_images import LocalImages
from kajitori.images.oci import CONFIG_TYPE, canonical_name, descriptor_of
from kajitori.images.oci_layout import ImageLayout
from kajitori.images.platforms import Platform
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError


def find_image(buildah: Buildah, local: LocalImages, sources: BaseSources, written: str, platform: Platform) -> Image:
    """A local image, one that was pulled before, or one from its registry. Raises Rejected."""
    name = canonical_name(written)
    try:
        if layout := local.find(name, platform):
            image = buildah.image(layout.image_id) or buildah.image(_imported(buildah, layout))
        elif (image := buildah.image(name)) is None or not platform.accepts(Platform.of(image.document)):
            image = buildah.image(pull(buildah, sources, name, platform))
    except CommandError as error:
        raise Rejected(str(error)) from error
    if image is None:
        raise Rejected(f"buildah lost the image {name}: build again")
    if not platform.accepts(found := Platform.of(image.document)):
        warn(f"{name} is for {found}, not for {platform}")
    config = image.document.get("config") or {}
    return Image(_plain(buildah, image.id), image.document) if config.get("Volumes") or config.get("OnBuild") else image


def pull_layout(local: LocalImages, sources: BaseSources, name: str, platform: Platform) -> ImageLayout:
    """Pull an image for BuildKit, which resolves tags at each build. Raises CommandError and OSError."""
    buildah = Buildah(buildah_folder())

    with buildah.exclusively():
        buildah.prefer_overlay()
        buildah.trim()
        image_id = pull(buildah, sources, name, platform)
        if (layout := oci_layout.find_image(local.cache, f"pulled-{image_id}")) is None:
            archive = local.cache.new_directory() / "pulled.tar"
            buildah.run("push", "--quiet", image_id, f"docker-archive:{archive}")  # this format keeps ONBUILD
            layout = oci_layout.unpack(local.cache, archive, platform, ["base"])
            local.cache.link(f"pulled-{image_id}", layout.directory)
            archive.unlink()
        return layout


def _imported(buildah: Buildah, layout: ImageLayout) -> str:
    """`oci:` would name the image after its path, which fails for capital letters. `dir:` has another layout."""
    with tempfile.TemporaryDirectory(dir=buildah.directory) as name:
        for blob in set(layout.blobs):
            Path(name, blob.name).symlink_to(blob)
        Path(name, "manifest.json").symlink_to(layout.blob(layout.manifest_digest))
        return buildah.pull(f"dir:{name}")


def _plain(buildah: Buildah, image_id: str) -> str:
    """The image without volumes, whose changes buildah may discard, and without triggers, which Kajitori evaluates."""
    name = f"localhost/kajitori-plain:{image_id}"
    if known := buildah.image(name):
        return known.id
    with tempfile.TemporaryDirectory(dir=buildah.directory) as scratch:
        directory = Path(scratch, "image")
        buildah.run("push", "--quiet", "--disable-compression", "--format=oci", image_id, f"dir:{directory}")
        manifest = json.loads((directory / "manifest.json").read_bytes())
        document = json.loads((directory / manifest["config"]["digest"].removeprefix("sha256:")).read_bytes())
        document["config"] = {k: v for k, v in document["config"].items() if k not in ("Volumes", "OnBuild")}
        manifest["config"] = descriptor_of(CONFIG_TYPE, content := json.dumps(document).encode())
        (directory / manifest["config"]["digest"].removeprefix("sha256:")).write_bytes(content)
        (directory / "manifest.json").write_text(json.dumps(manifest))
        plain = buildah.pull(f"dir:{directory}")
    buildah.run("tag", plain, name)
    return plain

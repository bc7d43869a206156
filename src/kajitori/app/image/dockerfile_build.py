"""`kajitori image build DIRECTORY` builds a Dockerfile with buildah, and writes an OCI archive."""

import hashlib
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path

from kajitori.api.images import parse_image
from kajitori.app.image.buildah import HEREDOCS_SINCE, Buildah, dotted
from kajitori.app.image.cache import cache_folder, trim
from kajitori.app.image.dockerfile import Dockerfile, read_dockerfile
from kajitori.app.image.export import export
from kajitori.app.image.node_images import NodeImages
from kajitori.app.image.oci import canonical_name
from kajitori.cli.console import progress
from kajitori.cli.interface import CommandError, DockerfileOptions

DOCKERFILE_BYTES_MAX = 1 << 20
_DEFAULT_FILES = ("Dockerfile", "Containerfile", "dockerfile")


def build_dockerfile(context: Path, options: DockerfileOptions, node: NodeImages | None) -> Path:
    """Returns the archive, which the next build of the same tags replaces. `FROM` finds the images of `node`."""
    _check_tags(context, options.tags)
    path = options.file or _default_file(context)
    dockerfile = read_dockerfile(_text(path), _build_args(options.build_args))
    cache = cache_folder()
    directory = cache.with_name("buildah")
    cache.mkdir(parents=True, exist_ok=True)
    directory.mkdir(mode=0o700, exist_ok=True)
    buildah = Buildah(directory)
    if dockerfile.heredoc_line and buildah.version < HEREDOCS_SINCE:
        raise CommandError(
            f"{path}:{dockerfile.heredoc_line}: buildah {dotted(buildah.version)} does not support heredocs: "
            f"install {dotted(HEREDOCS_SINCE)} or newer, or move the text into a file"
        )
    archive = cache / f"dockerfile-{hashlib.sha256(' '.join(options.tags).encode()).hexdigest()[:32]}.oci.tar"
    with buildah.exclusively():
        buildah.trim()
        if node is not None:
            _import_bases(buildah, node, dockerfile)
        for image in dockerfile.stages.intersection(dockerfile.images):  # a build context would hide the stage
            buildah.run("pull", "--quiet", "--policy=missing", canonical_name(image))
        id_file = directory / "built"
        buildah.build(context, [f"--file={path.absolute()}", f"--iidfile={id_file}", *_flags(options, dockerfile)])
        export(buildah, id_file.read_text().strip().removeprefix("sha256:"), options.tags, archive)
    trim(cache)
    return archive


def _check_tags(context: Path, tags: Sequence[str]) -> None:
    if not tags:
        raise CommandError(f"the image needs a name: kajitori image build {context} -t NAME:TAG")
    for tag in tags:
        if (image := parse_image(tag)) is None or image.digest:
            raise CommandError(f"-t {tag} is not a valid image name: use lowercase, such as web:1 or example.org/web:1")


def _default_file(context: Path) -> Path:
    for name in _DEFAULT_FILES:
        if (context / name).is_file():
            return context / name
    other = f"build {context / 'image.toml'} instead, or " if (context / "image.toml").exists() else ""
    raise CommandError(f"{context} has no Dockerfile or Containerfile: {other}name one with --file")


def _text(path: Path) -> str:
    if path.stat().st_size > DOCKERFILE_BYTES_MAX:
        raise CommandError(f"{path} is larger than {DOCKERFILE_BYTES_MAX >> 20} MiB: is it a Dockerfile?")
    return path.read_text(encoding="utf-8-sig", errors="replace")


def _build_args(given: Sequence[str]) -> dict[str, str]:
    """A name without a value takes that of the environment variable, as in Docker."""
    pairs = (each.partition("=") for each in given)
    return {name: value if sign else os.environ[name] for name, sign, value in pairs if sign or name in os.environ}


def _flags(options: DockerfileOptions, dockerfile: Dockerfile) -> list[str]:
    flags = [f"--tag={canonical_name(tag)}" for tag in options.tags]
    flags += (f"--build-arg={each}" for each in options.build_args if "=" in each or each in os.environ)
    flags += (f"--secret={secret}" for secret in options.secrets)
    # A short name means Docker Hub, as it does for Docker and in a pod. buildah would reject most of them.
    images = (image for image in dockerfile.images if image not in dockerfile.stages)
    flags += (f"--build-context={image}=container-image://{canonical_name(image)}" for image in images)
    switches = {f"--target={options.target}": options.target, "--no-cache": options.no_cache}
    return [*flags, *(flag for flag, is_set in switches.items() if is_set)]


def _import_bases(buildah: Buildah, node: NodeImages, dockerfile: Dockerfile) -> None:
    """Give buildah the node's version of each image that the Dockerfile names."""
    stored = node.images()
    for image in (image for image in stored if image.is_tag and image.name in map(canonical_name, dockerfile.images)):
        ids = {alias.name for alias in stored if alias.digest == image.digest} & buildah.image_ids()
        if not ids:
            progress(f"using {image.name} from {node.node}")
            with tempfile.NamedTemporaryFile(dir=buildah.directory) as archive:
                node.export(archive.file, image.name)
                ids = {buildah.run("pull", "--quiet", f"oci-archive:{archive.name}")}
        buildah.run("tag", ids.pop().removeprefix("sha256:"), image.name)

"""`kajitori image build` makes one layer of packages (cached, and shared between images), and layers of files."""

import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterable, Sequence
from itertools import takewhile
from pathlib import Path

from kajitori.images.cache import ImageCache, cache_key
from kajitori.images.file_digests import FileDigests
from kajitori.images.file_layers import Files, split_into_layers, write_layer
from kajitori.images.files import place_files
from kajitori.images.mirrors import host_sources, keyring_options
from kajitori.images.oci import Layer, describe_image
from kajitori.images.oci_layout import ImageLayout, add_image, find_image
from kajitori.images.sources import Sources, find_unwanted, read_files, read_source_date
from kajitori.images.spec import ImageDefinition, read_definition
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import TRANSFER_S, waiting_for

# Files that no container reads, and leftovers of the build.
_LEFT_OUT = ("/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*", "/usr/share/info/*")
_PACKAGES_BYTES = 256 << 20
"""The usual size of a layer of packages."""
LARGE_BYTES_MIN = 16 << 20
"""From this size of `[files]` on, their digests are kept."""


def build_image(definition_path: Path, cache: ImageCache, tags: Sequence[str] = ()) -> ImageLayout:
    """Without any change, the last image is used. Raises CommandError and OSError."""
    definition = read_definition(definition_path, tags)
    _warn(str(definition_path), definition.warnings)
    digests = FileDigests(cache.directory / f"digests-{cache_key(str(definition_path.resolve()))}.json", time.time())
    with waiting_for(f"the files of {definition.name} to be read"):
        sources = [(copy, read_files(copy, digests, read_source_date())) for copy in definition.files]
    for copy, files in sources:
        _warn(str(definition_path), find_unwanted(copy, files))
    if sum(file.size for _, files in sources for file in files) >= LARGE_BYTES_MIN:
        digests.save()

    name = f"built-{definition.compute_digest(sources)}"
    if (image := find_image(cache, name)) is None:
        began = time.monotonic()
        image = _build(definition, sources, cache)
        cache.link(name, image.directory)
        progress(f"built {definition.name} in {time.monotonic() - began:.0f} s")
    return image


def _warn(subject: str, warnings: Iterable[str]) -> None:
    for warning in warnings:
        warn(f"{subject}: {warning}")


def _build(definition: ImageDefinition, sources: Sources, cache: ImageCache) -> ImageLayout:
    if not definition.packages and not sources:
        raise CommandError(f"image {definition.name} is empty: give it `packages` or [files]")
    packages = _packages_layer(definition, cache) if definition.packages else None
    layers = [packages] if packages else []
    if sources:
        with waiting_for(f"the files of {definition.name} to be packed"):
            placed, warnings = place_files(sources, packages.path if packages else None)
            _warn(definition.name, warnings)
            large, rest = split_into_layers(placed)
            layers += [_files_layer(files, definition.unmasked, cache) for files in (*large, rest)]
    manifest, config = describe_image(layers, definition.config())
    return add_image(cache, [definition.name, *definition.other_names], manifest, config)


def _files_layer(files: Files, unmasked: int, cache: ImageCache) -> Layer:
    key = cache_key(oct(unmasked), *(part for name, file in files.items() for part in (name, file.fingerprint)))
    if layer := cache.find_layer(f"files-{key}.tar"):
        return layer
    cache.make_room(sum(file.size for file in files.values()))
    draft = cache.new_directory() / "files.tar"
    write_layer(files, draft, unmasked)
    return cache.add_layer(f"files-{key}.tar", draft)


def _packages_layer(definition: ImageDefinition, cache: ImageCache) -> Layer:
    name = f"packages-{definition.packages_digest}.tar"
    if layer := cache.find_layer(name):
        return layer
    if shutil.which("mmdebstrap") is None:
        raise CommandError("mmdebstrap, which builds images, is missing: apt-get install mmdebstrap")
    progress(f"building {definition.name}: {' '.join(definition.packages)} (about half a minute, once)")
    cache.make_room(_PACKAGES_BYTES)
    staged = cache.new_directory() / name
    command = [
        "mmdebstrap",
        "--skip=cleanup/run",  # packages such as PostgreSQL need their directories there
        "--variant=essential",
        *keyring_options(definition.suite),
        f"--include={','.join(definition.packages)}",
        "--dpkgopt=force-unsafe-io",  # the unpacked files are temporary, so none needs an fsync
        f"--extract-hook={_build_exclusion_hook()}",
        *(f"--customize-hook={_hook(number, line)}" for number, line in enumerate(definition.run)),
        definition.suite,
        str(staged),
    ]
    sources = host_sources(definition.suite)
    result = _bootstrap([*command, *sources])
    if result.returncode and sources and _RUNNING not in result.stderr and _NO_SUITE.search(result.stderr):
        progress(f"the host's mirror does not provide {definition.suite}; using Debian's default mirror")
        result = _bootstrap(command)
    if result.returncode:
        raise CommandError(_failure(definition, result.stderr))
    return cache.add_layer(name, staged)


def _bootstrap(command: list[str]) -> subprocess.CompletedProcess[str]:
    with waiting_for("mmdebstrap to install the packages", "check the network and the lines of `run`"):
        return subprocess.run(command, capture_output=True, text=True, timeout=TRANSFER_S)


def _build_exclusion_hook() -> str:
    """Leaves files out. With the same rules in --dpkgopt, mmdebstrap starts Python once for each essential package."""
    rules = [f"path-exclude={pattern}" for pattern in _LEFT_OUT]
    rules.append("path-include=/usr/share/man/man[0-9]")  # Java and others fail if they cannot put links there
    extracted = " ".join(f'"${{1:?}}"{pattern}' for pattern in _LEFT_OUT)
    return f'rm -rf {extracted} && printf "%s\\n" {shlex.join(rules)} > "$1/etc/dpkg/dpkg.cfg.d/excludes"'


_RUNNING = "kajitori runs line "
"""Printed before each line of `run`, so that a failure can be matched to its line and output."""
PRINTED_LINES_MAX = 10
_NO_SUITE = re.compile("does not have a Release file|Failed to fetch")
_NO_KEY = re.compile("NO_PUBKEY|Missing key")


def _hook(number: int, line: str) -> str:
    return f'echo "{_RUNNING}{number}" >&2; chroot "$1" sh -c {shlex.quote(line)} >&2'


def _failure(definition: ImageDefinition, printed: str) -> str:
    """An error message made from mmdebstrap's output."""
    lines = [line for line in printed.splitlines() if line.strip()]
    why = [line for line in lines if line.startswith("E:")] or lines[-1:]
    begun = [index for index, line in enumerate(lines) if line.startswith(_RUNNING)]
    if not begun and _NO_KEY.search(printed):
        return (
            f"the signature of {definition.suite} cannot be verified, because the host lacks its archive keys: install "
            "or upgrade the keyring (apt-get install debian-archive-keyring; on Fedora, dnf install debian-keyring)"
        )
    if not begun:
        details = "".join(f"\n  {line}" for line in _package_errors(lines)) or f" {'; '.join(why)}"
        return f"mmdebstrap could not install {' '.join(definition.packages)}:{details}"
    command = definition.run[int(lines[begun[-1]].removeprefix(_RUNNING))]
    said = [line for line in lines[begun[-1] + 1 :] if not line.startswith(("E:", "I:", "W:"))][-PRINTED_LINES_MAX:]
    return f"image {definition.name}: `{command}` of `run` failed: {'; '.join(said) or 'it printed nothing'}"


def _package_errors(lines: Sequence[str]) -> Sequence[str]:
    """The first error of dpkg with the output of the package's script before it, or apt's list of conflicts."""
    for index, line in enumerate(lines):
        if line.startswith(("dpkg: error", "dpkg: unrecoverable")):
            return lines[max(0, index - PRINTED_LINES_MAX) : index + 2]
        if "have unmet dependencies" in line:
            return list(takewhile(lambda each: not each.startswith("E:"), lines[index : index + PRINTED_LINES_MAX]))
    return ()

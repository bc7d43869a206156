"""`kajitori image build` makes one layer of packages (cached, and shared between images), and layers of files."""

import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from itertools import takewhile
from pathlib import Path

from kajitori.images.cache import cache_folder, cache_key, mark_used, trim, use_layer
from kajitori.images.file_digests import FileDigests
from kajitori.images.file_layers import Files, split_into_layers, write_layer
from kajitori.images.files import place_files
from kajitori.images.mirrors import host_sources, keyring_options
from kajitori.images.oci import Layer, describe_image, write_image
from kajitori.images.sources import Sources, find_unwanted, read_files, read_source_date
from kajitori.images.spec import ImageDefinition, read_definition
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.files import draft_of
from kajitori.kit.system.locks import try_lock
from kajitori.kit.waiting import TRANSFER_S, waiting_for

# Files that no container reads, and leftovers of the build.
_LEFT_OUT = ("/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*", "/usr/share/info/*")
LARGE_BYTES_MIN = 16 << 20
"""From this size of `[files]` on, their digests are kept, and a build that is loaded updates the previous archive."""


def build_image(
    definition_path: Path, output: Path | None, tags: Sequence[str] = (), load: Callable[[Path], None] | None = None
) -> Path:
    """Build the archive, pass it to `load`, and return its path. Without any change, the old one is used."""
    definition = read_definition(definition_path, tags)
    _warn(str(definition_path), definition.warnings)
    cache, project = cache_folder(), cache_key(str(definition_path.resolve()))
    cache.mkdir(parents=True, exist_ok=True)
    digests = FileDigests(cache / f"digests-{project}.json", time.time())
    with waiting_for(f"the files of {definition.name} to be read"):
        sources = [(copy, read_files(copy, digests, read_source_date())) for copy in definition.files]
    for copy, files in sources:
        _warn(str(definition_path), find_unwanted(copy, files))
    if is_large := sum(file.size for _, files in sources for file in files) >= LARGE_BYTES_MIN:
        digests.save()
    built, previous = cache / f"{definition.compute_digest(sources)}.oci.tar", None
    with ExitStack() as stack:
        if load and is_large and not built.exists():
            series = f"loaded-{project}"
            # Without the lock, another command still reads the previous archive.
            if try_lock(stack.enter_context((cache / f"{series}.lock").open("w")).fileno()):
                built = cache / f"{series}-{built.name}"
                previous = next(cache.glob(f"{series}-*"), None)
        if not built.exists():
            began = time.monotonic()
            _build(definition, sources, built, previous)
            progress(f"built {definition.name} in {time.monotonic() - began:.0f} s")
            trim(cache)
        mark_used(built)
        archive = built if output is None else Path(shutil.copyfile(built, output))
        if load:
            load(archive)
    return archive


def _warn(subject: str, warnings: Iterable[str]) -> None:
    for warning in warnings:
        warn(f"{subject}: {warning}")


def _build(definition: ImageDefinition, sources: Sources, built: Path, previous: Path | None) -> None:
    if not definition.packages and not sources:
        raise CommandError(f"image {definition.name} is empty: give it `packages` or [files]")
    cache = built.parent
    packages = _packages_layer(definition, cache) if definition.packages else None
    with (
        tempfile.TemporaryDirectory(dir=cache) as scratch,
        waiting_for(f"the files of {definition.name} to be packed"),
    ):
        layers = [use_layer(packages)] if packages else []
        if sources:
            placed, warnings = place_files(sources, packages)
            _warn(definition.name, warnings)
            large, rest = split_into_layers(placed)
            layers += [use_layer(_files_layer(files, definition.unmasked, cache)) for files in large]
            top = Path(scratch) / "files.tar"
            write_layer(rest, top, definition.unmasked)
            layers.append(Layer.of(top))
        manifest, config = describe_image(layers, definition.config())
        write_image(built, [definition.name, *definition.other_names], manifest, config, layers, previous)


def _files_layer(files: Files, unmasked: int, cache: Path) -> Path:
    key = cache_key(oct(unmasked), *(part for name, file in files.items() for part in (name, file.fingerprint)))
    layer = cache / f"files-{key}.tar"
    if not layer.exists():
        with draft_of(layer) as draft:
            write_layer(files, draft, unmasked)
            with draft.open("rb") as written:
                os.fsync(written)  # every later build trusts it, also after a power failure
            draft.rename(layer)
    return layer


def _packages_layer(definition: ImageDefinition, cache: Path) -> Path:
    layer = cache / f"packages-{definition.packages_digest}.tar"
    if layer.exists():
        return layer
    if shutil.which("mmdebstrap") is None:
        raise CommandError("mmdebstrap, which builds images, is missing: apt-get install mmdebstrap")
    progress(f"building {definition.name}: {' '.join(definition.packages)} (about half a minute, once)")
    staged = layer.with_suffix(f".{os.getpid()}.tar")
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
        staged.unlink(missing_ok=True)
        raise CommandError(_failure(definition, result.stderr))
    staged.rename(layer)
    return layer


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

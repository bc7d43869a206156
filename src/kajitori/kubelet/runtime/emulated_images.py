"""Pulls the variant of an image that an emulator, such as Rosetta or QEMU, can run.

containerd pulls a single manifest of any architecture, but rejects an index without this machine's. Builders publish
an index even for one architecture, to attach attestations.
"""

import asyncio
import hashlib
import json
import logging
import re
import subprocess
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import NamedTuple

from kajitori.api.values.images import full_repository, parse_image
from kajitori.kit.clock import Clock
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.ctr import ctr_command
from kajitori.kubelet.runtime.elf import pause_program
from kajitori.kubelet.runtime.interface import ImageRecord, RuntimeFailure
from kajitori.kubelet.runtime.pause_image import host_architecture

log = logging.getLogger(__name__)

NO_VARIANT = "no match for platform in manifest"
"""Part of containerd's error for such an index."""
_CTR_TIMEOUT_S = 60.0
_NAMING_POLLS = 100
_NAMING_POLL_S = 0.1
_ON_LOOPBACK = re.compile(r"(localhost|127(\.\d+){3}|\[::1\])[:/]")


class Variant(NamedTuple):
    name: str
    """The full name of the image that was requested."""
    manifest: str
    """The name, with a digest, of its manifest for the emulated architecture."""


class EmulatedImages:
    def __init__(self, containerd: ContainerdConfig, clock: Clock) -> None:
        self._containerd = containerd
        self._clock = clock

    async def pull(
        self, name: str, pull: Callable[[str], Awaitable[str]], find: Callable[[str], Awaitable[ImageRecord | None]]
    ) -> str | None:
        """Pull the variant with the runtime's functions, give it the index's name, and return its ID.

        Returns None if there is no such variant. Raises RuntimeFailure.
        """
        variant = await asyncio.to_thread(find_emulated_variant, self._containerd, name)
        if variant is None:
            return None
        image_id = await pull(variant.manifest)
        await asyncio.to_thread(_run_ctr, self._containerd, "images", "tag", "--force", variant.manifest, variant.name)
        # The CRI plugin learns of the new name through an event.
        for _ in range(_NAMING_POLLS):
            record = await find(name)
            if record is not None and record.id == image_id:
                return image_id
            await self._clock.sleep(_NAMING_POLL_S)
        raise RuntimeFailure(f"containerd does not list {variant.manifest} as {variant.name}")


def find_emulated_variant(containerd: ContainerdConfig, name: str) -> Variant | None:
    """Return None without an emulator or a variant for it, or if the registry does not show the index anonymously."""
    architecture = "amd64" if host_architecture() == "arm64" else "arm64"
    image = parse_image(name)
    if image is None or not _can_execute(architecture, containerd.root):
        return None
    repository = full_repository(image.repository)
    index = f"{repository}@{image.digest}" if image.digest else f"{repository}:{image.tag or 'latest'}"
    options = [f"--hosts-dir={containerd.hosts_directory}"]
    if _ON_LOOPBACK.match(repository):
        options.append("--plain-http")  # the default of the CRI plugin there, but not of ctr
    try:
        content = _run_ctr(containerd, "content", "fetch-object", *options, index)
        # `fetch-object` does not verify what it prints.
        if image.digest and image.digest != f"sha256:{hashlib.sha256(content).hexdigest()}":
            raise ValueError("it has another digest")
        for entry in json.loads(content)["manifests"]:
            platform = entry.get("platform") or {}
            if (platform.get("os"), platform.get("architecture")) == ("linux", architecture):
                log.info("%s has no variant for this machine; using that for %s, in an emulator", name, architecture)
                return Variant(index, f"{repository}@{entry['digest']}")
    except (RuntimeFailure, ValueError, LookupError, TypeError, AttributeError) as error:
        log.warning("cannot search the index of %s for a variant to emulate: %s", name, error)
    return None


def _can_execute(architecture: str, directory: Path) -> bool:
    """Start a program of this architecture, because a rootless cluster cannot read the kernel's list of emulators."""
    try:
        with tempfile.TemporaryDirectory(dir=directory) as scratch:
            program = Path(scratch, "pause")
            program.write_bytes(pause_program(architecture))
            program.chmod(0o700)
            with subprocess.Popen([program]) as process:
                process.kill()
    except OSError:
        return False
    return True


def _run_ctr(containerd: ContainerdConfig, *arguments: str) -> bytes:
    try:
        done = subprocess.run(ctr_command(containerd.socket, arguments), capture_output=True, timeout=_CTR_TIMEOUT_S)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise RuntimeFailure(str(error)) from error
    if done.returncode:
        raise RuntimeFailure(done.stderr.decode(errors="replace").strip())
    return done.stdout

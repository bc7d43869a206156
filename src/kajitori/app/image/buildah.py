"""Runs buildah with a storage of Kajitori's own, apart from the user's Podman images."""

import fcntl
import json
import re
import resource
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.app.image.cache import KEPT_BYTES_MAX
from kajitori.cli.console import progress
from kajitori.cli.interface import CommandError
from kajitori.kit.distribution import install_command

VERSION_MIN = (1, 27)
"""The first version with `--build-context`."""
HEREDOCS_SINCE = (1, 33)


class Buildah:
    """All methods raise CommandError."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._command = ("buildah", f"--root={directory / 'storage'}", f"--runroot={directory / 'run'}")
        if shutil.which("buildah") is None:
            raise CommandError(f"buildah, which builds Dockerfiles, is missing: {install_command('buildah')}")
        found = re.search(r"(\d+)\.(\d+)", self.run("--version"))
        self.version = (int(found[1]), int(found[2])) if found else (0, 0)
        if self.version < VERSION_MIN:
            raise CommandError(f"buildah {dotted(self.version)} is too old: install {dotted(VERSION_MIN)} or newer")

    def run(self, *arguments: str) -> str:
        done = subprocess.run((*self._command, *arguments), capture_output=True, text=True, check=False)
        if done.returncode:
            raise CommandError(f"buildah {arguments[0]} failed: {' '.join(done.stderr.split())}")
        return done.stdout.strip()

    def build(self, context: Path, options: Sequence[str]) -> None:
        """The build's output goes to standard error."""
        # The OCI format ignores SHELL and ONBUILD. The host's network needs no CNI configuration or firewall rules.
        # Older versions would ask the registry for a newer base in every build, even for an image of the cluster.
        fixed = ("--layers", "--format=docker", "--network=host", "--force-rm", "--pull=missing", *_limits())
        command = (*self._command, "build", *fixed, *options, str(context.absolute()))
        sys.stderr.flush()
        if subprocess.run(command, stdin=subprocess.DEVNULL, stdout=2, check=False).returncode:
            raise CommandError(f"the build of {context} failed: see buildah's message above")

    def image_ids(self) -> set[str]:
        return set(self.run("images", "--quiet", "--no-trunc").split())

    def diff_ids(self, image_id: str) -> list[str]:
        """The digests of an image's uncompressed layers."""
        return json.loads(self.run("inspect", "--type=image", image_id))["OCIv1"]["rootfs"].get("diff_ids") or []

    def layer_sizes(self) -> dict[str, int]:
        """Uncompressed bytes, by the digests of `diff_ids`."""
        return {layer.get("diff-digest", ""): layer.get("diff-size", 0) for layer in self._layers()}

    def _layers(self) -> Iterator[Object]:
        for table in (self.directory / "storage").glob("*-layers/layers.json"):
            yield from json.loads(table.read_text())

    @contextmanager
    def exclusively(self) -> Iterator[None]:
        """One build at a time, because a build may empty the cache or replace a base image."""
        with (self.directory / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                progress("waiting for another `kajitori image build`")
                fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def trim(self) -> None:
        """Empty the layer cache when it exceeds its limit."""
        if sum(layer.get("diff-size", 0) for layer in self._layers()) > KEPT_BYTES_MAX:
            progress(f"the build cache exceeds {KEPT_BYTES_MAX >> 30} GiB and is emptied")
            self.run("rmi", "--all", "--force")


def dotted(version: tuple[int, int]) -> str:
    return ".".join(map(str, version))


def _limits() -> Iterator[str]:
    """`RUN` gets the current limits, because raising one fails without CAP_SYS_RESOURCE."""
    files, processes = (resource.getrlimit(kind)[1] for kind in (resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC))
    # buildah lowers its own limit of processes to pid_max.
    pid_max = int(Path("/proc/sys/kernel/pid_max").read_text())
    processes = pid_max if processes == resource.RLIM_INFINITY else min(processes, pid_max)
    yield f"--ulimit=nofile={files}:{files}"
    yield f"--ulimit=nproc={processes}:{processes}"

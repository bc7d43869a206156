"""The images in the containerd of this machine's nodes, read and changed with `ctr`."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import require_record
from kajitori.kit.errors import CommandError
from kajitori.kubelet.images.loaded import pulled_digests
from kajitori.kubelet.runtime.ctr import ctr_command


@dataclass(frozen=True, slots=True)
class StoredImage:
    """`name` is a tag, `repository@digest`, or the image ID (`sha256:...`) that the CRI adds as an alias."""

    name: str
    digest: str
    size: str

    @property
    def is_tag(self) -> bool:
        return "sha256:" not in self.name


@dataclass(frozen=True, slots=True)
class NodeImages:
    """All methods raise CommandError."""

    node: str
    socket: Path
    directory: Path
    """On the file system that holds the images."""

    def images(self) -> list[StoredImage]:
        rows = (line.split() for line in self._ctr("images", "list").splitlines()[1:])
        return [
            StoredImage(name, digest, f"{size} {unit}" if unit.endswith("B") else size)
            for name, _, digest, size, unit, *_ in (row for row in rows if len(row) >= 5)
        ]

    def blobs(self) -> set[str]:
        """The digests of all layers, manifests and configurations."""
        return set(self._ctr("content", "list", "--quiet").split())

    def loaded_digests(self) -> set[str]:
        """Those of the images that did not come from a registry."""
        return {image.digest for image in self.images()} - pulled_digests(self._ctr("content", "list"))

    def snapshots(self) -> dict[str, str]:
        """The parent of each snapshot. A layer's key is its chain ID, and a container's is its ID."""
        rows = (line.split() for line in self._ctr("snapshots", "list").splitlines()[1:])
        return {row[0]: row[1] if len(row) > 2 else "" for row in rows if row}

    @contextmanager
    def layer_directory(self, chain_id: str) -> Iterator[Path]:
        """A directory with the layer's unpacked files, and perhaps those of lower layers."""
        view = f"kajitori-check-{chain_id}"
        with suppress(CommandError):  # a killed command may have left it
            self.remove_snapshots(view)
        (mount,) = json.loads(self._ctr("snapshots", "view", "--mounts", view, chain_id))
        try:
            options = dict(option.partition("=")[::2] for option in mount["Options"])
            yield Path(options["lowerdir"].partition(":")[0] if "lowerdir" in options else mount["Source"])
        finally:
            with suppress(CommandError):
                self.remove_snapshots(view)

    def remove_snapshots(self, *keys: str) -> None:
        self._ctr("snapshots", "rm", *keys)

    def running_containers(self) -> set[str]:
        return set(self._ctr("tasks", "list", "--quiet").split())

    def remove(self, *names: str) -> None:
        self._ctr("images", "remove", "--sync", *names)

    def tag(self, name: str, new_name: str) -> None:
        self._ctr("images", "tag", "--force", name, new_name)

    def export(self, output: IO[bytes], *names: str) -> None:
        self._ctr("images", "export", "-", *names, output=output)

    def _ctr(self, *arguments: str, output: IO[bytes] | None = None) -> str:
        command = ctr_command(self.socket, arguments)
        done = subprocess.run(command, stdout=output or subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            reason = " ".join(done.stderr.split()).removeprefix("ctr: ")
            raise CommandError(f"cannot {arguments[1]} {arguments[0]} on {self.node} ({reason}): see `kajitori status`")
        return done.stdout or ""


def local_nodes(layout: Layout) -> list[NodeImages]:
    """Raises CommandError unless the cluster is running."""
    record = require_record(layout)
    require_running(layout)
    return [
        NodeImages(name, layout.sandbox.reachable(layout.node(name).containerd_socket), layout.node(name).containerd)
        for name in record.node_names
    ]

"""The images in the containerd of this machine's nodes, read and changed with `ctr`."""

import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import require_record
from kajitori.kit.errors import CommandError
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

    def images(self) -> list[StoredImage]:
        rows = (line.split() for line in self._ctr("images", "list").splitlines()[1:])
        return [
            StoredImage(name, digest, f"{size} {unit}" if unit.endswith("B") else size)
            for name, _, digest, size, unit, *_ in (row for row in rows if len(row) >= 5)
        ]

    def blobs(self) -> set[str]:
        """The digests of all layers, manifests and configurations."""
        return set(self._ctr("content", "list", "--quiet").split())

    def remove(self, *names: str) -> None:
        self._ctr("images", "remove", *names)

    def export(self, output: IO[bytes], *names: str) -> None:
        self._ctr("images", "export", "-", *names, output=output)

    def _ctr(self, *arguments: str, output: IO[bytes] | None = None) -> str:
        command = ctr_command(self.socket, arguments)
        done = subprocess.run(command, stdout=output or subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            reason = " ".join(done.stderr.split()).removeprefix("ctr: ")
            raise CommandError(f"cannot {arguments[1]} images on {self.node} ({reason}): see `kajitori status`")
        return done.stdout or ""


def local_nodes(layout: Layout) -> list[NodeImages]:
    """Raises CommandError unless the cluster is running."""
    record = require_record(layout)
    require_running(layout)
    return [
        NodeImages(name, layout.sandbox.reachable(layout.node(name).containerd_socket)) for name in record.node_names
    ]

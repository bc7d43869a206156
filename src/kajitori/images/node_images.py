"""The images in the containerd of this machine's nodes, read and changed with `ctr`."""

import json
import os
import re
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
from kajitori.kit.waiting import TRANSFER_S, waiting_for
from kajitori.kubelet.images.loaded import pulled_digests
from kajitori.kubelet.runtime.ctr import ctr_command

_SNAPSHOT_REFERENCE = re.compile(r"(containerd\.io/gc\.ref\.snapshot\.[^=]+)=(sha256:[0-9a-f]+)")

_SOCKET_BYTES_MAX = 104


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
    """containerd's own, which holds the images."""

    @property
    def content_directory(self) -> Path:
        """It has the blobs as an OCI layout does."""
        return self.directory / "data" / "io.containerd.content.v1.content"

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
    def layer_directories(self, chain_id: str) -> Iterator[list[Path]]:
        """The directories with the unpacked files of a layer and of those below it, from the top. Without overlayfs,
        one directory has them all."""
        key = f"kajitori-check-{chain_id}"
        self._try_to_remove(key)  # a killed command may have left it
        # Unlike a prepared snapshot, a view could be garbage collected at any time.
        (mount,) = json.loads(self._ctr("snapshots", "prepare", "--mounts", key, chain_id))
        try:
            options = dict(option.partition("=")[::2] for option in mount["Options"])
            yield list(map(Path, options["lowerdir"].split(":") if "lowerdir" in options else [mount["Source"]]))
        finally:
            self._try_to_remove(key)

    def remove_snapshots(self, *keys: str) -> None:
        """Children must come before their parents. containerd rejects the removal of a layer whose child was ever
        garbage collected, so such a layer loses its references and is collected too."""
        for key in keys:
            self._try_to_remove(key)
        for line in self._ctr("content", "list").splitlines():
            for label, key in _SNAPSHOT_REFERENCE.findall(line):
                if key in keys:
                    self._ctr("content", "label", line.split()[0], f"{label}=")
        lease = self._ctr("leases", "create", "--expires=1m").strip()
        self._ctr("leases", "delete", "--sync", lease)
        if kept := self.snapshots().keys() & keys:
            raise CommandError(f"containerd on {self.node} still uses the snapshot {min(kept)}: try again later")

    def _try_to_remove(self, key: str) -> None:
        with suppress(CommandError):
            self._ctr("snapshots", "rm", key)

    def running_containers(self) -> set[str]:
        return set(self._ctr("tasks", "list", "--quiet").split())

    def remove(self, *names: str) -> None:
        self._ctr("images", "remove", "--sync", *names)

    def untag(self, *names: str) -> None:
        """Unlike `remove`, this does not wait until the space is free."""
        self._ctr("images", "remove", *names)

    def tag(self, name: str, new_name: str) -> None:
        self._ctr("images", "tag", "--force", name, new_name)

    def export(self, output: IO[bytes], *names: str) -> None:
        self._ctr("images", "export", "-", *names, output=output)

    def _ctr(self, *arguments: str, output: IO[bytes] | None = None) -> str:
        command = ctr_command(self.socket, arguments)
        with waiting_for(f"{self.node} to {arguments[1]} {arguments[0]}", "see `kajitori status`"):
            done = subprocess.run(
                command, stdout=output or subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=TRANSFER_S
            )
        if done.returncode:
            reason = " ".join(done.stderr.split()).removeprefix("ctr: ")
            raise CommandError(f"cannot {arguments[1]} {arguments[0]} on {self.node} ({reason}): see `kajitori status`")
        return done.stdout or ""


def local_nodes(layout: Layout) -> list[NodeImages]:
    """Raises CommandError unless the cluster is running."""
    record = require_record(layout)
    require_running(layout)
    return [NodeImages(name, _find_socket(layout, name), layout.node(name).containerd) for name in record.node_names]


def _find_socket(layout: Layout, node: str) -> Path:
    """The way into a sandbox may be too long for a socket. The descriptor lasts as long as the command."""
    socket = layout.sandbox.reachable(layout.node(node).containerd_socket)
    if len(bytes(socket)) <= _SOCKET_BYTES_MAX or not socket.exists():
        return socket
    return Path(f"/proc/{os.getpid()}/fd/{os.open(socket.parent, os.O_RDONLY)}", socket.name)

"""`kajitori image list` lists the images in the containerd of each local node."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import require_running
from kajitori.app.state.record import require_record
from kajitori.cli.interface import CommandError
from kajitori.cli.reports import ImageSummary
from kajitori.kubelet.runtime.ctr import ctr_command


def list_images(data_dir: Path) -> list[ImageSummary]:
    """Raises CommandError."""
    layout = Layout(data_dir)
    record = require_record(layout)
    require_running(layout)
    nodes: dict[tuple[str, str, str], list[str]] = {}
    for node in record.node_names:
        command = ctr_command(layout.node(node).containerd_socket, ("images", "list"))
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            reason = " ".join(done.stderr.split())
            raise CommandError(f"cannot list the images of {node} ({reason}): see `kajitori status`")
        for image in parse_images(done.stdout):
            nodes.setdefault(image, []).append(node)
    return [ImageSummary(*image, names) for image, names in sorted(nodes.items())]


def parse_images(printed: str) -> Iterator[tuple[str, str, str]]:
    """Name, digest and size from ctr's table. The CRI's aliases of an image, its ID and its digest, are omitted."""
    rows = [row for line in printed.splitlines()[1:] if len(row := line.split()) >= 5]
    tagged = {digest for name, _, digest, *_ in rows if "sha256:" not in name}
    for name, _, digest, size, unit, *_ in rows:
        if not name.startswith("sha256:") and not ("@" in name and digest in tagged):
            yield name, digest, f"{size} {unit}" if unit.endswith("B") else size

"""`kajitori image load` loads an archive into the containerd of every node."""

import errno
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from kajitori.app.state.failure import about_file
from kajitori.app.state.layout import Layout, NodeLayout
from kajitori.app.state.locks import require_running
from kajitori.app.state.record import require_record
from kajitori.cli.console import progress
from kajitori.cli.interface import CommandError
from kajitori.kubelet.runtime.ctr import ctr_command

LOADS_AT_ONCE = 2
STANDARD_INPUT = Path("-")


def load_images(data_dir: Path, archives: Sequence[Path]) -> None:
    layout = Layout(data_dir)
    record = require_record(layout)
    require_running(layout)
    if not record.nodes:
        raise CommandError(f"the cluster in {data_dir} has no nodes to load images into: start it with --nodes 1")
    with ExitStack() as stack:
        sources = {archive: _rereadable(archive, layout.root, stack) for archive in dict.fromkeys(archives)}
        jobs = [(name, layout.node(name), *source) for name in record.node_names for source in sources.items()]
        pool = stack.enter_context(ThreadPoolExecutor(LOADS_AT_ONCE))
        for (name, _, archive, _), images in zip(jobs, pool.map(lambda job: _load(*job), jobs), strict=True):
            progress(f"{name}: loaded {', '.join(images) or f'{_shown(archive)}, which names no image'}")


def _shown(archive: Path) -> str:
    return "standard input" if archive == STANDARD_INPUT else str(archive)


def _rereadable(archive: Path, directory: Path, stack: ExitStack) -> Path:
    """A path at which this process can open the archive once for each node. A pipe is copied into `directory`."""
    try:
        source = sys.stdin.buffer if archive == STANDARD_INPUT else stack.enter_context(archive.open("rb"))
        if source.isatty():
            raise CommandError(f"{_shown(archive)} is a terminal: use `docker save IMAGE | kajitori image load -`")
        if not source.seekable():
            copy = stack.enter_context(tempfile.TemporaryFile(dir=directory))  # noqa: SIM115
            shutil.copyfileobj(source, copy)
            copy.flush()
            source = copy
    except OSError as error:
        raise CommandError(about_file(error, archive)) from error
    if not os.fstat(source.fileno()).st_size:
        raise CommandError(f"{_shown(archive)} is empty: check the command that was to write the archive")
    return Path(f"/proc/self/fd/{source.fileno()}")


def _load(node_name: str, node: NodeLayout, archive: Path, source: Path) -> list[str]:
    """Load the archive; returns the names that containerd gave to the images."""
    if not node.containerd_socket.exists():
        raise CommandError(
            f"the containerd of {node_name} does not run, so nothing can be loaded into it: see `kajitori status`"
        )
    result = _import(node, source, "--all-platforms")
    if result.returncode and "not found" in result.stderr:
        # Docker's containerd image store saves indexes that list platforms whose content is not in the archive.
        result = _import(node, source)
    if result.returncode:
        why = (result.stderr.strip().splitlines() or ["ctr said nothing"])[-1].removeprefix("ctr: ")
        full = os.strerror(errno.ENOSPC).lower() in why.lower()
        remedy = "free some space, then load it again" if full else "is it an OCI or Docker archive?"
        raise CommandError(f"{_shown(archive)} could not be loaded into {node_name}: {why}; {remedy}")
    return [line.split()[1] for line in result.stdout.splitlines() if line.startswith("unpacking ")]


def _import(node: NodeLayout, source: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = ctr_command(node.containerd_socket, ("images", "import", *options, "-"))
    with source.open("rb") as archive:
        return subprocess.run(command, stdin=archive, capture_output=True, text=True, check=False)

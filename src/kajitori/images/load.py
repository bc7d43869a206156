"""`kajitori image load` loads archives into the containerd of every node of this machine."""

import errno
import os
import re
import subprocess
import tempfile
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.images.archive_contents import UNREADABLE, ArchiveContents
from kajitori.images.archive_input import loaded_bytes, plain_tar, shown, write_missing
from kajitori.images.engines import name_in_pods, names_image, save_image
from kajitori.images.image_users import listed, nodes_having, pods_and_nodes, pods_with_old_image
from kajitori.images.node_images import NodeImages, local_nodes
from kajitori.images.platforms import Platform
from kajitori.images.repair import discard_damaged_layers
from kajitori.kit.archives import TooLarge, open_tar
from kajitori.kit.console import progress, warn
from kajitori.kit.durability import syncing_file_system
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import TRANSFER_S, waiting_for
from kajitori.kubelet.runtime.ctr import ctr_command, own_platform

LOADS_AT_ONCE = 2
_32_BIT = {"amd64": "386", "arm64": "arm"}
_repairing = threading.Lock()
"""Archives may share layers."""


def nodes_to_load_into(data_dir: Path) -> list[NodeImages]:
    """Raises CommandError if there are none."""
    if not (nodes := local_nodes(Layout(data_dir))):
        if require_record(Layout(data_dir)).is_copy:
            raise CommandError("a copy of a cluster (`up --from`) needs no images, because its nodes are simulated")
        raise CommandError(f"the cluster in {data_dir} has no nodes to load images into: start it with --nodes 1")
    for node in nodes:
        if not node.socket.exists():
            raise CommandError(f"the containerd of {node.node} is not running: see `kajitori status`")
    return nodes


def load_images(data_dir: Path, archives: Sequence[Path], only: Sequence[str] = ()) -> None:
    nodes = nodes_to_load_into(data_dir)
    if unknown := set(only) - {each.node for each in nodes}:
        raise CommandError(f'unknown node "{min(unknown)}": choose from {", ".join(each.node for each in nodes)}')
    nodes = [each for each in nodes if each.node in only or not only]
    before = {image.name: image.digest for image in nodes[0].images()}
    with ExitStack() as stack:
        sources = {archive: _open(archive, data_dir, stack) for archive in dict.fromkeys(archives)}
        for archive, source in sources.items():
            _check(archive, source)
        jobs = [(node, archive, source) for node in nodes for archive, source in sources.items()]
        pool = stack.enter_context(ThreadPoolExecutor(LOADS_AT_ONCE))
        for (node, archive, _), names in zip(jobs, pool.map(lambda job: _load(data_dir, *job), jobs), strict=True):
            if names_image(archive) and names and names[0].startswith(f"localhost/{archive}"):
                node.tag(names[0], name_in_pods(str(archive)))
            progress(f"{node.node}: loaded {', '.join(names) or f'{shown(archive)}, which names no image'}")
    _report_replaced(Layout(data_dir), nodes, before)


def _open(archive: Path, directory: Path, stack: ExitStack) -> Path:
    if not names_image(archive):
        return plain_tar(archive, directory, stack)
    saved = stack.enter_context(tempfile.TemporaryFile(dir=directory))  # noqa: SIM115 - the stack closes it
    path = Path(f"/proc/self/fd/{saved.fileno()}")
    save_image(str(archive), path)
    return path


def _check(archive: Path, source: Path) -> None:
    """Reject an archive that would add no usable image, before it replaces a tag. Warn about another platform."""
    try:
        with open_tar(source) as files:
            images = ArchiveContents(files).images()
    except TooLarge as error:
        raise CommandError(f"{shown(archive)} cannot be loaded, because {error}: save the image again") from error
    except UNREADABLE:
        return  # containerd reports the fault
    if not (named := [image for image in images if image.name]):
        raise CommandError(f"{shown(archive)} names no image: save the image by its NAME:TAG, not by its ID")
    host = Platform.of_host()
    runnable = (host, Platform(host.os, _32_BIT.get(host.architecture, host.architecture)))
    for image in named:
        platforms = [variant.platform for variant in image.variants]
        if not platforms or any(own.accepts(platform) for own in runnable for platform in platforms):
            continue
        problem = f"{image.name} is for {', '.join(map(str, platforms))}, but this machine is {host}"
        if image.is_index:
            raise CommandError(f"{shown(archive)} cannot be loaded: {problem}; build or pull it with --platform {host}")
        warn(f"{problem}: without an emulator, its containers fail with `exec format error`")


def _load(directory: Path, node: NodeImages, archive: Path, source: Path) -> list[str]:
    """Returns the names that containerd gave to the images, when they are on disk: it does not flush unpacked layers.
    An image that the node already had is checked and repaired."""
    known = {image.digest for image in node.images()}
    try:
        with syncing_file_system(node.directory):
            images = _import_missing(directory, node, archive, source)
            if known.intersection(images.values()):
                with _repairing:
                    if discard_damaged_layers(node, source):
                        _import_missing(directory, node, archive, source)
    except OSError as error:
        raise CommandError(about_file(error, node.directory, "")) from error
    return list(images)


def _import_missing(directory: Path, node: NodeImages, archive: Path, source: Path) -> dict[str, str]:
    """Returns the digests of the images by name."""
    with tempfile.NamedTemporaryFile(dir=directory) as partial:
        is_partial = write_missing(source, node.blobs(), partial.file) > 0
        missing = Path(partial.name) if is_partial else source
        # The nodes of a machine share its disk, and may be loading at the same time.
        needed_bytes = loaded_bytes(missing) * min(len(Layout(directory).node_folders()) or 1, LOADS_AT_ONCE)
        read_space_limit(Layout(directory)).require(node.directory, needed_bytes, shown(archive))
        result = _import(node, missing)
    if result.returncode and is_partial:
        result = _import(node, source)  # garbage collection may have removed a layer meanwhile
    if result.returncode:
        why = (result.stderr.strip().splitlines() or ["ctr printed nothing"])[-1].removeprefix("ctr: ")
        full = os.strerror(errno.ENOSPC).lower() in why.lower()
        remedy = "free some space, then load it again" if full else "is it an OCI or Docker archive?"
        raise CommandError(f"{shown(archive)} could not be loaded into {node.node}: {why}; {remedy}")
    return dict(re.findall(r"(?m)^unpacking (\S+)(?: \((\S+)\))?", result.stdout))


def _import(node: NodeImages, source: Path) -> subprocess.CompletedProcess[str]:
    def attempt(*options: str) -> subprocess.CompletedProcess[str]:
        command = ctr_command(node.socket, ("images", "import", *options, "-"))
        with source.open("rb") as archive, waiting_for(f"{node.node} to import the image", "see `kajitori status`"):
            return subprocess.run(command, stdin=archive, capture_output=True, text=True, timeout=TRANSFER_S)

    result = attempt("--all-platforms")
    # `image save` and Docker's containerd image store write indexes that list platforms whose content is missing.
    return attempt(own_platform()) if result.returncode and "not found" in result.stderr else result


def _report_replaced(layout: Layout, local: Sequence[NodeImages], before: dict[str, str]) -> None:
    """Name the pods and machines that keep the previous image of a tag."""
    after = local[0].images()
    replaced = [image for image in after if image.is_tag and before.get(image.name, image.digest) != image.digest]
    if not replaced:
        return
    try:
        pods, nodes = pods_and_nodes(layout)
    except CommandError:
        warn(f"replaced {', '.join(image.name for image in replaced)}; running pods keep the old image")
        return
    for image in replaced:
        progress(f"replaced {image.name}")
        new_ids = {image.digest, *(alias.name for alias in after if alias.digest == image.digest)}
        if old := pods_with_old_image(pods, image.name, new_ids):
            warn(f"these pods still run the old image: {listed(old)}; use `kubectl rollout restart` or delete them")
        if others := sorted(set(nodes_having(nodes, image.name)) - {node.node for node in local}):
            warn(f"these nodes on other machines keep the old image: {listed(others)}; load it there too")

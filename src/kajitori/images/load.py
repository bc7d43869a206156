"""`kajitori image load` loads archives into the containerd of every node of this machine."""

import tempfile
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from itertools import product
from pathlib import Path

from kajitori.api.values.images import parse_image
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.images.archive_contents import UNREADABLE, ArchiveContents, ArchivedImage
from kajitori.images.archive_input import plain_tar, shown
from kajitori.images.engines import name_in_pods, names_image, save_image
from kajitori.images.image_files import open_files
from kajitori.images.image_users import listed, nodes_having, pods_and_nodes, pods_with_old_image
from kajitori.images.node_images import NodeImages, StoredImage, local_nodes
from kajitori.images.oci import canonical_name
from kajitori.images.platforms import Platform
from kajitori.images.repair import IntactLayers, discard_damaged_layers
from kajitori.images.transfer import Parcel, Rejected, import_parcel, wait_until_accepted
from kajitori.kit.archives import TooLarge
from kajitori.kit.console import progress, warn
from kajitori.kit.durability import open_directory, sync_file_system, syncing_file_system
from kajitori.kit.errors import CommandError

LOADS_AT_ONCE = 2
_32_BIT = {"amd64": "386", "arm64": "arm"}
_repairing = threading.Lock()
"""Images may share layers."""


@dataclass(frozen=True, slots=True)
class _Image:
    """An image to load."""

    origin: str
    """Its archive, for messages."""
    contents: ArchiveContents
    archived: ArchivedImage
    names: list[str]
    """In full."""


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
        images = [image for archive in dict.fromkeys(archives) for image in _read_images(archive, data_dir, stack)]
        pool = stack.enter_context(ThreadPoolExecutor(LOADS_AT_ONCE))
        for report in pool.map(lambda job: _load_and_describe(Layout(data_dir), *job), product(nodes, images)):
            progress(report)
    if any(name in before for image in images for name in image.names):
        _report_replaced(Layout(data_dir), nodes, before)


def _open(archive: Path, directory: Path, stack: ExitStack) -> Path:
    if (archive / "oci-layout").is_file():
        return archive
    if not names_image(archive):
        return plain_tar(archive, directory, stack)
    saved = stack.enter_context(tempfile.TemporaryFile(dir=directory))  # noqa: SIM115 - the stack closes it
    path = Path(f"/proc/self/fd/{saved.fileno()}")
    save_image(str(archive), path)
    return path


def _read_images(archive: Path, directory: Path, stack: ExitStack) -> list[_Image]:
    """The named images of an archive. Raises CommandError if it would add no usable one."""
    source, origin = _open(archive, directory, stack), shown(archive)
    try:
        contents = ArchiveContents(open_files(source))
        named = [each for each in contents.images() if each.names]
    except TooLarge as error:
        raise CommandError(f"{origin} cannot be loaded, because {error}: save the image again") from error
    except UNREADABLE as error:
        raise CommandError(f"{origin} cannot be read ({error}): is it an OCI or Docker archive?") from error
    if not named:
        raise CommandError(f"{origin} names no image: save the image by its NAME:TAG, not by its ID")

    images = [_Image(origin, contents, each, _complete_names(each, origin)) for each in named]
    if source != archive and names_image(archive) and images[0].names[0].startswith(f"localhost/{archive}"):
        images[0].names.append(name_in_pods(str(archive)))
    for image in images:
        _check_platform(image)
    return images


def _complete_names(image: ArchivedImage, origin: str) -> list[str]:
    """The names under which a pod's image is looked up. In an OCI layout, a single word is a tag, and no name."""
    is_oci = image.descriptor is not None
    names = [name for name in image.names if not (is_oci and {":", "/"}.isdisjoint(name))]
    if unusable := [name for name in names if parse_image(name) is None] if names else image.names:
        raise CommandError(
            f'{origin} calls its image "{unusable[0]}", which is no NAME:TAG: write it again with both, as in '
            "`oci-archive:app.tar:app:1`"
        )
    return list(map(canonical_name, names))


def _check_platform(image: _Image) -> None:
    """Reject an index without a variant for this machine, and warn about a single image for another one."""
    host = Platform.of_host()
    runnable = (host, Platform(host.os, _32_BIT.get(host.architecture, host.architecture)))
    platforms = [variant.platform for variant in image.archived.variants]
    if not platforms or any(own.accepts(platform) for own in runnable for platform in platforms):
        return
    problem = f"{image.names[0]} is for {', '.join(map(str, platforms))}, but this machine is {host}"
    if image.archived.is_index:
        raise CommandError(f"{image.origin} cannot be loaded: {problem}; build or pull it with --platform {host}")
    warn(f"{problem}: without an emulator, its containers fail with `exec format error`")


def _load_and_describe(layout: Layout, node: NodeImages, image: _Image) -> str:
    try:
        _load(layout, node, image)
    except (Rejected, *UNREADABLE) as error:
        raise CommandError(f"{image.origin} could not be loaded into {node.node}: {error}") from error
    except OSError as error:
        raise CommandError(about_file(error, node.directory, "")) from error
    return f"{node.node}: loaded {', '.join(image.names)}"


def _load(layout: Layout, node: NodeImages, image: _Image) -> None:
    """Returns when the image is on disk. One that the node already has is only checked, and repaired."""
    stored, snapshots, intact = node.images(), node.snapshots(), IntactLayers(node)
    unpacked = next(
        (each for each in image.archived.variants if each.chain_ids[-1:] and each.chain_ids[-1] in snapshots), None
    )
    known = _find_stored(image.archived, stored)
    if known is None or unpacked is None:
        _import(layout, node, image)
        # A layer that another image had unpacked before has not been checked.
        intact.save(
            (each for variant in image.archived.variants for each in variant.chain_ids if each not in snapshots),
            snapshots,
        )
        return

    with _repairing:
        if discard_damaged_layers(node, image.contents.files, unpacked, intact):
            _import(layout, node, image)
        else:
            _give_names(node, known, image.names, stored)
    if intact.has_compared:
        with open_directory(node.directory) as disk:
            sync_file_system(disk)
        intact.save(unpacked.chain_ids, snapshots)


def _find_stored(image: ArchivedImage, stored: Sequence[StoredImage]) -> StoredImage | None:
    """The same image on the node, if pods can use it there."""
    ids = {variant.image_id for variant in image.variants}
    aliases = (each for each in stored if each.name in ids)
    return next(
        (each for each in aliases if image.descriptor is None or image.descriptor["digest"] == each.digest), None
    )


def _import(layout: Layout, node: NodeImages, image: _Image) -> None:
    parcel, present = Parcel.of(image.contents, image.archived), node.blobs()
    # The nodes of a machine share its disk, and may be loading at the same time.
    needed_bytes = parcel.needed_bytes(present) * min(len(layout.node_folders()) or 1, LOADS_AT_ONCE)
    read_space_limit(layout).require(node.directory, needed_bytes, image.origin)
    try:
        with syncing_file_system(node.directory):  # containerd does not flush unpacked layers
            import_parcel(node, parcel, present)
            stored = wait_until_accepted(node, {variant.image_id for variant in image.archived.variants})
        _give_names(node, StoredImage(parcel.temporary_name, parcel.descriptor["digest"], ""), image.names, stored)
    finally:
        with suppress(CommandError):  # `image prune` removes it later
            node.untag(parcel.temporary_name)


def _give_names(node: NodeImages, image: StoredImage, names: Sequence[str], stored: Sequence[StoredImage]) -> None:
    digests = {each.name: each.digest for each in stored}
    for name in names:
        if digests.get(name) != image.digest:
            node.tag(image.name, name)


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

"""`kajitori image prune` removes unused loaded images. The kubelet collects only those that it can pull again."""

from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Any

from kajitori.api.kinds import apps, batch, core
from kajitori.client.interface import Client
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.images.node_images import NodeImages, StoredImage, local_nodes
from kajitori.images.oci import canonical_name
from kajitori.kit.console import confirm, progress
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS, sandbox_image

_USERS = (
    core.POD,
    core.POD_TEMPLATE,
    core.REPLICATION_CONTROLLER,
    apps.CONTROLLER_REVISION,
    apps.DAEMON_SET,
    apps.DEPLOYMENT,
    apps.REPLICA_SET,
    apps.STATEFUL_SET,
    batch.CRON_JOB,
    batch.JOB,
)
"""A workload needs its image without a pod too, and a rollback needs those of earlier revisions."""
_FIELDS = ("image", "imageID", "reference")


def prune_images(data_dir: Path, *, dry_run: bool, yes: bool) -> list[str]:
    """Returns the names of the unused images. Raises CommandError."""
    layout = Layout(data_dir)
    if not require_record(layout).role.is_server:
        raise CommandError("a worker cannot see which images workloads use: use `kajitori image remove --force`")
    shown = _find_unused(layout)
    if dry_run or not (names := _names(shown)):
        return _names(shown)
    confirm("\n  ".join(("No pod or workload uses these loaded images:", *names)), "Remove them?", yes=yes)
    # An image may have found a user while the question was open.
    unused = {node: images & shown.get(node, set()) for node, images in _find_unused(layout).items()}
    for node, images in unused.items():
        if images:
            node.remove(*sorted(image.name for image in images))
            progress(f"{node.node}: removed {len(_names({node: images}))} of its images")
    return _names(unused)


def _find_unused(layout: Layout) -> dict[NodeImages, set[StoredImage]]:
    async def read_references(client: Client) -> set[str]:
        return {name for kind in _USERS for name in image_references(list((await client.list(kind)).items))}

    stored = {node: node.images() for node in local_nodes(layout)}
    references = ask(layout, read_references) | {PAUSE_ALIAS, sandbox_image()}
    return {node: unused_images(images, node.loaded_digests(), references) for node, images in stored.items()}


def image_references(value: Any) -> Iterator[str]:
    """The images that containers, their statuses and image volumes name, at any depth."""
    if isinstance(value, dict):
        yield from (value[field] for field in _FIELDS if isinstance(value.get(field), str))
    for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from image_references(child)


def unused_images(
    images: Sequence[StoredImage], loaded: Collection[str], references: Collection[str]
) -> set[StoredImage]:
    """An image that is used by its digest, its ID or any of its names keeps all of them."""
    used = {*map(canonical_name, references), *(each.rpartition("@")[2] for each in references)}
    kept = {image.digest for image in images if image.name in used or image.digest in used}
    return {image for image in images if image.digest in loaded and image.digest not in kept}


def _names(unused: dict[NodeImages, set[StoredImage]]) -> list[str]:
    """An image whose tag was replaced has only its ID."""
    images = set[StoredImage]().union(*unused.values())
    tagged = {image.digest for image in images if image.is_tag}
    return sorted({image.name for image in images if image.is_tag or image.digest not in tagged})

"""`kajitori image list`, `remove` and `save`, for the nodes of this machine."""

import sys
from collections.abc import Sequence
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.reports import ImageSummary
from kajitori.images.image_users import listed, pods_and_nodes, pods_using
from kajitori.images.node_images import NodeImages, StoredImage, local_nodes
from kajitori.images.oci import canonical_name
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.files import draft_of
from kajitori.kubelet.runtime.pause_image import PAUSE_ALIAS, sandbox_image

STANDARD_OUTPUT = Path("-")


def list_images(data_dir: Path) -> list[ImageSummary]:
    """The CRI's aliases of an image, its ID and its digest, are omitted."""
    nodes: dict[tuple[str, str, str], list[str]] = {}
    for node in local_nodes(Layout(data_dir)):
        images = node.images()
        tagged = {image.digest for image in images if image.is_tag}
        for image in images:
            if image.is_tag or ("@" in image.name and image.digest not in tagged):
                nodes.setdefault((image.name, image.digest, image.size), []).append(node.node)
    return [ImageSummary(*image, names) for image, names in sorted(nodes.items())]


def remove_images(data_dir: Path, given: Sequence[str], *, force: bool) -> None:
    """Nothing is removed unless every name exists and, without `force`, is unused."""
    layout = Layout(data_dir)
    stored = {node: node.images() for node in local_nodes(layout)}
    names = _existing(given, stored)
    if sandbox := {PAUSE_ALIAS, sandbox_image()}.intersection(names):
        raise CommandError(f"{min(sandbox)} cannot be removed: the sandbox of every pod uses it")
    if not force:
        _require_unused(layout, names, [node.node for node in stored])
    for node, images in stored.items():
        if removed := [image for image in images if image.name in names]:
            unnamed = {image.digest for image in removed}
            unnamed -= {image.digest for image in images if image.is_tag and image not in removed}
            aliases = [image for image in images if image.digest in unnamed and image not in removed]
            node.remove(*(image.name for image in (*removed, *aliases)))
            progress(f"{node.node}: removed {', '.join(image.name for image in removed)}")


def _require_unused(layout: Layout, names: Sequence[str], nodes: Sequence[str]) -> None:
    try:
        pods, _ = pods_and_nodes(layout)
    except CommandError as error:
        raise CommandError(f"cannot check whether pods use the images ({error}): use --force") from error
    for name in names:
        if users := pods_using(pods, name, nodes):
            raise CommandError(f"{name} is used by {listed(users)}: delete those pods first, or use --force")


def save_images(data_dir: Path, given: Sequence[str], output: Path) -> None:
    """The archive is in both the OCI and the Docker format. A file appears either complete or not at all."""
    stored = {node: node.images() for node in local_nodes(Layout(data_dir))}
    names = _existing(given, stored)
    node = next((node for node, images in stored.items() if set(names) <= {image.name for image in images}), None)
    if node is None:
        raise CommandError(f"no single node has all of {', '.join(names)}: save them into separate archives")
    if output == STANDARD_OUTPUT:
        if sys.stdout.isatty():
            raise CommandError("standard output is a terminal: redirect it, or use --output FILE")
        node.export(sys.stdout.buffer, *names)
    elif output.exists() and not output.is_file():
        with output.open("wb") as stream:
            node.export(stream, *names)
    else:
        with draft_of(output.resolve(), 0o666) as draft:
            with draft.open("wb") as stream:
                node.export(stream, *names)
            draft.replace(output.resolve())


def _existing(given: Sequence[str], stored: dict[NodeImages, list[StoredImage]]) -> list[str]:
    names = list(dict.fromkeys(map(canonical_name, given)))
    if missing := [name for name in names if not any(one.name == name for all_ in stored.values() for one in all_)]:
        raise CommandError(f"no node on this machine has {', '.join(missing)}: see `kajitori image list`")
    return names

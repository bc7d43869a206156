"""`kajitori image build` chooses the builder by its argument, and loads the result if asked."""

import contextlib
import shutil
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.images.load import load_images, nodes_to_load_into
from kajitori.images.node_images import NodeImages, local_nodes
from kajitori.images.oci import check_tags
from kajitori.images.options import DockerfileOptions
from kajitori.kit.errors import CommandError


def build(data_dir: Path, source: Path, options: DockerfileOptions, output: Path | None, *, load: bool) -> Path:
    """Returns the path of the archive. Raises CommandError."""
    if load:
        nodes_to_load_into(data_dir)
    if source.is_dir():
        from kajitori.images.base_sources import read_base_sources
        from kajitori.images.dockerfile_build import build_dockerfile

        archive = build_dockerfile(source, options, _first_node(data_dir), read_base_sources(data_dir))
        if output is not None:
            archive = Path(shutil.copyfile(archive, output))
        if load:
            load_images(data_dir, [archive])
        return archive
    if options != DockerfileOptions(tags=options.tags, builder=options.builder):
        raise CommandError(f"these options need the directory of a Dockerfile, but {source} is a file")
    from kajitori.images.build import build_image

    check_tags(options.tags)
    return build_image(source, output, options.tags, (lambda built: load_images(data_dir, [built])) if load else None)


def _first_node(data_dir: Path) -> NodeImages | None:
    """A build also works without a cluster, or without access to it."""
    with contextlib.suppress(CommandError, PermissionError):
        return next((node for node in local_nodes(Layout(data_dir)) if node.socket.exists()), None)
    return None

"""The images that `FROM` finds without a registry: those of the cluster, and those that earlier builds made."""

from collections.abc import Iterable

from kajitori.api.values.images import parse_image
from kajitori.images.archive_contents import UNREADABLE, ArchiveContents
from kajitori.images.cache import ImageCache, cache_key
from kajitori.images.image_files import DirectoryFiles
from kajitori.images.node_images import NodeImages, StoredImage
from kajitori.images.oci_layout import ImageLayout, copy_image, find_image
from kajitori.images.platforms import Platform
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError


class LocalImages:
    """Names are canonical. Methods raise CommandError and OSError."""

    def __init__(self, node: NodeImages | None, cache: ImageCache) -> None:
        self._node = node
        self.cache = cache
        self._stored: list[StoredImage] | None = None

    def find(self, name: str, platform: Platform) -> ImageLayout | None:
        """The cluster's image takes precedence. An image for another platform counts only if it was built here."""
        built = find_image(self.cache, _link_name(name))
        if (node := self._node) and (stored := self._on_node(node, name)):
            layout = self._copy_from(node, stored, platform)
            if platform.accepts(layout.platform):
                progress(f"using {name} from {node.node}")
                if built and built.image_id != layout.image_id:
                    warn(f"the last build of {name} differs from the cluster's image: build it with --load to use it")
                return layout
        if built:
            progress(f"using {name} from an earlier build")
        return built

    def remember(self, names: Iterable[str], image: ImageLayout) -> None:
        """The names refer to the image for as long as the cache keeps it."""
        for name in names:
            self.cache.link(_link_name(name), image.directory)

    def _on_node(self, node: NodeImages, name: str) -> StoredImage | None:
        self._stored = node.images() if self._stored is None else self._stored
        digest = image.digest if (image := parse_image(name)) else ""
        return next((each for each in self._stored if (each.digest == digest if digest else each.name == name)), None)

    def _copy_from(self, node: NodeImages, stored: StoredImage, platform: Platform) -> ImageLayout:
        contents = ArchiveContents(DirectoryFiles(node.content_directory))
        try:
            return copy_image(self.cache, contents, contents.image_of({"digest": stored.digest}), platform, ["base"])
        except UNREADABLE as error:
            raise CommandError(f"{stored.name} is incomplete on {node.node} ({error}): load it again") from error


def _link_name(name: str) -> str:
    return f"name-{cache_key(name)}"

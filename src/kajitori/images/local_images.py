"""The images that `FROM` finds without a registry: those of the cluster, and those that earlier builds made."""

import contextlib
import hashlib
import json
import os
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

from kajitori.api.values.images import parse_image
from kajitori.images.cache import mark_used
from kajitori.images.node_images import NodeImages, StoredImage
from kajitori.images.oci_layout import ImageLayout, unpack
from kajitori.images.platforms import Platform
from kajitori.kit.archives import open_tar
from kajitori.kit.console import progress, warn


class LocalImages:
    """Names are canonical. Methods raise CommandError and OSError."""

    def __init__(self, node: NodeImages | None, cache: Path) -> None:
        self._node, self._cache = node, cache
        self._stored: list[StoredImage] | None = None

    def find(self, name: str, platform: Platform) -> ImageLayout | None:
        """The cluster's image takes precedence. An image for another platform counts only if it was built here."""
        link = self._link(name)
        built = _digest_of(link) if link.exists() else ""
        if (node := self._node) and (stored := self._on_node(node, name)):
            layout = self.cache_layout(stored.digest, platform, lambda draft: _exported(node, stored.name, draft))
            if platform.accepts(layout.platform):
                progress(f"using {name} from {node.node}")
                if built not in ("", stored.digest):
                    warn(f"the last build of {name} differs from the cluster's image: build it with --load to use it")
                return layout
        if not built:
            return None
        progress(f"using {name} from an earlier build")
        mark_used(link)
        return self.cache_layout(built, platform, lambda _: link)

    def remember(self, names: Iterable[str], archive: Path) -> None:
        """The names refer to the archive for as long as the cache keeps it."""
        for link in map(self._link, names):
            link.parent.mkdir(exist_ok=True)
            draft = link.with_suffix(f".{os.getpid()}")
            draft.symlink_to(archive.absolute())
            draft.replace(link)
        for link in self._link("").parent.iterdir():
            if not link.exists():
                link.unlink(missing_ok=True)

    def _link(self, name: str) -> Path:
        return self._cache.with_name("image-names") / hashlib.sha256(name.encode()).hexdigest()

    def _on_node(self, node: NodeImages, name: str) -> StoredImage | None:
        self._stored = node.images() if self._stored is None else self._stored
        digest = image.digest if (image := parse_image(name)) else ""
        return next((each for each in self._stored if (each.digest == digest if digest else each.name == name)), None)

    def cache_layout(self, digest: str, platform: Platform, archive: Callable[[Path], Path]) -> ImageLayout:
        """The cache keeps the directory for an hour. `archive` gets a path that it may write to."""
        directory = self._cache / f"base-{hashlib.sha256(f'{digest} {platform}'.encode()).hexdigest()}"
        if not directory.exists():
            with tempfile.TemporaryDirectory(dir=self._cache) as scratch:
                layout = unpack(archive(Path(scratch, "archive")), platform, Path(scratch, "layout"))
                with contextlib.suppress(OSError):  # another build was faster
                    layout.directory.rename(directory)
        mark_used(directory)
        return ImageLayout(directory)


def _exported(node: NodeImages, name: str, archive: Path) -> Path:
    with archive.open("wb") as output:
        node.export(output, name)
    return archive


def _digest_of(archive: Path) -> str:
    with open_tar(archive) as files:
        index = files.extractfile("index.json")
        return str(json.load(index)["manifests"][0]["digest"]) if index else ""

"""The plugin for volumes of the default StorageClass (contract: `kajitori.api.local_path`)."""

from collections.abc import Awaitable, Callable
from pathlib import Path

from kajitori.api.local_path import NEW_ANNOTATION
from kajitori.api.meta import Object, annotations_of
from kajitori.kubelet.volumes.interface import Placement, VolumePlugin, VolumeUse
from kajitori.kubelet.volumes.local_directory import require_directory
from kajitori.kubelet.volumes.payload import MissingPart


class LocalPathPlugin(VolumePlugin):
    name = "kubernetes.io/host-path"

    def __init__(self, create: Callable[[Object], Awaitable[None]] | None) -> None:
        self._create = create

    async def set_up(self, use: VolumeUse) -> Placement:
        assert use.persistent is not None
        if use.spec.get("mountOptions"):
            raise MissingPart("mount options are not supported for this volume type")
        if NEW_ANNOTATION in annotations_of(use.persistent) and self._create is not None:
            await self._create(use.persistent)
        require_directory(use.persistent)
        return Placement(Path(use.source["path"]), must_exist=True)

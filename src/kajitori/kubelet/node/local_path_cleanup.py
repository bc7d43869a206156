"""Removes the directories of deleted local-path volumes (contract: `kajitori.api.objects.local_path`)."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.meta import Object, name_of
from kajitori.api.objects import local_path
from kajitori.client.interface import Client
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.volumes.local_directory import data_of, draft_of

logger = logging.getLogger(__name__)

COPIED_POLL_S = 5.0


class LocalPathCleanup:
    def __init__(
        self,
        client: Client,
        node_name: str,
        is_being_copied: Callable[[str], bool] = lambda _: False,
        *,
        claims_dir: Path | None = None,
        owns_volumes_in: Callable[[Path], bool] = lambda _: True,
        check_path: Callable[[Path], None] = lambda _: None,
    ) -> None:
        """`is_being_copied` is asked about a directory."""
        self._is_being_copied = is_being_copied
        self._claims_dir = claims_dir
        self._owns_volumes_in = owns_volumes_in
        self._check_path = check_path
        self._client = client
        self._node_name = node_name

    def concerns(self, volume: Object) -> bool:
        return local_path.awaits_cleanup(volume, self._node_name)

    async def reconcile(self, volume: Object) -> float | None:
        path, name = local_path.path_of(volume), name_of(volume)
        if self._is_being_copied(path):
            return COPIED_POLL_S
        if is_removable(path, name) and self._owns_volumes_in(Path(path).parent):
            if local_path.removes_data(volume):  # or the data would stay on a disk that is missing
                await asyncio.to_thread(self._check_path, Path(path))
            await asyncio.to_thread(remove_tree, draft_of(volume, self._claims_dir))
            if local_path.removes_data(volume):
                await asyncio.to_thread(_remove, Path(path), data_of(volume, self._claims_dir))
                logger.info("volume %s: its directory is removed", name)
        else:
            logger.warning("volume %s: %s is kept, because it is not a volume of this cluster", name, path)
        finalizers = [f for f in volume["metadata"].get("finalizers") or () if f != local_path.CLEANUP_FINALIZER]
        patch = {
            "metadata": {"finalizers": finalizers, "resourceVersion": volume["metadata"]["resourceVersion"]},
        }
        with suppress(NotFound):
            await self._client.patch(PERSISTENT_VOLUME, name, patch)
        return None


def _remove(path: Path, data: Path) -> None:
    """A volume that the user has linked to another disk loses only the link, as in a purge."""
    if data.is_symlink():
        logger.warning("%s is a link: its data in %s is kept", data, data.readlink())
    else:
        remove_tree(data)
    path.unlink(missing_ok=True)


def is_removable(path: str, volume_name: str) -> bool:
    """Only a directory named for the volume may be removed: an object that anyone may edit must not name `/`."""
    parts = Path(path).parts
    return Path(path).is_absolute() and len(parts) > 2 and parts[-1] == volume_name and ".." not in parts

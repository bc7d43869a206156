"""Stages and publishes one volume, and undoes that, in an order that survives failures and restarts.

A call without a final response leaves its path *uncertain*: recorded in the checkpoint, but not confirmed. An uncertain
path is set up again before a pod uses it, and released through the driver before it is forgotten.
"""

import asyncio
import copy
import errno
import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.kit.files import replace_file
from kajitori.kit.mounts import current_mounts_under
from kajitori.kubelet.csi import checkpoints
from kajitori.kubelet.csi.checkpoints import Checkpoint
from kajitori.kubelet.csi.client import CsiClient, is_final
from kajitori.kubelet.plugins.interface import CallFailed
from kajitori.kubelet.plugins.paths import plugin_path

VOLUME_DATA = "vol_data.json"
"""Upstream's description of a volume beside its mount point. Some drivers read it."""
_MOUNT_POINTS = ("mount", "globalmount")


class NodeVolume:
    """A volume on this node. Callers hold `lock`, because a driver gets one call at a time for each volume. Methods
    raise CallFailed or OSError."""

    def __init__(self, root_dir: Path, checkpoint: Checkpoint) -> None:
        self.record = checkpoint
        self.lock = asyncio.Lock()
        self.users: set[str] = set(checkpoint.targets.values())
        """The UIDs of the pods that want the volume or may still have it."""
        self.confirmed: set[str] = set()
        """The paths for which the driver has reported success since this kubelet started."""
        self._root = root_dir

    def for_driver(self, path: str) -> str:
        return plugin_path(self._root, self._root / path) if path else ""

    async def stage(self, path: str, call: Callable[[], Awaitable[None]]) -> None:
        if self.record.staging in self.confirmed:
            return
        is_new = not self.record.staging
        path = self.record.staging = self.record.staging or path
        await self._prepare(path, {"driverName": self.record.driver, "volumeHandle": self.record.handle})
        # Without `exist_ok`, whose `stat` would fail or block on a dead mount.
        with suppress(FileExistsError):
            (self._root / path).mkdir(mode=0o750)
        await self._attempt(path, call, is_new=is_new)

    async def publish(self, path: str, pod_uid: str, data: Object, call: Callable[[], Awaitable[None]]) -> None:
        """The driver creates the target path itself."""
        is_new = path not in self.record.targets
        if path not in self.confirmed:
            self.record.targets[path] = pod_uid
            await self._prepare(path, data)
        await self._attempt(path, call, is_new=is_new)

    async def _attempt(self, path: str, call: Callable[[], Awaitable[None]], *, is_new: bool) -> None:
        try:
            await call()
        except CallFailed as error:
            if is_new and is_final(error):
                with suppress(OSError):
                    await self._forget(path)
            raise
        self.confirmed.add(path)

    def targets_of(self, pod_uid: str) -> list[str]:
        return [path for path, uid in self.record.targets.items() if uid == pod_uid]

    async def unpublish(self, path: str, client: CsiClient) -> None:
        self.confirmed.discard(path)
        await client.unpublish(self.record.handle, self.for_driver(path))
        await self._forget(path)

    async def unstage(self, client: CsiClient) -> None:
        path = self.record.staging
        self.confirmed.discard(path)
        await client.unstage(self.record.handle, self.for_driver(path))
        await self._forget(path)

    async def _prepare(self, path: str, data: Object) -> None:
        await self._save()
        parent = (self._root / path).parent
        parent.mkdir(mode=0o750, parents=True, exist_ok=True)
        if Path(path).name in _MOUNT_POINTS:
            replace_file(parent / VOLUME_DATA, json.dumps(data).encode())

    async def _forget(self, path: str) -> None:
        await asyncio.to_thread(_remove_mount_point, self._root.resolve() / path)
        if path == self.record.staging:
            self.record.staging = ""
        self.record.targets.pop(path, None)
        await self._save()

    async def _save(self) -> None:
        await asyncio.to_thread(checkpoints.save, self._root, copy.deepcopy(self.record))


def _remove_mount_point(path: Path) -> None:
    """Never recursive: files in a directory that the driver has released may be a pod's only copy of its data."""
    if any(Path(point).is_relative_to(path) for point in current_mounts_under(path.parent)):
        raise OSError(errno.EBUSY, "the driver has reported success, but the volume is still mounted", str(path))
    with suppress(FileNotFoundError):
        if path.is_dir() and not path.is_symlink():
            path.rmdir()
        else:
            path.unlink()
    if path.name in _MOUNT_POINTS:
        path.with_name(VOLUME_DATA).unlink(missing_ok=True)
    if path.parent.name != "staging":
        with suppress(OSError):
            path.parent.rmdir()

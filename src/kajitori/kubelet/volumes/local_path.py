"""The plugin for volumes of the default StorageClass (contract: `kajitori.api.objects.local_path`)."""

import os
from collections.abc import Awaitable, Callable
from pathlib import Path

from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects import local_path
from kajitori.api.values.quantity import value
from kajitori.kit.mounts import MOUNTINFO, mount_points
from kajitori.kubelet.volumes.disk_image import grow_mounted_image, mount_image
from kajitori.kubelet.volumes.in_tree import LocalPlugin
from kajitori.kubelet.volumes.interface import Placement, VolumePlugin, VolumeUse
from kajitori.kubelet.volumes.local_directory import require_directory
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.kubelet.volumes.problems import VolumePending
from kajitori.kubelet.volumes.sub_path import bind_sub_path


class LocalPathPlugin(VolumePlugin):
    name = "kubernetes.io/host-path"

    def __init__(self, create: Callable[[Object], Awaitable[None]] | None) -> None:
        self._create = create

    async def set_up(self, use: VolumeUse) -> Placement:
        volume, directory = use.persistent, Path(use.source["path"])
        assert volume is not None
        if use.spec.get("mountOptions"):
            raise MissingPart("mount options are not supported for this volume type")
        if local_path.NEW_ANNOTATION in annotations_of(volume):
            if local_path.is_created_in_advance(volume):
                raise VolumePending(use.name, f"node {local_path.node_of(volume)} has not created the volume yet")
            if self._create is not None:
                await self._create(volume)
        require_directory(volume)
        return await self._place(use, directory, is_sized=local_path.is_sized(volume))

    async def _place(self, use: VolumeUse, directory: Path, *, is_sized: bool) -> Placement:
        if not is_sized:
            return Placement(directory, must_exist=True)
        target = use.directory("kajitori.io/local-path")
        await mount_image(directory, target, value(use.spec["capacity"]["storage"]))
        return Placement(target)

    async def expand(self, use: VolumeUse, path: Path, size_bytes: int) -> None:
        await grow_mounted_image(Path(use.source["path"]), size_bytes)


class LocalPathLocalPlugin(LocalPathPlugin):
    """The plugin for such volumes of type `local`. It mounts them where upstream does, because backup agents read
    them there: below the pod's directory, by the name of the PersistentVolume."""

    name = LocalPlugin.name

    async def _place(self, use: VolumeUse, directory: Path, *, is_sized: bool) -> Placement:
        target = use.directory(self.name).with_name(use.name)
        # Only the first pod changes the files' group and modes, as upstream: a running database would reject that.
        takes_fs_group = use.fs_group is not None and not _is_mounted_for_another_pod(target, use.pod_dir)
        if is_sized:
            await mount_image(directory, target, value(use.spec["capacity"]["storage"]))
            return Placement(target, takes_fs_group=takes_fs_group)
        descriptor = os.open(directory, os.O_PATH | os.O_CLOEXEC)
        try:
            bind_sub_path(descriptor, target)
        finally:
            os.close(descriptor)
        # Containers get the directory itself: the mount would still exist after the directory has been deleted.
        return Placement(directory, must_exist=True, takes_fs_group=takes_fs_group)


def _is_mounted_for_another_pod(target: Path, pod_dir: Path) -> bool:
    in_pod = f"/{target.relative_to(pod_dir)}"
    points = (point for point, _ in mount_points(MOUNTINFO.read_bytes()))
    return any(point.endswith(in_pod) and not point.endswith(f"/{pod_dir.name}{in_pod}") for point in points)

"""Sets up, refreshes and takes down a pod's volumes below its directory on the node."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.local_path import NEW_ANNOTATION, is_local_path
from kajitori.api.meta import Object, annotations_of, uid_of
from kajitori.api.pods import containers_of
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import Clock
from kajitori.kit.mounts import is_mount, remove_tree, unmount_under
from kajitori.kubelet.object_source import ObjectSource
from kajitori.kubelet.volumes.atomic_writer import write_payload
from kajitori.kubelet.volumes.content import Contents, Downward
from kajitori.kubelet.volumes.empty_dir import make_directory, make_empty_dir, make_in_memory, memory_size
from kajitori.kubelet.volumes.host_mounts import READ_ONLY, mount_by_host, mount_device, nfs_source
from kajitori.kubelet.volumes.host_path import WrongHostPath, settle_host_path
from kajitori.kubelet.volumes.image import ImageMountFailed
from kajitori.kubelet.volumes.local_directory import require_directory
from kajitori.kubelet.volumes.nested_mounts import make_nested_mount_points
from kajitori.kubelet.volumes.ownership import own_by_group
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.kubelet.volumes.persistent import (
    CLAIMS,
    check_affinity,
    directory_of,
    is_block,
    no_driver,
    persistent_volume,
    supplemental_group,
)
from kajitori.kubelet.volumes.problems import VolumeProblem

PLUGINS = {
    "configMap": "kubernetes.io~configmap",
    "secret": "kubernetes.io~secret",
    "downwardAPI": "kubernetes.io~downward-api",
    "projected": "kubernetes.io~projected",
    "emptyDir": "kubernetes.io~empty-dir",
}
CONTENT = ("configMap", "secret", "downwardAPI", "projected")
IN_MEMORY = ("secret", "projected", "downwardAPI")
READ_ONLY_KINDS = frozenset((*CONTENT, "image"))
"""Kinds of volumes that are never writable, whatever their mounts say."""
ImageVolume = Callable[[Object, Path], Awaitable[None]]
USES = ("volumeMounts", "volumeDevices")


@dataclass(frozen=True, slots=True)
class VolumesNode:
    """The properties of the node that volumes depend on."""

    memory_bytes: int = 0
    """The limit for all pods together, which also limits volumes in memory; 0 when it is not known."""
    own: Callable[[], Object | None] = lambda: None
    """Returns the Node; None when it is not known."""
    took: Callable[[str, str, float], None] = lambda plugin, status, took_s: None
    """Called with the time that each volume took: its plugin, `success` or `fail-unknown`, and seconds."""
    create: Callable[[Object], Awaitable[None]] | None = None
    """Creates the directory of a new local-path volume."""
    host_path: Callable[[str], Path] = Path
    """Translates the path of a hostPath volume."""


class PodVolumes:
    """The volumes of one pod. Once `set_up` has returned, `paths` has the place of each volume."""

    def __init__(
        self,
        directory: Path,
        source: ObjectSource,
        contents: Contents,
        clock: Clock,
        image_volume: ImageVolume,
        node: VolumesNode | None = None,
    ) -> None:
        """`image_volume` is called with a volume's `image` field and a directory, and mounts the image there."""
        self._node = node or VolumesNode()
        self._image_volume = image_volume
        self._directory = directory
        self._source = source
        self._contents = contents
        self._clock = clock
        self.paths: dict[str, Path] = {}
        self.devices: dict[str, Path] = {}
        """Volumes that containers get as block devices."""
        self.read_only: set[str] = set()
        self.groups: tuple[int, ...] = ()
        self._required: set[str] = set()
        """Volumes whose path must exist."""
        self._lock = asyncio.Lock()

    async def set_up(self, pod: Object, downward: Downward) -> None:
        """Raises VolumeProblem for the first volume that cannot be set up. May be called again. Volumes that no
        container uses are left out, so they cannot fail."""
        async with self._lock:
            groups: list[int] = []
            mounted, devices = used_volumes(pod)
            for volume in pod["spec"].get("volumes") or ():
                if volume["name"] not in mounted | devices:
                    continue
                if not READ_ONLY_KINDS.isdisjoint(volume):
                    self.read_only.add(volume["name"])
                began_s, status = self._clock.monotonic(), "fail-unknown"
                try:
                    if (path := await self._set_up_one(pod, volume, downward, groups)) is not None:
                        self.paths[volume["name"]] = path
                    status = "success"
                except (MissingPart, WrongHostPath, StatusError, OSError, Disconnected, ImageMountFailed) as error:
                    raise VolumeProblem(volume["name"], str(error)) from error
                finally:
                    self._node.took(self._plugin_of(volume), status, self._clock.monotonic() - began_s)
            self.groups = tuple(groups)

    def is_ready(self, name: str) -> bool:
        """Whether a volume is set up and still there. The runtime would create a missing path as an empty directory."""
        return name in self.devices or (
            name in self.paths and (name not in self._required or self.paths[name].exists())
        )

    def _plugin_of(self, volume: Object) -> str:
        """The plugin's name, as upstream has it; for a claim, that of the plugin by which its volume is mounted."""
        kind = next((kind for kind in PLUGINS if kind in volume), "")
        path = self.paths.get(volume["name"])
        is_own = path is not None and path.is_relative_to(self._directory.resolve())
        plugin = PLUGINS.get(kind) or (path.parent.name if path and is_own else "kubernetes.io~host-path")
        return plugin.replace("~", "/")

    async def refresh(self, pod: Object, downward: Downward) -> bool:
        """Rewrite the files that have changed in the API. Returns whether any did. A volume that became incomplete
        stays as it was."""
        changed = False
        async with self._lock:
            for volume in pod["spec"].get("volumes") or ():
                if any(kind in volume for kind in CONTENT) and volume["name"] in self.paths:
                    try:
                        changed |= await self._write(pod, volume, self.paths[volume["name"]], downward)
                    except (MissingPart, StatusError, OSError, Disconnected) as error:
                        raise VolumeProblem(volume["name"], str(error)) from error
        return changed

    async def _set_up_one(self, pod: Object, volume: Object, downward: Downward, groups: list[int]) -> Path | None:
        """The place of a volume; None for a block device, which has no directory."""
        if (host := volume.get("hostPath")) is not None:
            translated = self._node.host_path(host["path"])
            settle_host_path(translated, host.get("type") or "")
            if host.get("type"):
                self._required.add(volume["name"])
            return translated
        if any(kind in volume for kind in CLAIMS):
            return await self._claimed(pod, volume, groups)
        if "image" in volume:
            return await self._image(volume)
        if (nfs := volume.get("nfs")) is not None:
            if nfs.get("readOnly"):
                self.read_only.add(volume["name"])
            return await self._nfs(volume["name"], nfs, {READ_ONLY} if nfs.get("readOnly") else set())
        if (csi := volume.get("csi")) is not None:
            raise no_driver(csi)
        kind = next((kind for kind in PLUGINS if kind in volume), None)
        if kind is None:
            raise MissingPart(
                f"no volume plugin matched: this node does not know volumes of kind "
                f"{', '.join(sorted(set(volume) - {'name'}))}"
            )
        path: Path = self._directory / "volumes" / PLUGINS[kind] / volume["name"]
        if kind == "emptyDir":
            make_empty_dir(path, volume["emptyDir"] or {}, pod, fs_group(pod), self._node.memory_bytes)
            return path
        if kind in IN_MEMORY:
            make_in_memory(path, memory_size({}, pod, self._node.memory_bytes), None)
        else:
            make_directory(path, None)
        make_nested_mount_points(pod, volume["name"], path)
        await self._write(pod, volume, path, downward)
        return path

    def _own_mount(self, plugin: str, name: str) -> Path:
        """The directory where the host's `mount` mounts a volume for this pod."""
        path: Path = self._directory.resolve() / "volumes" / f"kubernetes.io~{plugin}" / name
        return path

    async def _nfs(self, name: str, source: Object, options: set[str]) -> Path:
        path = self._own_mount("nfs", name)
        await mount_by_host(nfs_source(source), path, "nfs", options)
        return path

    async def _image(self, volume: Object) -> Path:
        path: Path = self._directory / "volumes" / "kubernetes.io~image" / volume["name"]
        if not is_mount(path):
            await self._image_volume(volume["image"], path)
        return path

    async def _write(self, pod: Object, volume: Object, path: Path, downward: Downward) -> bool:
        payload = await self._contents.payload(pod, volume, downward)
        return write_payload(path, payload, fs_group(pod), self._clock.now())

    async def _claimed(self, pod: Object, volume: Object, groups: list[int]) -> Path | None:
        found, name = await persistent_volume(pod, volume, self._source), volume["name"]
        read_only = bool((volume.get("persistentVolumeClaim") or {}).get("readOnly"))
        if read_only:
            self.read_only.add(name)
        check_affinity(found, self._node.own())
        options = {*(found["spec"].get("mountOptions") or ()), *((READ_ONLY,) if read_only else ())}
        if (nfs := found["spec"].get("nfs")) is not None:
            return await self._nfs(name, nfs, options)
        path, kind = directory_of(found)
        _check_mode(pod, name, found)
        if is_block(found):
            settle_host_path(path, "BlockDevice")
            self.devices[name] = path
            return None
        if "local" in found["spec"] and (path.is_block_device() or found["spec"].get("mountOptions")):
            path = await self._local(name, path, found["spec"]["local"].get("fsType") or "ext4", options)
        elif found["spec"].get("mountOptions"):
            raise MissingPart("mount options are not supported for this volume type")
        if is_local_path(found):
            if NEW_ANNOTATION in annotations_of(found) and self._node.create is not None:
                await self._node.create(found)
            require_directory(found)
        else:
            settle_host_path(path, kind)
        if kind:
            self._required.add(name)
        if (extra := supplemental_group(found)) is not None:
            groups.append(extra)
        group = fs_group(pod)
        if group is not None and "local" in found["spec"] and not read_only and not self._is_in_use:
            policy = (pod["spec"].get("securityContext") or {}).get("fsGroupChangePolicy")
            await asyncio.to_thread(own_by_group, path, group, on_mismatch_only=policy == "OnRootMismatch")
        return path

    async def _local(self, name: str, source: Path, kind: str, options: set[str]) -> Path:
        """Mount a device's file system, or a directory with mount options of its own."""
        path = self._own_mount("local-volume", name)
        if source.is_block_device():  # noqa: ASYNC240 -- one look at a local directory
            await mount_device(source, path, kind, options)
        else:
            await mount_by_host(str(source), path, "", {"bind", *options})
        return path

    @property
    def _is_in_use(self) -> bool:
        """Whether containers of the pod have been made, by this agent or the one before: their changes of modes and
        owners stay. Each has its own directory for termination messages."""
        return (self._directory / "containers").exists()

    async def tear_down(self, pod: Object) -> None:
        """Unmount and delete the volumes that belong to the pod alone; claims and host paths stay.

        Raises OSError when something stays mounted; then nothing is deleted, because it may be somebody else's.
        """
        async with self._lock:
            self._contents.forget(uid_of(pod))
            await asyncio.to_thread(unmount_under, self._directory)
            self.paths.clear()
            for name in ("volumes", "volume-subpaths"):
                await asyncio.to_thread(remove_tree, self._directory / name)


def used_volumes(pod: Object) -> tuple[set[str], set[str]]:
    """The names of the volumes that containers mount, and of those that they use as devices."""
    containers = list(containers_of(pod["spec"]))
    mounted = {mount["name"] for container in containers for mount in container.get("volumeMounts") or ()}
    return mounted, {device["name"] for container in containers for device in container.get("volumeDevices") or ()}


def _check_mode(pod: Object, name: str, volume: Object) -> None:
    """Raises MissingPart."""
    mode = "Block" if is_block(volume) else "Filesystem"
    for names, wanted, field in zip(used_volumes(pod), ("Filesystem", "Block"), USES, strict=True):
        if name in names and mode != wanted:
            raise MissingPart(f"volume {name} has volumeMode {mode}, but is specified in {field}")


def fs_group(pod: Object) -> int | None:
    return (pod["spec"].get("securityContext") or {}).get("fsGroup")

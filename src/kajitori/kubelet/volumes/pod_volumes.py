"""Sets up, refreshes and tears down the volumes of one pod, each through its plugin."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping, MutableMapping
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, uid_of
from kajitori.api.objects.local_path import is_local_path
from kajitori.api.objects.pod_claims import CLAIMS, used_volumes
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import Clock
from kajitori.kit.mounts import remove_tree, unmount_under
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.node_files import NodeFiles
from kajitori.kubelet.object_source import ObjectSource
from kajitori.kubelet.volumes import in_tree
from kajitori.kubelet.volumes.atomic_writer import DATA
from kajitori.kubelet.volumes.content import Contents, Downward
from kajitori.kubelet.volumes.host_mounts import reject_if_rootless
from kajitori.kubelet.volumes.host_path import WrongHostPath
from kajitori.kubelet.volumes.image import ImageMountFailed
from kajitori.kubelet.volumes.interface import Placement, VolumePlugin, VolumeUse
from kajitori.kubelet.volumes.local import LocalPlugin
from kajitori.kubelet.volumes.local_path import LocalPathPlugin, ProvisionedDirectories
from kajitori.kubelet.volumes.ownership import own_by_group
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.kubelet.volumes.persistent import COMMON, check_affinity, persistent_volume, supplemental_group
from kajitori.kubelet.volumes.problems import VolumePending, VolumeProblem
from kajitori.kubelet.volumes.sub_path import SUB_PATHS, bind_sub_path, open_sub_path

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
    plugins: Mapping[str, VolumePlugin] = field(default_factory=dict)
    """Plugins with state for the whole node, by the field that selects them."""
    files: Callable[[], NodeFiles | None] = lambda: None
    check_path: Callable[[Path], None] = lambda _: None
    """See `KubeletConfig.check_volume_path`."""
    warn: Callable[[str, str], None] = lambda reason, message: None
    """Records a warning event of the pod."""
    locks: MutableMapping[str, asyncio.Lock] = field(default_factory=dict)
    """Those of the `local` volumes that are being set up, by name."""
    admit: Callable[[Object, bool], None] = lambda *_: None
    """See `KubeletConfig.admit_volume`."""


@dataclass(slots=True)
class MountedVolume:
    plugin: VolumePlugin
    use: VolumeUse
    placement: Placement
    size: str = ""
    """The size to which this mount was last expanded."""
    identity: tuple[int, int] | None = None
    """See `_identify`; from the time of the set-up."""

    @property
    def path(self) -> Path:
        return self.placement.path


class PodVolumes:
    """The volumes of one pod. Calls for different volumes may overlap, but none may overlap `tear_down`."""

    def __init__(
        self,
        directory: Path,
        source: ObjectSource,
        contents: Contents,
        clock: Clock,
        image_volume: in_tree.ImageVolume,
        node: VolumesNode | None = None,
    ) -> None:
        self._node = node = node or VolumesNode()
        self.node_files = node.files
        self._directory = directory
        self._source = source
        self._clock = clock
        self._provisioned = ProvisionedDirectories(node.create, node.check_path, node.admit)
        self._plugins: dict[str, VolumePlugin] = {
            **{key: in_tree.ContentPlugin(key, contents, clock, node.memory_bytes) for key in in_tree.CONTENT_PLUGINS},
            "emptyDir": in_tree.EmptyDirPlugin(node.memory_bytes),
            "hostPath": in_tree.HostPathPlugin(node.host_path, node.files),
            "image": in_tree.ImagePlugin(image_volume),
            "local": LocalPlugin(node.files, self._provisioned, node.warn),
            "nfs": in_tree.NfsPlugin(),
            **node.plugins,
        }
        self.mounted: dict[str, MountedVolume] = {}
        """The volumes that are set up, by their names in the pod."""

    @property
    def paths(self) -> dict[str, Path]:
        return {name: each.path for name, each in self.mounted.items() if not each.use.is_block}

    @property
    def devices(self) -> dict[str, Path]:
        return {name: each.path for name, each in self.mounted.items() if each.use.is_block}

    @property
    def read_only(self) -> set[str]:
        return {name for name, each in self.mounted.items() if each.plugin.is_read_only or each.use.read_only}

    @property
    def groups(self) -> tuple[int, ...]:
        """The supplemental groups that the pod's PersistentVolumes ask for."""
        found = (supplemental_group(each.use.persistent) for each in self.mounted.values() if each.use.persistent)
        return tuple(group for group in found if group is not None)

    def is_ready(self, name: str) -> bool:
        """Whether a volume is set up and its path still leads to the same directory."""
        found = self.mounted.get(name)
        if found is None or (found.placement.must_exist and not found.path.exists()):
            return False
        # An unmount can uncover an older copy at the same path, which only a new set-up checks.
        return _identify(found.placement) == found.identity

    def bind_sub_path(self, volume: Path, relative: str, target: Path, *, make: bool) -> None:
        """Raises WrongSubPath and OSError."""
        found = open_sub_path(volume, relative, make=make)
        try:
            bind_sub_path(found, target)
        finally:
            os.close(found)

    def read_file(self, volume: Path, relative: str, bytes_max: int) -> bytes:
        """Raises WrongSubPath and OSError."""
        found = open_sub_path(volume, relative, make=False)
        try:
            with Path(f"/proc/self/fd/{found}").open("rb") as file:
                return file.read(bytes_max)
        finally:
            os.close(found)

    async def set_up(self, pod: Object, name: str, downward: Downward) -> None:
        """Set up the pod's volume with this name. Raises VolumeProblem, and may be called again."""
        with _as_problem(name):
            plugin, use = await self._resolve(pod, volume_named(pod, name), downward)
            # A second pod of a `local` volume relies on the first one's fsGroup, so it waits until that is applied.
            is_local = isinstance(plugin, LocalPlugin)
            async with self._node.locks.setdefault(use.name, asyncio.Lock()) if is_local else nullcontext():
                await self._set_up_one(plugin, use)

    async def adopt(self, pod: Object, name: str, downward: Downward) -> bool:
        """Take over a volume with the content that an earlier kubelet has written, without any request. Returns whether
        there was such content. Raises VolumeProblem."""
        volume = volume_named(pod, name)
        if in_tree.CONTENT_PLUGINS.keys().isdisjoint(volume):
            return False
        with _as_problem(name):
            plugin, use = await self._resolve(pod, volume, downward)
            path = use.directory(plugin.name)
            if not (path / DATA).exists():
                return False
        self.mounted[name] = MountedVolume(plugin, use, Placement(path))
        return True

    async def _resolve(self, pod: Object, volume: Object, downward: Downward) -> tuple[VolumePlugin, VolumeUse]:
        persistent = None
        if any(kind in volume for kind in CLAIMS):
            persistent = await persistent_volume(pod, volume, self._source)
            check_affinity(persistent, self._node.own())
        fields = persistent["spec"] if persistent else volume
        key = next((key for key in fields if key in self._plugins), None)
        if key is None:
            kinds = ", ".join(sorted(set(fields) - COMMON - {"name"}))
            raise MissingPart(f"no volume plugin matched: volumes of type {kinds} are not supported; use a CSI driver")
        use = VolumeUse(
            pod=pod,
            volume=volume,
            persistent=persistent,
            source=fields[key] or {},
            pod_dir=self._directory,
            downward=downward,
        )
        if persistent:
            _check_mode(use)
        if use.is_block:
            reject_if_rootless("a volume with volumeMode Block")
        if persistent and key == "hostPath" and is_local_path(persistent):
            return LocalPathPlugin(self._provisioned), use
        return self._plugins[key], use

    async def _set_up_one(self, plugin: VolumePlugin, use: VolumeUse) -> None:
        began_s, status = self._clock.monotonic(), "fail-unknown"
        try:
            placement = await plugin.set_up(use)
            if placement.takes_fs_group and use.volume["name"] not in self.mounted:
                await self._apply_fs_group(use, placement.path)
            self.mounted[use.volume["name"]] = MountedVolume(plugin, use, placement, identity=_identify(placement))
            status = "success"
        except VolumePending:
            status = ""
            raise
        finally:
            if status:
                self._node.took(plugin.name, status, self._clock.monotonic() - began_s)

    async def _apply_fs_group(self, use: VolumeUse, path: Path) -> None:
        """Once a container has been created, by this kubelet or the one before, its changes of modes and owners stay.
        Each container has a directory for its termination messages."""
        if use.fs_group is None or use.read_only or (self._directory / "containers").exists():
            return
        policy = use.pod["spec"]["securityContext"].get("fsGroupChangePolicy")
        group, on_mismatch_only = use.fs_group, policy == "OnRootMismatch"
        await in_own_thread(lambda: own_by_group(path, group, on_mismatch_only=on_mismatch_only))

    async def refresh(self, pod: Object, name: str, downward: Downward) -> None:
        """Update the content of a volume that is set up. Raises VolumeProblem, and then it stays as it was."""
        mounted = self.mounted[name]
        with _as_problem(name):
            await mounted.plugin.refresh(replace(mounted.use, pod=pod, downward=downward), mounted.path)

    async def tear_down(self, pod: Object) -> None:
        """Unmount and delete the volumes that belong to the pod alone; claims and host paths stay.

        Raises VolumeProblem or OSError when something stays mounted. Then nothing is deleted.
        """
        self.mounted.clear()
        # A driver must not release a volume while parts of it are still bind-mounted.
        if (self._directory / SUB_PATHS).exists():
            await asyncio.to_thread(unmount_under, self._directory / SUB_PATHS)
        for plugin in self._plugins.values():
            await plugin.tear_down(uid_of(pod))
        await asyncio.to_thread(unmount_under, self._directory)
        for name in ("volumes", SUB_PATHS):
            await asyncio.to_thread(remove_tree, self._directory / name)


def _identify(placement: Placement) -> tuple[int, int] | None:
    """The device and inode of a volume's path on the host; None if it is missing, or if only the kubelet changes it."""
    if not placement.must_exist and placement.node_path is None:
        return None
    try:
        found = placement.path.stat()
    except OSError:
        return None
    return found.st_dev, found.st_ino


def volume_named(pod: Object, name: str) -> Object:
    volumes: list[Object] = pod["spec"]["volumes"]
    return next(volume for volume in volumes if volume["name"] == name)


@contextmanager
def _as_problem(volume: str) -> Iterator[None]:
    try:
        yield
    except (MissingPart, WrongHostPath, StatusError, OSError, Disconnected, ImageMountFailed) as error:
        raise VolumeProblem(volume, str(error)) from error


def _check_mode(use: VolumeUse) -> None:
    """Raises MissingPart."""
    name, mode = use.volume["name"], "Block" if use.is_block else "Filesystem"
    for names, wanted, where in zip(used_volumes(use.pod), ("Filesystem", "Block"), USES, strict=True):
        if name in names and mode != wanted:
            raise MissingPart(f"volume {name} has volumeMode {mode}, but is specified in {where}")

"""The interface between a pod's volumes and the plugins that provide them, in-tree or CSI."""

from dataclasses import dataclass
from pathlib import Path

from kajitori.api.meta import Object, name_of
from kajitori.kubelet.volumes.content import Downward


@dataclass(frozen=True, slots=True, kw_only=True)
class VolumeUse:
    """One entry of a pod's `volumes`."""

    pod: Object
    volume: Object
    persistent: Object | None
    """The PersistentVolume, if the entry is backed by a claim."""
    source: Object
    """The field that selects the plugin, such as `nfs`, from the PersistentVolume or else from the entry."""
    pod_dir: Path
    downward: Downward

    @property
    def name(self) -> str:
        """The name of the volume in events: that of the PersistentVolume, if there is one."""
        return name_of(self.persistent) if self.persistent else str(self.volume["name"])

    @property
    def spec(self) -> Object:
        """The spec of the PersistentVolume; empty without one."""
        return self.persistent["spec"] if self.persistent else {}

    @property
    def is_block(self) -> bool:
        return bool(self.spec.get("volumeMode") == "Block")

    @property
    def read_only(self) -> bool:
        asked = self.volume.get("persistentVolumeClaim") or {} if self.persistent else self.source
        return bool(asked.get("readOnly"))

    @property
    def fs_group(self) -> int | None:
        return (self.pod["spec"].get("securityContext") or {}).get("fsGroup")

    def directory(self, plugin: str) -> Path:
        """The pod's own directory for this volume."""
        return self.pod_dir / "volumes" / plugin.replace("/", "~") / str(self.volume["name"])


@dataclass(frozen=True, slots=True)
class Placement:
    """The result of a set-up."""

    path: Path
    """The directory, or the device file of a block volume."""
    must_exist: bool = False
    """Whether the path is checked before each container starts. The runtime would create an empty directory."""
    takes_fs_group: bool = False
    """Whether the caller gives the files to the pod's `fsGroup`."""
    node_path: Path | None = None
    """The volume's path in the node's own file system, if it has one."""


class VolumePlugin:
    """All methods may be called again after a failure or a restart of the kubelet."""

    name: str
    """Upstream's name, such as `kubernetes.io/nfs`."""
    is_read_only = False
    """Whether containers can never write to the volume, whatever their mounts say."""
    reports_stats = False
    """Whether `stats` replaces the kubelet's own measurement of the directory."""

    async def set_up(self, use: VolumeUse) -> Placement:
        """Stage and publish the volume. Raises VolumeProblem, MissingPart, StatusError, Disconnected or OSError."""
        raise NotImplementedError

    async def refresh(self, use: VolumeUse, path: Path) -> None:
        """Update the content of a volume that is set up. Raises like `set_up`."""

    async def expand(self, use: VolumeUse, path: Path, size_bytes: int) -> None:
        """Grow the file system after its PersistentVolume has grown. Raises OSError, usually ExpansionFailed."""

    async def stats(self, use: VolumeUse, path: Path) -> Object | None:
        """Usage with the field names of the Summary API; None when it is unknown."""

    async def tear_down(self, pod_uid: str) -> None:
        """Release the pod's volumes, including those that an earlier kubelet set up. The caller then unmounts and
        deletes what is left in the pod's directory. Raises VolumeProblem."""

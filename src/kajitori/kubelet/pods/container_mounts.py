"""The parts of a pod's volumes that one container sees, and their paths: from `volumeMounts` and `volumeDevices`."""

import logging
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.kit.mounts import MOUNTINFO, filesystem_of
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.pods.environment import ConfigProblem
from kajitori.kubelet.pods.user_namespaces import has_own_users
from kajitori.kubelet.runtime.interface import Device, Mount
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from kajitori.kubelet.volumes.sub_path import SUB_PATHS, WrongSubPath, sub_path_of

logger = logging.getLogger(__name__)

RELABELLED = frozenset(("emptyDir", "configMap", "secret", "downwardAPI", "projected"))
"""Volumes whose files are made for the pod, so that SELinux may give them the pod's label."""


class ContainerMounts:
    def __init__(self, pod: Object, volumes: PodVolumes, pod_dir: Path, *, recursive_read_only: bool) -> None:
        """`recursive_read_only` says whether the pod's runtime supports such mounts."""
        self._kinds = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
        self._has_own_users = has_own_users(pod)
        self._volumes = volumes
        self._pod_dir = pod_dir
        self._recursive_read_only = recursive_read_only

    async def mounts(self, container: Object, environment: Mapping[str, str]) -> list[Mount]:
        """Return the runtime's mounts for a container's `volumeMounts`. Raises ConfigProblem or WrongSubPath.

        One volume mount can expand into several mounts. Those that lie within a more deeply nested volume mount are
        left out.
        """
        wanted = enumerate(container.get("volumeMounts") or ())
        try:
            expanded = [await self._mount(container["name"], index, mount, environment) for index, mount in wanted]
        except OSError as error:
            raise ConfigProblem(f"cannot prepare the node's files: {error}") from error
        # The first mount of each expansion is at the volume mount's own path.
        targets = [Path(mounts[0].container_path) for mounts in expanded]
        visible = []
        for target, mounts in zip(targets, expanded, strict=True):
            nested_targets = [other for other in targets if target in other.parents]
            for mount in mounts:
                is_hidden = any(Path(mount.container_path).is_relative_to(nested) for nested in nested_targets)
                if not is_hidden:
                    visible.append(mount)
        return visible

    def devices(self, container: Object) -> tuple[Device, ...]:
        """Return the block devices for a container's `volumeDevices`. Raises ConfigProblem."""
        devices = []
        for device in container.get("volumeDevices") or ():
            path = self._volumes.devices.get(device["name"])
            if path is None:
                raise ConfigProblem(
                    f'cannot find volume "{device["name"]}" to pass into container "{container["name"]}"'
                )
            permissions = "r" if device["name"] in self._volumes.read_only else "mrw"
            devices.append(Device(device["devicePath"], str(path), permissions))
        return tuple(devices)

    async def _mount(self, container: str, index: int, mount: Object, environment: Mapping[str, str]) -> list[Mount]:
        """Return the runtime's mounts for one entry of `volumeMounts`.

        That is usually one mount, but a directory of the node can need further mounts below it.
        """
        name, target = mount["name"], mount["mountPath"]
        path = self._volumes.paths.get(name)
        if path is None:
            raise ConfigProblem(f'cannot find volume "{name}" to mount into container "{container}"')
        base_mount = Mount(
            target if target.startswith("/") else "/" + target,
            str(path),
            bool(mount.get("readOnly")) or name in self._volumes.read_only,
            mount.get("mountPropagation") or "None",
            is_recursively_read_only(mount, supported=self._recursive_read_only),
            relabel=not RELABELLED.isdisjoint(self._kinds.get(name, ())),
            maps_ids=self._can_map_ids(name, path),
        )
        relative = sub_path_of(mount, environment)  # the `subPath`, or ""
        node_path = self._volumes.mounted[name].placement.node_path
        # On a node with files of its own, a path of the node must be translated to paths of the machine.
        if node_path and (files := self._volumes.node_files()):
            node_path, relative = files.descend(node_path, relative)
            if not relative:
                return list(files.expand(node_path, base_mount))
            files.check_creation(node_path / relative)
            base_mount = next(files.expand(node_path, base_mount))
        if relative:
            path = await in_own_thread(
                lambda: self._sub_path(container, index, name, Path(base_mount.host_path), relative)
            )
        return [replace(base_mount, host_path=str(path))]

    def _can_map_ids(self, volume: str, path: Path) -> bool:
        """An image of several layers is an overlay, whose ids the kernel cannot map."""
        if not self._has_own_users or "image" not in self._kinds.get(volume, ()):
            return True
        return filesystem_of(path.resolve(), MOUNTINFO.read_bytes()) != "overlay"

    def _sub_path(self, container: str, index: int, volume: str, root: Path, relative: str) -> Path:
        """Bind-mount the `subPath` (`relative`) of the volume at `root` into the pod's directory, and return that path.

        The runtime then mounts the returned path into the container. Raises ConfigProblem.
        """
        target = self._pod_dir / SUB_PATHS / volume / container / str(index)
        try:
            is_image = "image" in self._kinds[volume]  # it is read-only, so a missing subPath cannot be created
            self._volumes.bind_sub_path(root, relative, target, make=not is_image)
        except (WrongSubPath, OSError) as error:
            # The details would show the node's files to the pod's owner.
            logger.info("volume %s of container %s in %s: %s", volume, container, self._pod_dir, error)
            raise ConfigProblem(
                f'failed to prepare subPath for volumeMount "{volume}" of container "{container}"'
            ) from None
        return target


def is_recursively_read_only(mount: Object, *, supported: bool) -> bool:
    """Whether submounts are read-only too (KEP-3857). Raises ConfigProblem when that is required but impossible."""
    mode = mount.get("recursiveReadOnly") or "Disabled"
    if mode == "Disabled":
        return False
    asked = f'failed to resolve recursive read-only mode: volume "{mount["name"]}" requested recursive read-only mode'
    if not mount.get("readOnly"):
        raise ConfigProblem(f"{asked}, but it is not read-only")
    if (propagation := mount.get("mountPropagation") or "None") != "None":
        raise ConfigProblem(f'{asked}, but it is not compatible with propagation "{propagation}"')
    if mode == "Enabled" and not supported:
        raise ConfigProblem(f"{asked}, but it is not supported by the runtime")
    return supported

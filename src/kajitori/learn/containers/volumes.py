"""Volumes in memory, behind the kubelet's interface. The paths that the kubelet passes on are keys of `Disks`."""

import hashlib
import json
import posixpath
import time
from collections.abc import MutableMapping
from copy import copy
from functools import partial
from pathlib import Path
from typing import override

from kajitori.api.meta import Object, annotations_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.objects.pods import node_name
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.kubelet.volumes.atomic_writer import DATA
from kajitori.kubelet.volumes.content import Contents, Downward
from kajitori.kubelet.volumes.host_path import WrongHostPath
from kajitori.kubelet.volumes.in_tree import ContentPlugin, EmptyDirPlugin, HostPathPlugin
from kajitori.kubelet.volumes.interface import Placement, VolumePlugin, VolumeUse
from kajitori.kubelet.volumes.local import LocalPlugin
from kajitori.kubelet.volumes.ownership import READ
from kajitori.kubelet.volumes.payload import MissingPart, Payload
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from kajitori.learn.containers.notices import Notices
from kajitori.learn.shell.filesystem import (
    DIRECTORY,
    FILE,
    LINK,
    SET_GID,
    FileSystem,
    Inode,
    Mount,
    Volume,
    decode,
    encode,
)

VOLUME_MAX = 16 << 20
"""Characters in a volume, or in the root file system of a container."""
_SAVED_PER_S = 200_000
"""A volume is saved as a whole, so a large one is saved less often."""
PACKED = "\x7fpacked database: "
"""Begins a large file in ASCII that is saved by itself and at once."""
_STATIC_PODS = "etc/kubernetes/manifests/"
_OF_REAL_NODES = (
    "/proc/",
    "/sys/",
    "/dev/",
    "/run/",
    "/var/run/",
    "/var/lib/kubelet/",
    "/var/log/pods/",
    "/var/log/containers/",
    "/etc/kubernetes/",
)
"""On a simulated node, these are empty."""


def _node_files(node: str) -> dict[str, str]:
    return {"/etc/hostname": f"{node}\n", "/etc/machine-id": f"{hashlib.sha256(node.encode()).hexdigest()[:32]}\n"}


def _packed_files(volume: Volume) -> dict[str, str]:
    return {
        path: text
        for path, text in volume.texts.items()
        if text.startswith(PACKED) and text.isascii() and path.isprintable()
    }


class Disks:
    """`saved` keeps the PersistentVolumes and the nodes' own files when the page is loaded again."""

    def __init__(self, clock: Clock, notices: Notices, saved: MutableMapping[str, str]) -> None:
        self.clock, self.notices, self._saved = clock, notices, saved
        self.mounts: dict[str, Mount] = {}
        self.shared_folders: dict[str, Mount] = {}
        """The terminal's folders that all nodes have, by their paths there."""
        self.last_users: dict[str, Object] = {}
        """The pod that has last mounted a node's files, or the node after a shell on it."""
        self._lasting: dict[str, Volume] = {}
        self._unsaved: set[str] = set()

    def lasting(self, name: str) -> Volume:
        if name not in self._lasting:
            texts, rows = json.loads(self._saved.get(name, '[{}, {"": ["d", 511]}]'))
            texts |= {key.removeprefix(f"{name}//"): self._saved[key] for key in self._packed_keys(name)}
            inodes = {path: Inode(*row) for path, row in rows.items()}
            self._lasting[name] = Volume(texts, inodes, partial(self._note_change, name), VOLUME_MAX)
        return self._lasting[name]

    def of_node(self, node: str, user: Object) -> Volume:
        self.last_users[disk := f"node/{node}"] = user
        files = self.files_of(Mount(self.lasting(disk)))
        for usual in ("etc", "home/docker", "mnt", "opt", "root", "srv", "tmp", "var/lib", "var/log"):
            files.make_directories(f"/{usual}")
        for name, text in _node_files(node).items():
            if not files.kind(name):
                files.write(name, text)
        return self.lasting(disk)

    def nodes_with(self, path: str) -> list[str]:
        return [
            disk.removeprefix("node/")
            for disk in sorted(self.last_users)
            if self.files_of(Mount(self.lasting(disk))).kind(path)
        ]

    def _packed_keys(self, name: str) -> list[str]:
        return [key for key in self._saved if key.startswith(f"{name}//")]

    def delete(self, name: str) -> None:
        self._lasting.pop(name, None)
        for key in (name, *self._packed_keys(name)):
            self._saved.pop(key, None)

    def _note_change(self, name: str) -> None:
        if (volume := self._lasting.get(name)) is None:
            return
        if name in self.last_users and any(path.startswith(_STATIC_PODS) for path in volume.texts):
            self.notices.report(self.last_users[name], "gap", Message(t"static pods (/{_STATIC_PODS})"))
        if self._has_unsaved_database(name, volume):
            self._write(name, volume)
        elif name not in self._unsaved:
            self._unsaved.add(name)
            self.clock.call_later(volume.size / _SAVED_PER_S, partial(self._save, name))

    def _has_unsaved_database(self, name: str, volume: Volume) -> bool:
        return any(self._saved.get(f"{name}//{path}") != text for path, text in _packed_files(volume).items())

    def _save(self, name: str) -> None:
        self._unsaved.remove(name)
        if volume := self._lasting.get(name):
            self._write(name, volume)

    def _write(self, name: str, volume: Volume) -> None:
        packed = _packed_files(volume)
        for key in self._packed_keys(name):
            del self._saved[key]
        self._saved.update({f"{name}//{path}": text for path, text in packed.items()})
        plain = {path: text for path, text in volume.texts.items() if path not in packed}
        self._saved[name] = json.dumps([plain, volume.inodes])

    def files_of(self, mount: Mount) -> FileSystem:
        return FileSystem({"/": mount}, self.clock.now)


class _MemoryPlugin(VolumePlugin):
    """Takes the place of the plugin `real`."""

    def __init__(self, real: VolumePlugin, disks: Disks, contents: Contents) -> None:
        self.name, self.is_read_only = real.name, real.is_read_only
        self._real, self._disks, self._contents = real, disks, contents
        self._payload: Payload | None = None

    @override
    async def set_up(self, use: VolumeUse) -> Placement:
        path = use.directory(self.name)
        if str(path) not in self._disks.mounts:
            self._disks.mounts[str(path)] = self._new_mount(use)
        await self.refresh(use, path)
        return Placement(path)

    def _new_mount(self, use: VolumeUse) -> Mount:
        what = f"{self.name} ({use.name})"
        if use.is_block or (use.persistent and local_path.SOURCE_ANNOTATION in annotations_of(use.persistent)):
            what = f"{'volumeMode: Block' if use.is_block else 'dataSource'} ({use.name})"
        elif isinstance(self._real, ContentPlugin | EmptyDirPlugin):
            mode = 0o777 | SET_GID * (use.fs_group is not None)
            root = Inode(DIRECTORY, mode, 0, use.fs_group or 0, self._disks.clock.now())
            return Mount(Volume(inodes={"": root}, size_max=VOLUME_MAX))
        elif use.persistent and local_path.is_local_path(use.persistent):
            return Mount(self._disks.lasting(uid_of(use.persistent)))
        elif isinstance(self._real, HostPathPlugin | LocalPlugin):
            return self._host_path(use)
        self._disks.notices.report(use.pod, "gap", what)
        raise MissingPart(self._disks.notices.text("gap", what))

    def _host_path(self, use: VolumeUse) -> Mount:
        files = self._disks.files_of(Mount(self._disks.of_node(node := node_name(use.pod), use.pod)))
        files.mounts |= self._disks.shared_folders
        path, kind = files.resolve(use.source["path"]), use.source.get("type") or ""
        is_per_node = any(each["kind"] == "DaemonSet" for each in use.pod["metadata"].get("ownerReferences") or ())
        if not is_per_node and (holders := self._disks.nodes_with(path)) and node not in holders:
            self._disks.notices.report(use.pod, "hostPath", path, node, holders[0])
        if f"{path}/".startswith(_OF_REAL_NODES):
            self._disks.notices.report(use.pod, "gap", f"hostPath: {path}")
        if not files.kind(path) and kind == "FileOrCreate":
            files.make_directories(posixpath.dirname(path))
            files.write(path, "")
        elif not files.kind(path) and kind in ("", "DirectoryOrCreate"):
            files.make_directories(path)
        wanted = kind.removesuffix("OrCreate").lower()
        if kind and files.kind(path) != {"directory": DIRECTORY, "file": FILE}.get(wanted):
            raise WrongHostPath(f"hostPath type check failed: {path} is not a {wanted}")
        return files.locate(path)

    @override
    async def refresh(self, use: VolumeUse, path: Path) -> None:
        """The layout is that of `atomic_writer`."""
        if not isinstance(self._real, ContentPlugin):
            return
        if (payload := await self._contents.payload(use.pod, use.volume, use.downward)) == self._payload:
            return
        self._payload, volume, now_s = payload, self._disks.mounts[str(path)].volume, self._disks.clock.now()
        version = time.strftime(f"..%Y_%m_%d_%H_%M_%S.{int(now_s % 1 * 1e9):09}", time.gmtime(now_s))
        link = Inode(LINK, 0o777, 0, use.fs_group or 0, now_s, version)
        volume.texts = {}
        volume.inodes = {"": volume.inodes[""], version: Inode(DIRECTORY, 0o755, modified_s=now_s), DATA: link}
        for given, file in payload.items():
            name, mode = posixpath.normpath(given), file.mode | READ * (use.fs_group is not None)
            top = name.partition("/")[0]
            volume.texts[f"{version}/{name}"] = decode(file.content)
            volume.inodes[f"{version}/{name}"] = Inode(FILE, mode, file.owner or 0, link.gid, now_s)
            volume.inodes[top] = link._replace(target=f"{DATA}/{top}")


def memory_volumes(disks: Disks, contents: Contents) -> type[PodVolumes]:
    class MemoryVolumes(PodVolumes):
        @override
        async def _resolve(self, pod: Object, volume: Object, downward: Downward) -> tuple[VolumePlugin, VolumeUse]:
            real, use = await super()._resolve(pod, volume, downward)
            return _MemoryPlugin(real, disks, contents), use

        @override
        def bind_sub_path(self, volume: Path, relative: str, target: Path, *, make: bool) -> None:
            files = disks.files_of(disks.mounts[str(volume)])
            if not files.kind(f"/{relative}"):
                files.make_directories(f"/{relative}")
                files.set_mode(f"/{relative}", files.stat("/").mode)
            found = files.locate(files.resolve(f"/{relative}"))
            # `refresh` replaces the maps of a volume, so a shallow copy keeps this version of a ConfigMap.
            disks.mounts[str(target)] = found._replace(volume=copy(found.volume))

        @override
        def read_file(self, volume: Path, relative: str, bytes_max: int) -> bytes:
            return encode(disks.files_of(disks.mounts[str(volume)]).read(f"/{relative}"))[:bytes_max]

        @override
        async def tear_down(self, pod: Object) -> None:
            self.mounted.clear()
            contents.forget(uid_of(pod))
            own = str(self._directory)
            disks.mounts = {path: mount for path, mount in disks.mounts.items() if not path.startswith(own)}

    return MemoryVolumes

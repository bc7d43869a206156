"""Measures how full the volumes of pods are. Counting files takes time, so a result is used for at least a minute."""

import asyncio
import os
from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.local_path import is_local_path, is_sized
from kajitori.api.objects.pod_claims import CLAIMS, claim_name
from kajitori.api.times import timestamp
from kajitori.kit.clock import Clock
from kajitori.kubelet.volumes.pod_volumes import MountedVolume

HOLDS_MIN_S = 60.0
REST = 20
"""Counting takes at most one part in this many of the time."""
_NOT_OURS = ("hostPath", "image")
"""Volumes whose files are the host's or an image's."""


@dataclass(frozen=True, slots=True)
class _Measured:
    until_s: float
    volumes: list[Object]


class VolumeStats:
    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._known: dict[str, _Measured] = {}

    async def of(self, pods: Mapping[str, tuple[Object, Mapping[str, MountedVolume]]]) -> Mapping[str, list[Object]]:
        """The volumes as the summary shows them, by the pods' uids. `pods` has each pod with its volumes."""
        known = self._known = {uid: found for uid, found in self._known.items() if uid in pods}
        due = [uid for uid in pods if uid not in known or known[uid].until_s <= self._clock.monotonic()]
        # Drivers are asked concurrently, so that those that hang cost one timeout in all.
        reported = await asyncio.gather(*(self._reported(pods[uid][1]) for uid in due))
        for uid, from_plugins in zip(due, reported, strict=True):
            (pod, volumes), now_s = pods[uid], self._clock.monotonic()
            paths = {name: each.path for name, each in volumes.items() if _is_measured_here(each)}
            directories = {name for name, each in volumes.items() if _is_plain_directory(each.use.persistent)}
            found = await asyncio.to_thread(measured, pod, paths, self._clock.now(), directories)
            took_s = self._clock.monotonic() - now_s
            known[uid] = _Measured(now_s + max(HOLDS_MIN_S, REST * took_s), [*found, *from_plugins])
        return {uid: known[uid].volumes for uid in pods}

    async def _reported(self, volumes: Mapping[str, MountedVolume]) -> list[Object]:
        asked = [each for each in volumes.values() if each.plugin.reports_stats]
        results = await asyncio.gather(*(each.plugin.stats(each.use, each.path) for each in asked))
        return [
            {**_reference(each.use.pod, each.use.volume), "time": timestamp(self._clock.now()), **usage}
            for each, usage in zip(asked, results, strict=True)
            if usage is not None
        ]


def _is_measured_here(volume: MountedVolume) -> bool:
    """A PersistentVolume that is some directory of the host has no statistics, as upstream."""
    persistent = volume.use.persistent
    is_of_host = persistent is not None and "hostPath" in persistent["spec"] and not is_local_path(persistent)
    return not (volume.plugin.reports_stats or volume.use.is_block or is_of_host)


def _is_plain_directory(persistent: Object | None) -> bool:
    return persistent is not None and is_local_path(persistent) and not is_sized(persistent)


def _reference(pod: Object, volume: Object) -> Object:
    """The fields that identify a volume in the summary."""
    if not any(kind in volume for kind in CLAIMS):
        return {"name": volume["name"]}
    return {"name": volume["name"], "pvcRef": {"name": claim_name(pod, volume), "namespace": namespace_of(pod)}}


def measured(pod: Object, paths: Mapping[str, Path], now_s: float, directories: Container[str] = ()) -> list[Object]:
    """A claim's usage is that of its file system, unless it is among the `directories`, which share theirs. In those
    and in other volumes, the files are counted."""
    found = []
    for volume in pod["spec"].get("volumes") or ():
        path = paths.get(volume["name"])
        if path is None or any(kind in volume for kind in _NOT_OURS):
            continue
        try:
            disk = disk_stats(path, now_s)
        except OSError:
            continue
        reference = _reference(pod, volume)
        if "pvcRef" not in reference or volume["name"] in directories:
            disk["usedBytes"], disk["inodesUsed"] = usage_of(path)
        found.append({**reference, **disk})
    return found


def disk_stats(path: Path, now_s: float) -> Object:
    """Statistics of the file system that holds the path. Raises OSError."""
    disk = os.statvfs(path)
    return {
        "time": timestamp(now_s),
        "availableBytes": disk.f_bavail * disk.f_frsize,
        "capacityBytes": disk.f_blocks * disk.f_frsize,
        "usedBytes": (disk.f_blocks - disk.f_bfree) * disk.f_frsize,
        "inodesFree": disk.f_ffree,
        "inodes": disk.f_files,
        "inodesUsed": disk.f_files - disk.f_ffree,
    }


def usage_of(directory: Path) -> tuple[int, int]:
    """Bytes and inodes of a directory with everything below it; linked files count once."""
    seen: set[int] = set()
    size = 0
    for inode, taken in _files(str(directory)):
        if inode not in seen:
            seen.add(inode)
            size += taken
    return size, len(seen)


def _files(path: str) -> Iterator[tuple[int, int]]:
    pending = [path]
    while pending:
        try:
            status = os.lstat(here := pending.pop())
            yield status.st_ino, status.st_blocks * 512
            with os.scandir(here) as entries:
                for entry in entries:
                    if entry.is_dir(follow_symlinks=False):
                        pending.append(entry.path)
                    else:
                        status = entry.stat(follow_symlinks=False)
                        yield status.st_ino, status.st_blocks * 512
        except OSError:
            continue


def claims_of(volumes: Mapping[str, list[Object]]) -> Iterator[tuple[str, str, Object]]:
    """Namespace, name and metrics of each claim, without repetitions."""
    seen = set()
    for volume in (volume for found in volumes.values() for volume in found):
        if reference := volume.get("pvcRef"):
            key = reference["namespace"], reference["name"]
            if key not in seen:
                seen.add(key)
                yield *key, volume

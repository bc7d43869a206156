"""Saves this machine's volumes in a backup. Each fails alone, with a reason that names its remedy."""

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from kajitori.api.objects.local_path import IMAGE_FILE
from kajitori.cluster.backup.archive_writer import ArchiveWriter, VolumeWriter
from kajitori.cluster.backup.volume_data import read_inventory
from kajitori.cluster.datadir.archive_format import SavedVolume
from kajitori.cluster.datadir.claim_guard import select_lost
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.sized_volumes import holds_image
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.cluster.datadir.volume_copies import describe_wrong_copy
from kajitori.cluster.datadir.volume_inventory import Volume, describe_elsewhere, describe_missing_disk
from kajitori.cluster.nodes.daemons import machine_containers
from kajitori.kit.console import progress
from kajitori.kit.disk_space import describe_size
from kajitori.kit.mounts import Place
from kajitori.kit.waiting import waiting_for
from kajitori.kubelet.volumes.copying.moment import Copy, copy_at_one_moment
from kajitori.kubelet.volumes.copying.source import Source, Usage


@dataclass(frozen=True, slots=True)
class Measured:
    volume: Volume
    source: Source
    usage: Usage

    @property
    def saved(self) -> SavedVolume:
        return SavedVolume(self.usage.disk_bytes, self.usage.entries, is_image=self.source.image is not None)


@dataclass(slots=True)
class VolumePlan:
    """The volumes that a backup will have, and the reason for each one that it will lack."""

    included: list[Measured] = field(default_factory=list)
    failures: dict[Volume, str] = field(default_factory=dict)

    @property
    def size_bytes(self) -> int:
        """If nothing can be compressed."""
        return sum(each.usage.packed_bytes for each in self.included)

    def keep_within(self, limit_bytes: int, reason: str) -> None:
        """Leave out the largest volumes until the others fit."""
        self.included.sort(key=lambda each: each.usage.packed_bytes)
        size_bytes = self.size_bytes
        while self.included and size_bytes > limit_bytes:
            largest = self.included.pop()
            size_bytes -= largest.usage.packed_bytes
            self.failures[largest.volume] = reason

    def describe_failures(self) -> list[str]:
        """Return a line for each reason, with its volumes."""
        by_reason: dict[str, list[str]] = {}
        for volume, reason in self.failures.items():
            by_reason.setdefault(reason, []).append(volume.title)
        return [f"{', '.join(sorted(titles))}: {reason}" for reason, titles in by_reason.items()]


def plan_volumes(layout: Layout, inventory: Sequence[Volume]) -> VolumePlan:
    """Measure the directories that pods use. Raises OSError."""
    lost = select_lost(layout, inventory)
    present = [each for each in inventory if _has_data(each) and not each.is_hidden and not each.directory.is_file()]
    if problem := describe_missing_disk(layout) or describe_wrong_copy(layout):
        return VolumePlan(failures=dict.fromkeys((*present, *lost), problem))

    plan = VolumePlan()
    for volume in (*present, *lost):
        if volume.is_misplaced or volume.is_foreign:
            plan.failures[volume] = describe_elsewhere(inventory)
        elif not volume.directory.is_dir():
            plan.failures[volume] = _describe_missing(volume)
        else:
            try:
                plan.included.append(_measure(volume))
            except OSError as error:
                plan.failures[volume] = str(error)
    return plan


def _has_data(volume: Volume) -> bool:
    """A directory that is being removed may have only a part of its files."""
    return volume.is_present and (volume.declared is None or volume.declared.has_data)


def _describe_missing(volume: Volume) -> str:
    if volume.directory.is_symlink():
        return f"{volume.directory} is a link to {volume.directory.readlink()}, which is missing: mount its disk"
    return f"{volume.directory} is missing: restore it from an earlier backup, or delete the claim"


def source_of(directory: Path) -> Source:
    # What is mounted in a node's own files belongs to its pods, such as the volumes of a CSI driver.
    is_of_node = directory.name.startswith("node-")
    return Source(directory, not is_of_node, directory / IMAGE_FILE if holds_image(directory) else None)


def _measure(volume: Volume) -> Measured:
    source = source_of(volume.directory)
    with waiting_for(f"the size of {volume.title}"):
        return Measured(volume, source, asyncio.run(source.measure()))


def save_volumes(layout: Layout, plan: VolumePlan, archive: ArchiveWriter, scratch: Path) -> None:
    """Write the included volumes, and move those that fail to the plan's failures. `scratch` is a directory for
    temporary files, if the machine's own disks are full."""
    containers = machine_containers(layout)
    open_temporary = partial(read_space_limit(layout).temporary_file, [layout.root, layout.volumes, scratch])
    total = describe_size(sum(each.usage.disk_bytes for each in plan.included))
    for group in _group_by_containers(plan.included, containers.list_mounts()):
        copies = [Copy(each.source, each.usage, VolumeWriter(archive, each.volume.name)) for each in group]
        title = group[0].volume.title
        with waiting_for(lambda: f"the copy of {title}, at {describe_size(archive.read_bytes)} of about {total}"):  # noqa: B023
            asyncio.run(copy_at_one_moment(copies, containers, open_temporary))
        for measured, copy in zip(group, copies, strict=True):
            if copy.error is not None:
                plan.failures[measured.volume] = str(copy.error)

    remaining = {
        each.name for each in read_inventory(layout, require_record(layout)) if _has_data(each) or each.is_lost
    }
    deleted = {
        each.volume for each in plan.included if each.volume.name not in remaining and not each.volume.is_elsewhere
    }
    for volume in deleted:
        progress(f"not in the backup: {volume.title}, which was deleted meanwhile")
        plan.failures.pop(volume, None)
    plan.included = [each for each in plan.included if each.volume not in plan.failures and each.volume not in deleted]


def _group_by_containers(volumes: Sequence[Measured], mounts: Iterable[Sequence[Place]]) -> list[list[Measured]]:
    """Group the volumes that one container writes to. A database needs its data and its log from the same moment."""
    numbers: dict[Place, int] = {}
    for number, each in enumerate(volumes):
        with suppress(OSError):  # its copy reports that
            numbers |= dict.fromkeys(each.source.places(), number)
    groups = {number: {number} for number in range(len(volumes))}
    for places in mounts:
        enclosing = (Place(each.device, path) for each in places for path in (each.path, *each.path.parents))
        joined = set().union(*(groups[numbers[place]] for place in enclosing if place in numbers))
        groups |= dict.fromkeys(joined, joined)
    return [[volumes[each] for each in sorted(group)] for number, group in groups.items() if number == min(group)]

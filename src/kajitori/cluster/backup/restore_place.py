"""Ensures that a restore puts the volumes on the right disk, and that pods will use them there.

All functions run before the restore is committed, and raise OSError, StorageError or CommandError.
"""

import os
import shlex
from collections.abc import Collection
from pathlib import Path

from kajitori.cluster.backup.volume_data import read_inventory, relocate_volumes, stored_volumes
from kajitori.cluster.backup.volume_move import move_volumes
from kajitori.cluster.datadir.layout import VOLUMES_ON_DISK, Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_disk import finish_move
from kajitori.cluster.datadir.volume_inventory import (
    is_same_place,
    link_command,
    reject_misplaced,
    take_inventory,
    write_volume_list,
)
from kajitori.kit.errors import CommandError


def use_given_disk(layout: Layout, present: ClusterRecord | None, volume_dir: str | None) -> None:
    """Apply `restore --volume-dir`. `present` is the record of the cluster that is being replaced."""
    finish_move(layout)
    if volume_dir is None:
        return
    if present is None:
        move_volumes(layout, ClusterRecord(volume_dir=volume_dir))
    elif volume_dir != present.volume_dir:
        raise CommandError("--volume-dir: this machine has a cluster: move its volumes with `kajitori up --volume-dir`")


def use_saved_disk(layout: Layout, saved: ClusterRecord) -> None:
    """Give a new data directory the disk of the backup's machine. An empty mount point must not be taken for it."""
    if not saved.volume_dir or layout.volumes.is_symlink():
        return
    if not os.path.lexists(Path(saved.volume_dir, VOLUMES_ON_DISK)):
        raise CommandError(
            f"the backup's machine had its volumes in {saved.volume_dir}, which has none now: mount that disk; for a "
            f"new disk, add `--volume-dir {shlex.quote(saved.volume_dir)}`, and for none, `--volume-dir ''`"
        )
    move_volumes(layout, saved)


def list_restored_volumes(
    layout: Layout, saved: Layout, record: ClusterRecord, restored: Collection[str], kept: Collection[str]
) -> None:
    """Adapt the objects of the unpacked backup `saved` to this data directory, and add the list of their volumes."""
    # A kept volume that also exists at its object's path is rejected below, as a second copy.
    at_own_path = {
        Path(each.path).name for each in stored_volumes(saved.store, record) or () if os.path.lexists(each.path)
    }
    relocate_volumes(layout, record, saved.store, {*restored, *set(kept) - at_own_path})
    objects = stored_volumes(saved.store, record)
    if objects is None:
        reject_other_paths(layout, record, restored)
    elif record.nodes:
        reject_misplaced(take_inventory(layout, objects))
        saved.volume_list.parent.mkdir(mode=0o700)
        write_volume_list(saved, objects)


def reject_other_paths(layout: Layout, record: ClusterRecord, restored: Collection[str]) -> None:
    """For a restore that cannot change the objects: their paths must already lead into the data directory."""
    volumes = read_inventory(layout, record)
    for volume in volumes:
        if volume.name in restored and not is_same_place(volume.directory.parent, layout.volumes):
            raise CommandError(
                f"the volume of {volume.title} would be restored in {layout.volumes}, but pods use "
                f"{volume.directory.parent}: first run `{link_command(volume, volumes)}`"
            )

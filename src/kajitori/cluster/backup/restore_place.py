"""Ensures that a restore puts the volumes on the right disk, and that pods will use them there.

All functions run before the restore is committed, and raise OSError, StorageError or CommandError.
"""

import os
import shlex
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.cluster.backup.restore_copies import present_in, saved_mark
from kajitori.cluster.backup.volume_data import read_inventory, relocate_volumes, stored_volumes
from kajitori.cluster.backup.volume_move import move_volumes, reject_moved
from kajitori.cluster.datadir.data_dir import volume_directories, volumes_in
from kajitori.cluster.datadir.layout import PACKED_ON_DISK, VOLUMES_ON_DISK, Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.datadir.restore_commit import remove_drafts
from kajitori.cluster.datadir.volume_copies import CopyState, copy_state, describe_read_only
from kajitori.cluster.datadir.volume_disk import (
    check_directory,
    check_volume_dir,
    has_mark_of,
    owner_file,
)
from kajitori.cluster.datadir.volume_inventory import (
    is_same_place,
    link_command,
    reject_misplaced,
    take_inventory,
    write_volume_list,
)
from kajitori.cluster.datadir.volume_mark import read_mark
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file


@dataclass(frozen=True, slots=True)
class Disk:
    """Where a restore puts the volumes."""

    present: Path
    """The directory whose volumes pods will find, unless the restore replaces them."""
    volume_dir: str | None = None
    """The new value of the option; None if the place stays."""
    is_recognized: bool = False


def place_for_packed(layout: Layout, present: ClusterRecord | None, volume_dir: str | None) -> Path | None:
    """Check `--volume-dir`, and return a file on the volumes' own disk for their archive, which may not fit in the data
    directory. None without such a disk. `present` is the record of the cluster that is being replaced."""
    if present is not None and volume_dir not in (None, present.volume_dir):
        raise CommandError("--volume-dir: this machine has a cluster: move its volumes with `kajitori up --volume-dir`")
    if present is None and volume_dir is not None:
        if not volume_dir:
            return None
        check_directory(layout, Path(volume_dir))
        if not os.access(volume_dir, os.W_OK):
            return None
        packed = Path(volume_dir, PACKED_ON_DISK)
        packed.unlink(missing_ok=True)  # that of a killed restore
        return packed
    has_own_disk = layout.volumes.is_symlink() and layout.volumes.is_dir() and not describe_read_only(layout)
    return layout.packed_volumes_draft.resolve() if has_own_disk else None


def choose_disk(layout: Layout, saved: Layout, names: Collection[str], volume_dir: str | None) -> Disk:
    """Return the disk for a data directory without a record: the given one, its link's, or that of the backup's
    machine. This changes nothing. `names` are the volumes of the unpacked backup `saved`."""
    if volume_dir is None:
        volume_dir = require_record(saved).volume_dir
        if not volume_dir or layout.volumes.is_symlink():
            return Disk(layout.volumes)
        if not os.path.lexists(Path(volume_dir, VOLUMES_ON_DISK)):  # an empty mount point must not be taken for it
            raise CommandError(
                f"the backup's machine had its volumes in {volume_dir}, which has none now: mount that disk; for a "
                f"new disk, add `--volume-dir {shlex.quote(volume_dir)}`, and for none, `--volume-dir ''`"
            )
    if not volume_dir:
        return Disk(layout.volumes, volume_dir)
    place = Path(volume_dir, VOLUMES_ON_DISK)
    is_recognized = _is_of_backup(place, saved, names)
    check_volume_dir(layout, volume_dir, is_recognized=is_recognized)
    has_current_copy = bool(volume_directories(layout)) and copy_state(layout) is CopyState.CURRENT
    if has_current_copy or not volumes_in(place):
        return Disk(layout.volumes, volume_dir, is_recognized)  # what the data directory has moves there
    reject_moved(layout, place)
    return Disk(place, volume_dir, is_recognized)


def _is_of_backup(place: Path, saved: Layout, names: Collection[str]) -> bool:
    """Whether a disk has the volumes of the backup's machine. Earlier releases wrote no marks, but the name of a
    volume has its claim's uid."""
    mark = saved_mark(saved)
    if mark is not None and read_mark(place) is not None:
        return has_mark_of(place, mark)
    return any(name.startswith("pvc-") for name in present_in(place, names))


@contextmanager
def using_disk(layout: Layout, disk: Disk) -> Iterator[None]:
    """Make `volumes` lead to the disk. If the restore then fails before its commit, a new link is removed again,
    because it would decide where the next attempt looks."""
    if disk.volume_dir is None:
        yield
        return
    place = Path(disk.volume_dir, VOLUMES_ON_DISK)
    is_new_link = bool(disk.volume_dir) and not layout.volumes.is_symlink() and not volume_directories(layout)
    had_place = place.exists()
    owner = read_if_present(owner_file(place))
    record = read_if_present(layout.record)
    move_volumes(layout, ClusterRecord(volume_dir=disk.volume_dir), is_recognized=disk.is_recognized)
    try:
        yield
    except BaseException:
        is_committed = read_if_present(layout.record) != record
        if is_new_link and not is_committed:
            with suppress(OSError):  # the first error is the one to report
                _leave_disk(layout, place, owner, had_place=had_place)
        raise


def _leave_disk(layout: Layout, place: Path, earlier_owner: bytes | None, *, had_place: bool) -> None:
    remove_drafts(layout)
    layout.volumes.unlink()
    if earlier_owner is None:
        owner_file(place).unlink(missing_ok=True)
    else:
        replace_file(owner_file(place), earlier_owner, durable=True)
    if not had_place:
        place.rmdir()


def read_if_present(path: Path) -> bytes | None:
    return path.read_bytes() if path.is_file() else None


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

"""Records in a backup where the volumes were, and checks that place before a restore.

A newly installed machine has no mark that would prove a newer copy, so only this record shows that one may exist.
`saved` is the unpacked backup. All functions raise OSError.
"""

import json
import os
import shlex
from collections.abc import Collection
from pathlib import Path

from kajitori.cluster.datadir.archive_format import DISK_FIELD
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.volume_disk import linked_place
from kajitori.cluster.datadir.volume_inventory import is_same_place


def find_mount_point(path: Path) -> Path:
    """Return the highest directory on the same file system, which skips the bind mounts of a cluster's sandbox."""
    device = path.stat().st_dev
    return next(each for each in (*reversed(path.parents), path) if each.stat().st_dev == device)


def encode_disk(layout: Layout) -> dict[str, str]:
    place = layout.volumes.resolve()
    has_own_link = layout.volumes.is_symlink() and not linked_place(layout)
    link = {"link": str(layout.volumes)} if has_own_link else {}
    return {"place": str(place), "mount_point": str(find_mount_point(place)), **link}


def _read_disk(saved: Layout) -> dict[str, str]:
    """Empty for a backup without volumes, or from before this record."""
    return dict(json.loads(saved.record.read_bytes()).get(DISK_FIELD, {}))


def find_missing_mount(saved: Layout) -> str:
    """Return the mount point of the volumes' disk, if nothing is mounted there."""
    mount_point = _read_disk(saved).get("mount_point", "/")
    return "" if os.path.ismount(mount_point) else mount_point


def find_missing_link(layout: Layout, saved: Layout, names: Collection[str]) -> tuple[Path, str] | None:
    """Return the surviving volumes to which a link of the user's led, and the command that makes it again."""
    disk = _read_disk(saved)
    if disk.get("link") != str(layout.volumes):
        return None
    place = Path(disk["place"])
    if is_same_place(place, layout.volumes) or not any(os.path.lexists(place / name) for name in names):
        return None
    return place, f"mkdir -p {shlex.quote(str(layout.root))} && {shlex.join(('ln', '-sT', str(place), disk['link']))}"

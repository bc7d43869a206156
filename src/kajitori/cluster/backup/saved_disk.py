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
from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.datadir.volume_disk import linked_place
from kajitori.cluster.sandbox.mounts import HOST, reach_host

_ROOT = Path("/")


def _as_on_host(path: Path) -> Path:
    """A backup names the host's paths, because it may be made inside a sandbox and restored outside, or the reverse."""
    return _ROOT / path.relative_to(HOST) if this_sandbox() and path.is_relative_to(HOST) else path


def _reach(path: Path) -> Path:
    return reach_host(path) if this_sandbox() else path


def is_mount_point(path: Path) -> bool:
    """Whether a file system of the host begins there."""
    if not os.access(_reach(path), os.F_OK):
        return False
    return path == _ROOT or _reach(path).stat().st_dev != _reach(path.parent).stat().st_dev


def encode_disk(layout: Layout) -> dict[str, str]:
    place = _as_on_host(layout.volumes.resolve())
    mount_point = next(filter(is_mount_point, (place, *place.parents)))
    has_own_link = layout.volumes.is_symlink() and not linked_place(layout)
    link = {"link": str(layout.volumes)} if has_own_link else {}
    return {"place": str(place), "mount_point": str(mount_point), **link}


def present_in(directory: Path, names: Collection[str]) -> set[str]:
    return {name for name in names if os.path.lexists(directory / name)}


def _read_disk(saved: Layout) -> dict[str, str]:
    """Empty for a backup without volumes, or from before this record."""
    return dict(json.loads(saved.record.read_bytes()).get(DISK_FIELD, {}))


def find_missing_mount(saved: Layout) -> str:
    """Return the mount point of the volumes' disk, if nothing is mounted there."""
    mount_point = _read_disk(saved).get("mount_point", "/")
    return "" if is_mount_point(Path(mount_point)) else mount_point


def find_missing_link(layout: Layout, saved: Layout, names: Collection[str]) -> tuple[Path, str] | None:
    """Return the surviving volumes to which a link of the user's led, and the command that makes it again."""
    disk = _read_disk(saved)
    if disk.get("link") != str(layout.volumes) or present_in(layout.volumes, names):
        return None
    if not present_in(place := _reach(Path(disk["place"])), names):
        return None

    if os.path.lexists(layout.volumes):
        preparation: tuple[str, ...] = ("mv", "-nT", disk["link"], f"{layout.root}.volumes-before-link")
    else:
        preparation = ("mkdir", "-p", str(layout.root))
    return place, f"{shlex.join(preparation)} && {shlex.join(('ln', '-sT', disk['place'], disk['link']))}"

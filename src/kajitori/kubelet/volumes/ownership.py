"""fsGroup: gives the files of a volume to a group, with the permission bits that the group needs."""

import logging
import os
import stat
from contextlib import suppress
from pathlib import Path

from kajitori.kit.mounts import current_mounts_under, is_mount_in
from kajitori.kit.tree_walk import walk_directories

logger = logging.getLogger(__name__)

READ, READ_WRITE, SET_GID, EXECUTE = 0o440, 0o660, 0o2000, 0o110
GROUP_DIRECTORY = READ_WRITE | SET_GID | EXECUTE


def own_by_group(root: Path, group: int, *, on_mismatch_only: bool = False, read_only: bool = False) -> None:
    """Changes everything below `root`; with `on_mismatch_only`, nothing if the root itself is already right.

    A `local` volume may be named by a link; then its target counts. A file that cannot be changed, or is gone
    meanwhile, is left as it is, as upstream does, and so is everything that is mounted inside.
    """
    root = root.resolve()
    top = root.stat()
    if on_mismatch_only and top.st_gid == group and top.st_mode & GROUP_DIRECTORY == GROUP_DIRECTORY:
        return
    file_bits = READ if read_only else READ_WRITE
    mounted = {Path(point).name for point in current_mounts_under(root)}
    for visit in walk_directories(root):
        visit.subdirectories.extend(_own_entries(visit.descriptor, group, file_bits, mounted))
    _own(None, str(root), group, file_bits)


def _own_entries(directory: int, group: int, file_bits: int, mounted: set[str]) -> list[str]:
    """Changes the directory's entries, and returns the names of its subdirectories. Mount points are skipped; only
    entries with a name in `mounted` can be one."""
    found = []
    with suppress(OSError), os.scandir(directory) as entries:
        for entry in entries:
            if entry.name in mounted and is_mount_in(directory, entry.name):
                continue
            _own(directory, entry.name, group, file_bits)
            if entry.is_dir(follow_symlinks=False):
                found.append(entry.name)
    return found


def _own(directory: int | None, path: str, group: int, file_bits: int) -> None:
    """Changes the mode through a descriptor, because a container that shares the volume may replace the file by a link
    meanwhile."""
    try:
        descriptor = os.open(path, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=directory)
    except OSError as error:
        logger.debug("fsGroup: %s", error)
        return
    try:
        os.chown(path, -1, group, dir_fd=directory, follow_symlinks=False)
        mode = os.fstat(descriptor).st_mode
        if not stat.S_ISLNK(mode):
            extra = file_bits | SET_GID | EXECUTE if stat.S_ISDIR(mode) else file_bits
            Path(f"/proc/self/fd/{descriptor}").chmod(stat.S_IMODE(mode) | extra)
    except OSError as error:
        logger.debug("fsGroup: %s: %s", path, error)
    finally:
        os.close(descriptor)

"""Tries the file system of the data directory. In a classroom, it is often a home directory on NFS."""

import tempfile
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.reports import Finding
from kajitori.kit.files import nearest_directory
from kajitori.kit.mounts import MOUNTINFO, filesystem_of
from kajitori.kit.system.locks import try_database_locking
from kajitori.kit.system.users import is_root

_CHOOSE_LOCAL = "choose a directory on a local disk, with --data-dir or KAJITORI_DATA_DIR"


def overlayfs(data_dir: Path) -> Finding:
    """Whether images can be stored there: in layers, or else as copies."""
    from kajitori.kubelet.runtime.file_system_trials import NO_MODULE, why_no_overlayfs, why_no_owners

    if not is_root():
        return Finding("overlayfs", "not checked without root; `up` tries it")
    place = data_dir.resolve()
    if not (why := why_no_overlayfs(place)):
        return Finding("overlayfs", "usable")
    if why == NO_MODULE:
        return Finding("overlayfs", why, "modprobe overlay (without it images are copied, which is slow)")
    if no_owners := why_no_owners(place):
        return Finding("overlayfs", f"{_describe(place)} cannot hold images: {no_owners}", _CHOOSE_LOCAL, fatal=True)
    return Finding(
        "overlayfs", f"{_describe(place)}: {why}", f"{_CHOOSE_LOCAL} (here images are copied, which is slow)"
    )


def locks(data_dir: Path) -> Finding:
    """Whether the datastore can be kept there."""
    place = data_dir.resolve()
    with suppress(OSError), tempfile.TemporaryFile(dir=nearest_directory(place)) as file:
        file.write(b"trial")
        file.flush()
        try:
            try_database_locking(file.fileno())
        except OSError as error:
            found = (
                f"{_describe(place)} lacks the locks or the shared memory that the datastore needs ({error.strerror})"
            )
            return Finding("file locks", found, _CHOOSE_LOCAL, fatal=True)
        return Finding("file locks", "usable")
    return Finding("file locks", f"not checked, because {place} cannot be written")


def _describe(place: Path) -> str:
    with suppress(OSError):  # only Linux has this list
        return f"{place} (a file system of type {filesystem_of(place, MOUNTINFO.read_bytes())})"
    return str(place)

"""The data of this machine's local-path volumes in a backup: a tar archive of its own inside the backup.

All functions raise OSError or CommandError.
"""

import asyncio
import fcntl
import os
import subprocess
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from kajitori.api.objects.local_path import IMAGE_FILE
from kajitori.cluster.datadir.data_dir import volumes_in
from kajitori.cluster.datadir.failure import about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_copies import describe_read_only, describe_wrong_copy
from kajitori.cluster.datadir.volume_format import holds_image
from kajitori.cluster.datadir.volume_inventory import (
    Volume,
    describe_missing_disk,
    list_titles,
    reject_misplaced,
    take_inventory,
)
from kajitori.kit import durability, tar
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.mounts import current_mounts_under, is_mount
from kajitori.kit.waiting import PROGRAM_S


def pack_volumes(layout: Layout, volumes: Sequence[Volume], packed: Path, *, skips_busy: bool = False) -> list[Volume]:
    """Write the directories that pods use to the file `packed`, unless there are none. Returns the saved volumes."""
    _reject_unreachable(layout, volumes)
    present = {each.directory: each for each in volumes if each.is_present and not each.is_hidden}
    directories = list(present)
    if skips_busy:
        directories = [path for path in directories if not (holds_image(path) and _is_mounted(path / IMAGE_FILE))]
    if not directories:
        progress("this machine has no volumes")
        return []
    members = [(path.parent, _member_name(path)) for path in directories]
    progress(f"saving {len(directories)} volume(s)")
    with packed.open("w+b", buffering=0) as file:
        with _images_at_rest(layout, [path for path in directories if holds_image(path)]):
            if asyncio.run(tar.pack(members, file.fileno())):
                warn("files changed while they were saved: for a consistent copy, stop the pods that write them")
        file.seek(0)
        _reject_long_paths(file.fileno())
    return [present[path] for path in directories]


def _reject_unreachable(layout: Layout, volumes: Sequence[Volume]) -> None:
    """A single lost volume does not prevent the backup of the others, but a backup without any would be false."""
    reject_misplaced(volumes)
    if problem := describe_missing_disk(layout) or describe_wrong_copy(layout):
        raise CommandError(problem)
    lost = [each for each in volumes if each.is_lost]
    if lost and not any(each.declared and each.is_present for each in volumes):
        raise CommandError(
            f"the directories of all volumes ({list_titles(lost)}) are missing in {lost[0].directory.parent}: mount "
            "their disk, restore them, or delete their claims"
        )


def volumes_size_bytes(layout: Layout) -> int:
    """The disk space that the volumes use."""
    total = 0
    for volume in take_inventory(layout):
        for directory, _, files in () if volume.is_hidden else os.walk(volume.directory):
            for name in files:
                with suppress(OSError):
                    total += Path(directory, name).lstat().st_blocks * 512
    return total


def _member_name(directory: Path) -> str:
    """A volume that is a link to another disk is saved with its files. Links inside volumes are never followed."""
    for point in current_mounts_under(directory):
        if Path(point) != directory.resolve():
            warn(f"{point} is another file system inside volume {directory.name}, and is not saved")
    if not directory.is_symlink():
        return directory.name
    if not directory.is_dir():
        raise CommandError(
            f"volume {directory.name} is a link to {directory.readlink()}, which is not a directory: mount its disk, "
            "or remove the link"
        )
    return f"{directory.name}/."


def _reject_long_paths(descriptor: int) -> None:
    for path in tar.paths_in(descriptor):
        if len(path) > tar.PATH_BYTES_MAX:
            volume, _, inside = path.decode(errors="replace").partition("/")
            raise CommandError(
                f"volume {volume} has a path of more than {tar.PATH_BYTES_MAX} bytes ({inside[:60]!r}...), which could "
                "not be restored: shorten or delete it"
            )


@contextmanager
def _images_at_rest(layout: Layout, directories: Sequence[Path]) -> Iterator[None]:
    """Holds the lock that a node takes to mount or expand an image, so that none changes during the context."""
    with ExitStack() as locks:
        busy = [path for path in directories if not _try_lock(locks.enter_context(durability.open_directory(path)))]
        if mounted := [path for path in directories if _is_mounted(path / IMAGE_FILE)]:
            if is_running(layout) or _containers_run(layout):
                busy += mounted
            else:  # earlier versions keep volumes mounted after `down`
                os.sync()
        if busy:
            names = ", ".join(sorted({path.name for path in busy}))
            raise CommandError(
                f"volumes with an enforced size cannot be saved while pods use them ({names}): stop these pods, or "
                "the cluster with `kajitori down`"
            )
        yield


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _is_mounted(image: Path) -> bool:
    done = subprocess.run(
        ["losetup", "--associated", str(image)], capture_output=True, text=True, check=False, timeout=PROGRAM_S
    )
    if done.returncode:
        reason = done.stderr.strip() or f"exit code {done.returncode}"
        raise CommandError(f"cannot check whether volume {image.parent.name} is in use ({reason}): check `losetup`")
    return bool(done.stdout)


def _containers_run(layout: Layout) -> bool:
    """Containers outlive a supervisor that was killed."""
    from kajitori.cluster.nodes.host_nodes import HostNode
    from kajitori.cluster.nodes.teardown import node_is_running

    return any(node_is_running(HostNode(layout.root, node)) for node in layout.node_folders())


def unpack_volumes(layout: Layout, packed: Path, kept: Collection[str] = ()) -> list[Path]:
    """Extract the volumes beside the present ones, and wait until they are on disk. Returns their directories,
    except for those named in `kept`."""
    if problem := describe_missing_disk(layout) or describe_read_only(layout):
        raise CommandError(problem)
    progress("unpacking volumes")
    layout.volumes.mkdir(mode=0o700, exist_ok=True)
    layout.volumes_draft.mkdir(mode=0o700)
    try:
        with packed.open("rb") as file, durability.syncing_file_system(layout.volumes_draft):
            asyncio.run(tar.unpack(file.fileno(), layout.volumes_draft))
    except OSError as error:
        raise CommandError(about_file(error, layout.volumes.resolve(), "")) from error
    found = []
    for restored in sorted(path for path in volumes_in(layout.volumes_draft) if path.name not in kept):
        present = layout.volumes / restored.name
        if is_mount(present):
            raise CommandError(f"volume {present} is a mount point, which cannot be replaced: unmount it")
        if not present.is_symlink() and (points := current_mounts_under(present)):
            raise CommandError(f"{points[0]} is a mount point, which would move away with its volume: unmount it")
        if restored.is_symlink():  # earlier versions saved such a volume without its files
            warn(f"the backup has only a link for volume {restored.name}, so its data is not restored")
            if os.path.lexists(present):
                continue
        elif present.is_symlink():
            warn(f"volume {present} is restored as a directory; its link's target {present.readlink()} is unchanged")
        found.append(restored)
    return found


def release_volumes(layout: Layout, record: ClusterRecord) -> None:
    """End the containers and mounts that a killed cluster left: they would keep using the replaced data."""
    if nodes := layout.node_folders():
        from kajitori.cluster.nodes.pod_shutdown import shut_down_nodes

        if _containers_run(layout):
            progress("stopping the containers that are still running")
        shut_down_nodes(layout, record, nodes)

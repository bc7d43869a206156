"""Mounts of this machine: creates, finds and unmounts them, and deletes directories without reaching through a
mount."""

import ctypes
import errno
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.system.support import HAS_CONTAINERS

MS_RDONLY, MS_REMOUNT = 1, 1 << 5
MS_BIND, MS_MOVE, MS_REC, MS_SLAVE, MS_SHARED = 1 << 12, 1 << 13, 1 << 14, 1 << 19, 1 << 20
MNT_DETACH, UMOUNT_NOFOLLOW = 2, 8
MOUNTINFO = Path("/proc/self/mountinfo")
_ESCAPED = re.compile(rb"\\([0-7]{3})")


def mount_points(mountinfo: bytes) -> list[tuple[str, str]]:
    """Mount point and type of file system, in the kernel's order (a mount comes after the one beneath it).

    proc(5): space, tab, newline and backslash are written in octal. A name need not be UTF-8.
    """
    found = []
    for line in filter(None, mountinfo.split(b"\n")):
        before, _, after = line.partition(b" - ")
        found.append((_decode(before.split(b" ")[4]), os.fsdecode(after.split(b" ")[0])))
    return found


def _decode(path: bytes) -> str:
    return os.fsdecode(_ESCAPED.sub(lambda match: bytes([int(match[1], 8)]), path))


class _Mount(NamedTuple):
    """The first fields of a line of mountinfo. `root` is the mounted directory, as a path in its file system."""

    number: bytes
    parent: bytes
    device: bytes
    root: bytes
    point: bytes
    options: bytes


def _read_mounts(mountinfo: Path | None = None) -> list[_Mount]:
    return [_Mount(*line.split(b" ", 6)[:6]) for line in (mountinfo or MOUNTINFO).read_bytes().split(b"\n") if line]


class Place(NamedTuple):
    """A directory of a file system, wherever it is mounted."""

    device: bytes
    path: Path

    def contains(self, other: Place) -> bool:
        return self.device == other.device and other.path.is_relative_to(self.path)


def place_of(directory: Path) -> Place:
    """Raises OSError."""
    directory = directory.resolve()
    number = _mount_id(directory).encode()
    for each in _read_mounts():
        if each.number == number:
            return Place(each.device, Path(_decode(each.root), directory.relative_to(_decode(each.point))))
    raise OSError(f"{directory} is on a mount that this process cannot see")


def writable_places(pid: int) -> list[Place]:
    """Return what is mounted for a process, except read-only. Raises OSError."""
    mounts = _read_mounts(Path(f"/proc/{pid}/mountinfo"))
    return [Place(each.device, Path(_decode(each.root))) for each in mounts if each.options.startswith(b"rw")]


def find_image_mount(image: Path) -> Path | None:
    """Return a mount point of the file system in a disk image; None if it is not mounted."""
    for each in _read_mounts():
        with suppress(OSError):  # only loop devices have this file
            backing = Path(f"/sys/dev/block/{each.device.decode()}/loop/backing_file").read_bytes()
            if each.root == b"/" and image.samefile(os.fsdecode(backing.removesuffix(b"\n"))):
                return Path(_decode(each.point))
    return None


def mounts_of_same_directory(point: Path) -> list[Path]:
    """Return all mount points that show the directory that is mounted at `point`, the oldest first."""
    mounts, number = _read_mounts(), _mount_id(point).encode()
    shown = {(each.device, each.root) for each in mounts if each.number == number}
    return [Path(_decode(each.point)) for each in mounts if (each.device, each.root) in shown]


def mounts_under(directory: Path, mountinfo: bytes) -> list[str]:
    """Mount points at or below `directory`, the latest first."""
    written = re.sub(rb"[ \t\n\\]", lambda match: b"\\%03o" % match[0][0], os.fsencode(directory))
    lines = b"\n".join(line for line in mountinfo.split(b"\n") if written in line)
    return [point for point, _ in reversed(mount_points(lines)) if Path(point).is_relative_to(directory)]


def current_mounts_under(directory: Path) -> list[str]:
    return mounts_under(directory.resolve(), MOUNTINFO.read_bytes())


def is_mount(directory: Path) -> bool:
    """Whether `directory` itself is a mount point. Device and inode numbers do not show a bind mount, so mount ids are
    compared."""
    try:
        return _mount_id(directory) != _mount_id(directory.parent.resolve())
    except FileNotFoundError:
        return False


def is_mount_in(directory: int, name: str) -> bool:
    """The same for an entry of an open directory. Raises OSError."""
    return _mount_id(Path(name), directory) != _mount_id(Path(), directory)


def _mount_id(path: Path, directory: int | None = None) -> str:
    descriptor = os.open(path, os.O_PATH | os.O_CLOEXEC | os.O_NOFOLLOW, dir_fd=directory)
    try:
        return Path(f"/proc/self/fdinfo/{descriptor}").read_text().split("mnt_id:")[1].split()[0]
    finally:
        os.close(descriptor)


def filesystem_of(path: Path, mountinfo: bytes) -> str:
    """The type of the file system that holds `path`, by the longest mount point above it."""
    best, kind = "", ""
    for point, found in mount_points(mountinfo):
        if path.is_relative_to(point) and len(point) >= len(best):
            best, kind = point, found
    return kind


def mount(source: str, target: Path, kind: str = "", options: str = "", flags: int = 0) -> None:
    """mount(2); raises OSError."""
    libc = ctypes.CDLL(None, use_errno=True)
    words = (os.fsencode(source), os.fsencode(target), kind.encode())
    if libc.mount(*words, ctypes.c_ulong(flags), options.encode()):
        number = ctypes.get_errno()
        raise OSError(number, f"mounting {kind or source} on {target}: {os.strerror(number)}")


def bind_directory(source: Path, target: Path) -> None:
    """Mount `source` at `target`, unless it is there already. Raises OSError."""
    if is_mount(target):
        if source.samefile(target):
            return
        unmount_under(target)
    target.mkdir(mode=0o750, parents=True, exist_ok=True)
    try:
        mount(str(source), target, flags=MS_BIND)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        mount(str(source), target, flags=MS_BIND | MS_REC)  # a user namespace may not uncover the mounts inside


@contextmanager
def one_way_view(source: Path, view: Path) -> Iterator[Path]:
    """Show `source` at `view` during the context. Bind mounts of the view pass no mount or unmount back to `source`.

    Changing such a mount afterwards would miss the copies of it that propagation has made. Raises OSError.
    """
    bind_directory(source, view)
    try:
        mount("none", view, flags=MS_SLAVE | MS_REC)
        yield view
    finally:
        unmount_under(view)
        view.rmdir()


def make_shared(directory: Path) -> None:
    """Ensure that mounts below `directory` propagate to and from containers. Raises OSError."""
    if _is_shared(directory):
        return
    if not is_mount(directory):
        _bind_to_itself(directory.resolve())
    mount("none", directory, flags=MS_SHARED | MS_REC)


def _is_shared(directory: Path) -> bool:
    number = _mount_id(directory.resolve()).encode()
    lines = (line.partition(b" - ")[0].split(b" ") for line in MOUNTINFO.read_bytes().split(b"\n"))
    return any(field.startswith(b"shared:") for fields in lines if fields[0] == number for field in fields[6:])


def _bind_to_itself(directory: Path) -> None:
    """The recursive bind mount copies the mounts below it. The originals would stay hidden and keep their directories
    busy, so they are unmounted through a descriptor that still refers to the covered directory."""
    originals = current_mounts_under(directory)
    covered = os.open(directory, os.O_PATH | os.O_CLOEXEC)
    try:
        mount(str(directory), directory, flags=MS_BIND | MS_REC)
        for point in originals:
            unmount(f"/proc/self/fd/{covered}/{Path(point).relative_to(directory)}")
    finally:
        os.close(covered)


def mount_tmpfs(directory: Path, size_bytes: int = 0, *, mode: int = 0o1777, group: int = 0) -> None:
    """A tmpfs whose files are never swapped to disk, if the kernel can promise that (6.4 and later).

    Size 0 leaves the kernel's default, half of memory.
    """
    directory.mkdir(parents=True, exist_ok=True)
    options = f"mode={mode:o},gid={group}" + (f",size={size_bytes}" if size_bytes else "")
    try:
        mount("tmpfs", directory, "tmpfs", f"{options},noswap")
    except OSError:
        mount("tmpfs", directory, "tmpfs", options)


def unmount(point: str) -> None:
    """Raises OSError."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.umount2(os.fsencode(point), MNT_DETACH | UMOUNT_NOFOLLOW):
        number = ctypes.get_errno()
        raise OSError(number, f"unmounting {point}: {os.strerror(number)}")


def release_nested(directory: Path) -> None:
    """Unmount what is mounted inside the mounts below `directory`, but leave the originals.

    A bind mount receives the mounts that others make inside its source, and would pass their unmounting back. The same
    holds for its copies, which exist if `directory` is itself in a shared bind mount. Raises OSError.
    """
    points = set(current_mounts_under(directory)) - {str(directory.resolve())}
    mounts = {each.number: each for each in _read_mounts()} if points else {}

    def place(each: _Mount) -> tuple[bytes, bytes]:
        """The device and the path of the covered directory, which are equal for all copies of a mount."""
        parent = mounts.get(each.parent, each)
        return parent.device, parent.root.rstrip(b"/") + each.point.removeprefix(parent.point.rstrip(b"/"))

    below = {number for number, each in mounts.items() if _decode(each.point) in points}
    outermost = {place(mounts[number]) for number in below if mounts[number].parent not in below}
    for number in {each.parent for each in mounts.values()} & mounts.keys():
        point = _decode(mounts[number].point)
        if place(mounts[number]) in outermost and is_mount(Path(point)):
            mount("none", Path(point), flags=MS_SLAVE | MS_REC)
            while inner := [each for each in current_mounts_under(Path(point)) if each != point]:
                unmount(inner[0])


def unmount_under(directory: Path) -> None:
    """Raises OSError when something stays mounted."""
    release_nested(directory)
    for point in current_mounts_under(directory):
        unmount(point)


def remove_tree(top: Path) -> None:
    """Delete a directory tree that others wrote, of any depth, but nothing that is mounted below it. Raises OSError."""
    if not top.exists():
        return
    if not HAS_CONTAINERS:  # so nothing is mounted, and no pod has written there
        shutil.rmtree(top)
        return
    if points := current_mounts_under(top):
        raise OSError(errno.EBUSY, "still mounted, so its parent directories were not deleted", points[0])
    device = top.stat().st_dev
    here = os.open(top.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    inside: list[tuple[str, list[str]]] = [("", [top.name])]
    """The path down to `here`: each directory's name, and its subdirectories that are still to be deleted."""
    try:
        while len(inside) > 1 or inside[0][1]:
            if inside[-1][1]:
                name = inside[-1][1].pop()
                here = _step(here, name)
                if os.fstat(here).st_dev != device:
                    raise OSError(
                        errno.EXDEV, f"contains {name!r}, which is on another file system and was not deleted", str(top)
                    )
                inside.append((name, _remove_files(here)))
            else:
                name, _ = inside.pop()
                here = _step(here, "..")
                os.rmdir(name, dir_fd=here)
    finally:
        os.close(here)


def _step(here: int, name: str) -> int:
    there = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=here)
    os.close(here)
    return there


def _remove_files(directory: int) -> list[str]:
    """Returns the names of the subdirectories, which it leaves."""
    directories = []
    with os.scandir(directory) as entries:
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                directories.append(entry.name)
            else:
                with suppress(FileNotFoundError):
                    os.unlink(entry.name, dir_fd=directory)
    return directories

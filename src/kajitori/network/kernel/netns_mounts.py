"""Keeps the folder of named network namespaces a single mount, as `ip netns` and containerd both need it.

`ip netns add`, whoever calls it, makes the folder a mount of its own, with copies of the mounts in it. If the mount
above is private (containers, hosts without systemd), the original mounts are then hidden below. The runtime unmounts
the copy, cannot remove the file, and neither ends nor replaces the pod. So the folder is made such a mount from the
start, and mounts that were hidden all the same are brought back.
"""

import contextlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from kajitori.kit.mounts import MOUNTINFO, MS_BIND, MS_MOVE, MS_REC, MS_SHARED, mount, unmount
from kajitori.kit.system.locks import locked_directory
from kajitori.network.errors import NetworkError
from kajitori.network.kernel.netns import NETNS_DIRECTORY

TEMPORARY_MOUNT = Path("/run/kajitori/netns-aside")
"""Where the folder's mount is moved while the hidden mounts are taken away."""


@dataclass(frozen=True, slots=True)
class _Mount:
    number: int
    parent: int
    point: str
    is_shared: bool


@dataclass(frozen=True, slots=True)
class NetnsMounts:
    """The state of the folder according to /proc/self/mountinfo."""

    is_mount: bool
    """Whether the folder is a mount of its own."""
    follows: bool
    """Whether the mount above is shared: then the end of a copy also ends the original mount, and nothing stays
    hidden."""
    hidden: tuple[str, ...]
    """Names of namespaces that are mounted below the folder's own mount, where no path leads."""
    in_sight: frozenset[str]
    """Names of the namespaces that are mounted in the folder."""


def read_netns_mounts(mountinfo: str, folder: Path = NETNS_DIRECTORY) -> NetnsMounts:
    mounts = list(_parse(mountinfo))
    way = _way(mounts, folder)
    top, holder = way[-1], next(mount for mount in reversed(way) if mount.point != str(folder))
    # Others lie below something that covers the folder's parents, such as the /run of a machine that made this one.
    reached = {mount.number for mount in way[way.index(holder) :]}
    inside = [
        (Path(mount.point).name, mount.parent)
        for mount in mounts
        if Path(mount.point).parent == folder and mount.parent in reached
    ]
    return NetnsMounts(
        is_mount=top is not holder,
        follows=holder.is_shared,
        hidden=tuple(name for name, parent in inside if parent != top.number),
        in_sight=frozenset(name for name, parent in inside if parent == top.number),
    )


def _way(mounts: Sequence[_Mount], folder: Path) -> Sequence[_Mount]:
    """The mounts that a walk from the root to the folder crosses. The last one shows what is in the folder."""
    numbers = {mount.number for mount in mounts}
    way = [next(mount for mount in mounts if mount.parent not in numbers or mount.parent == mount.number)]
    for point in map(str, (*reversed(folder.parents), folder)):
        while above := next((m for m in mounts if m.parent == way[-1].number != m.number and m.point == point), None):
            way.append(above)
    return way


def _parse(mountinfo: str) -> Iterable[_Mount]:
    for line in mountinfo.splitlines():
        fields = line.partition(" - ")[0].split()
        shared = any(field.startswith("shared:") for field in fields[6:])
        yield _Mount(int(fields[0]), int(fields[1]), fields[4], shared)


def tidy_netns_mounts() -> tuple[str, ...]:
    """Repair the mounts, and return the names that were hidden."""
    with _alone():
        return _tidy()


@contextlib.contextmanager
def _alone() -> Iterator[None]:
    """Locks the folder: a command and a node agent may call this at the same time."""
    TEMPORARY_MOUNT.parent.mkdir(parents=True, exist_ok=True)
    with locked_directory(TEMPORARY_MOUNT.parent):
        yield


def _tidy() -> tuple[str, ...]:
    found = _observed()
    if found.follows or (found.is_mount and not found.hidden):
        return ()
    try:
        if not found.is_mount:
            NETNS_DIRECTORY.mkdir(parents=True, exist_ok=True)
            mount(str(NETNS_DIRECTORY), NETNS_DIRECTORY, flags=MS_BIND | MS_REC)
            mount("none", NETNS_DIRECTORY, flags=MS_SHARED | MS_REC)
            found = _observed()
        if found.hidden:
            _uncover(found)
    except OSError as error:
        raise NetworkError(f"cannot mount {NETNS_DIRECTORY} for pods: {error}; run as root") from error
    return found.hidden


def _observed() -> NetnsMounts:
    return read_netns_mounts(MOUNTINFO.read_text())


def _uncover(found: NetnsMounts) -> None:
    """Leave each namespace with one visible mount. The runtime removes those that it no longer needs."""
    TEMPORARY_MOUNT.mkdir(parents=True, exist_ok=True)
    mount(str(NETNS_DIRECTORY), TEMPORARY_MOUNT, flags=MS_MOVE)
    try:
        for name in found.hidden:
            if name in found.in_sight or not (TEMPORARY_MOUNT / name).exists():
                unmount(str(NETNS_DIRECTORY / name))
            else:
                mount(str(NETNS_DIRECTORY / name), TEMPORARY_MOUNT / name, flags=MS_MOVE)
    finally:
        mount(str(TEMPORARY_MOUNT), NETNS_DIRECTORY, flags=MS_MOVE)
        TEMPORARY_MOUNT.rmdir()


def forget_netns_mount() -> None:
    """Remove the folder's own mount once nothing is in it."""
    if _observed().is_mount and NETNS_DIRECTORY.is_dir() and not any(NETNS_DIRECTORY.iterdir()):
        with contextlib.suppress(OSError):
            unmount(str(NETNS_DIRECTORY))

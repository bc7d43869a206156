"""The file system of a node in a sandbox, as hostPath and local volumes see it.

A path leads to the first of these that applies:

1. a file or directory that the user has mounted into the node;
2. the node's standard directories, such as the kubelet's;
3. the node's own files, if a volume has created the path there, unless they are empty and a disk now has the path;
4. with --host-files, the host's files, if the path exists there, or if it would be created in a directory of the user;
5. the node's own files.

A directory whose entries lead to different places becomes several mounts of the container. Nothing is mounted on the
node itself, so no deletion in the data directory can reach the host's files. All methods raise OSError.
"""

import errno
import json
import os
import uuid
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from kajitori.kit.files import replace_file
from kajitori.kit.mounts import current_mounts_under
from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kubelet.config import NodeFilesConfig
from kajitori.kubelet.runtime.interface import Mount

CA_DIRECTORY = Path("/etc/ssl/certs")
STATIC_PODS = Path("/etc/kubernetes/manifests")
LOCAL_PATH_DATA = Path("/var/local-path-provisioner")
"""Mounts at these three paths provide CAs, static pods and the place for the data of claims, as in kind."""
CLAIMS_FILE = "paths.json"
ENTRIES_MAX = 2048
"""The limit for the entries of a directory that are mounted one by one."""


def _paths(text: str) -> frozenset[Path]:
    return frozenset(map(Path, text.split()))


_RUN, _VAR_RUN = Path("/run"), Path("/var/run")
_SYSTEM = _paths("/ /home /media /mnt /opt /srv /var /var/cache /var/local /var/opt")
"""New entries in these directories belong to the node, even if root could create them on the host."""
_LENT = _paths("/etc/localtime /lib/modules /usr/share/zoneinfo")
"""A node without the host's files can read these, because manifests expect them on every node."""
_ALWAYS_SHOWN = _paths(
    "/dev /proc /sys /etc/cni /etc/resolv.conf /run/containerd /run/netns /var/log/containers /var/log/pods"
)
_STANDARD = _paths("/run/containerd /var/lib/kubelet")
_NEVER_LISTED = _paths("/run/host /run/kajitori /etc/mtab")
_CA_BUNDLE = CA_DIRECTORY / "ca-certificates.crt"
_TRANSIENT = _paths("/dev /proc /run /sys /var/lib")
_SKELETON = _SYSTEM | _paths("/etc /root /tmp /usr /var/lib /var/log")


def normalize(path: str | Path) -> Path:
    normal = Path("/" + os.path.normpath(path).lstrip("/"))
    return _RUN / normal.relative_to(_VAR_RUN) if normal.is_relative_to(_VAR_RUN) else normal


def own_root(directory: Path) -> Path:
    """Return the place of a node's `/` within the directory for its own files."""
    return directory / "root"


class MachineFiles:
    """The file system of a node outside a sandbox."""

    def locate(self, path: Path) -> Path:
        return path

    def entries(self, directory: Path) -> dict[str, Path]:
        """Empty for what is not a readable directory."""
        with suppress(OSError):
            return {entry.name: entry for entry in sorted(directory.iterdir())}
        return {}


class NodeFiles:
    """Use an instance for one operation. `standard` returns the place of a standard directory's path, or None."""

    def __init__(self, node: str, config: NodeFilesConfig, standard: Callable[[Path], Path | None]) -> None:
        self._node, self._config, self._standard = node, config, standard
        self._private = frozenset(map(Path, config.private))

    def locate(self, path: str | Path) -> Path:
        """Where the agent and the runtime find the node's path."""
        path = normalize(path)
        if point := self._mount_point(path):
            return self._config.mounts[point] / path.relative_to(point)
        return self._standard(path) or (path if self._is_of_host(path) else self._own(path))

    def entries(self, directory: Path) -> dict[str, Path]:
        """Locate the entries of a directory, including those that only a mount provides."""
        names = {*MachineFiles().entries(self.locate(directory)), *self._special_entries(normalize(directory))}
        return {name: self.locate(directory / name) for name in sorted(names)}

    def mounted(self, path: Path) -> Path | None:
        """The host's file for the path, if the user has mounted it or a directory above it."""
        return self.locate(path) if self._mount_point(path) else None

    def mounted_entries(self, directory: Path) -> list[Path]:
        if not self.has_mounts(directory):
            return []
        return [found for name, found in self.entries(directory).items() if self._mount_point(directory / name)]

    def has_mounts(self, path: Path) -> bool:
        """Whether a mount is at, above or below the path."""
        return any(path.is_relative_to(each) or path in each.parents for each in self._config.mounts)

    def prepare(self, path: str | Path, *, creates: bool) -> Path:
        """Locate the path of a volume. With `creates`, a missing path is about to be created."""
        path, found = normalize(path), self.locate(path)
        if creates:
            self.check_creation(path)
        if found != self._own(path):
            return found
        self._reject_hidden_disk(path)
        if not path.is_relative_to(_RUN):
            self._make_skeleton()
        if path in self._private or self._special_entries(path):
            found.mkdir(parents=True, exist_ok=True)
        if not creates and not _exists(found) and _exists(path):
            raise OSError(
                f"{path} exists on the host, but not on the node {self._node}: to share it, stop the cluster and add "
                f"`--mount {path}:{path}` to `kajitori up`"
            )
        if path not in self._private and (creates or found.exists()):
            self._claim(path)
        return found

    def _reject_hidden_disk(self, path: Path) -> None:
        """Nothing shows whether the pod should get the disk's files, or those that it wrote without the disk."""
        for claim in self._claims.intersection((path, *path.parents)):
            if self._is_on_disk(claim):
                raise OSError(
                    f"{claim} is on a disk of the host, but the node {self._node} has its own files for this path, in "
                    f"{self._own(claim)}: to use the disk, move that directory away; to keep those files, move them "
                    "onto the disk"
                )

    def _is_on_disk(self, path: Path) -> bool:
        """Whether the node would see the path on a file system that the host has mounted apart from its system."""
        if not self._config.shows_host or not _exists(path):
            return False
        candidates = {path, *path.parents} - _SKELETON - self._private
        return any(os.path.ismount(_resolve(each)) for each in candidates)

    def descend(self, path: Path, relative: str) -> tuple[Path, str]:
        """Follow a subPath while its parts are mounts of their own. Returns the last of them, and the rest."""
        parts = list(Path(relative).parts)
        while parts and parts[0] in self._compose(path)[1]:
            path = normalize(path / parts.pop(0))
        return path, "/".join(parts)

    def is_read_only(self, path: Path) -> bool:
        """Also true if a symbolic link leads from the path into the source of a read-only mount."""
        if self._is_lent(path) and not self._mount_point(path):
            return True
        if not self._config.read_only or self._mount_point(path) in self._config.read_only:
            return bool(self._config.read_only)
        real = _resolve(self.locate(path))
        if (point := self._mount_point(path)) and real.is_relative_to(_resolve(self._config.mounts[point])):
            return False
        sources = (_resolve(self._config.mounts[each]) for each in self._config.read_only)
        return real != self.locate(path) and any(map(real.is_relative_to, sources))

    def check_creation(self, path: Path) -> None:
        """Call this before the agent or the runtime may create the path: they do not go through the mounts."""
        if self.is_read_only(path) and not _exists(self.locate(path)):
            raise OSError(errno.EROFS, f"{path} cannot be created in a read-only mount: create it on the host")

    def expand(self, path: Path, mount: Mount, *, writable: bool = False) -> Iterator[Mount]:
        """The mounts that show `path` in the way of `mount`, parents first. With `writable`, the node's root can create
        entries in the system's directories."""
        path = normalize(path)
        self.check_creation(path)
        own = replace(mount, read_only=mount.read_only or self.is_read_only(path))
        if mount.propagation == "Bidirectional":  # further mounts below it would propagate to the node
            is_linked = path in self._private and self._config.shows_host and not self._mount_point(path)
            yield replace(own, host_path=str(path if is_linked else self.locate(path)))
            return
        base, names = self._compose(path, writable=writable)
        yield replace(own, host_path=str(base))
        for below in self._find_submounts(base, names) if self.is_read_only(path) else ():
            yield replace(own, host_path=str(base / below), container_path=str(mount.container_path / below))
        for name in sorted(names):
            inner = replace(mount, container_path=str(Path(mount.container_path, name)))
            first, *rest = self.expand(path / name, inner, writable=writable)
            if self.is_read_only(path) and not os.path.lexists(base / name):
                raise OSError(errno.EROFS, f"the mount point {path / name} is missing in a read-only mount: create it")
            _make_mount_point(base / name, Path(first.host_path))
            yield from (first, *rest)

    def _find_submounts(self, base: Path, covered: set[str]) -> list[Path]:
        """The other disks below a directory, which its read-only mount would leave writable. Those of the system and of
        pods come and go, and are left out."""
        base = _resolve(base)
        skipped = {*_TRANSIENT, self._config.directory.parent.parent, *(base / name for name in covered)}
        skipped.difference_update(base.parents)
        points = set(map(Path, current_mounts_under(base))) - {base}
        disks = (point for point in points if skipped.isdisjoint((point, *point.parents)) and _exists(point))
        return sorted(point.relative_to(base) for point in disks)

    def _compose(self, path: Path, *, writable: bool = False) -> tuple[Path, set[str]]:
        """The directory to mount, and those of its entries that need a mount of their own."""
        base, names = self.locate(path), self._special_entries(path)
        lacks_entries = not all(_exists(path / name) for name in names)
        is_replaced = base == path and (lacks_entries or (writable and path in _SYSTEM)) and not self._is_open(path)
        if not is_replaced and not (base == self._own(path) and (names or path in self._private)):
            return base, names
        if not path.is_relative_to(_RUN):
            self._make_skeleton()
        self._own(path).mkdir(parents=True, exist_ok=True)
        if self._config.shows_host and (is_replaced or path in self._private):
            names |= {entry.name for entry in path.iterdir() if entry not in _NEVER_LISTED and _exists(entry)}
        if len(names) > ENTRIES_MAX:
            raise OSError(f"{path} has more than {ENTRIES_MAX} entries: use a hostPath below it")
        return self._own(path), names

    def _special_entries(self, path: Path) -> set[str]:
        """The entries that lead elsewhere than their directory, or have such entries further down."""
        special = {*self._config.mounts}
        if not self._mount_point(path) and not self._standard(path):
            special |= {*self._private, *_STANDARD}
            if not self._config.shows_host:
                special |= {_VAR_RUN, *filter(_exists, _ALWAYS_SHOWN | _LENT)}
            elif self._is_of_host(path):
                special |= self._claims
        return {each.parts[len(path.parts)] for each in special if path in each.parents}

    def _mount_point(self, path: Path) -> Path | None:
        return next((each for each in (path, *path.parents) if each in self._config.mounts), None)

    def _own(self, path: Path) -> Path:
        if path.is_relative_to(_RUN):
            return self._config.run_dir / path.relative_to(_RUN)
        return own_root(self._config.directory) / path.relative_to("/")

    def _is_of_host(self, path: Path) -> bool:
        lineage = (path, *path.parents)
        if not _ALWAYS_SHOWN.isdisjoint(lineage) or self._is_lent(path):
            return True
        if not self._config.shows_host or not self._claims.isdisjoint(lineage) or path in self._private:
            return False
        nearest = next(filter(os.path.lexists, lineage))
        # A directory that the user may not enter can have the path, so it must not be replaced with an empty one.
        return nearest == path or self._is_open(nearest) or not os.access(nearest, os.X_OK)

    def _is_lent(self, path: Path) -> bool:
        return not self._config.shows_host and any(map(_exists, _LENT.intersection((path, *path.parents))))

    def _is_open(self, directory: Path) -> bool:
        """Whether new entries of this directory are created on the host."""
        if directory in self._private | _STANDARD or (directory in _SYSTEM and not in_user_namespace()):
            return False
        return os.access(directory, os.W_OK)

    def _read_claims(self) -> list[str]:
        file = self._config.directory / CLAIMS_FILE
        try:
            return list(map(str, json.loads(file.read_bytes())))
        except FileNotFoundError:
            return []
        except (ValueError, TypeError) as error:
            raise OSError(f"{file} is damaged ({error}): restore it, or delete it") from error

    @cached_property
    def _claims(self) -> frozenset[Path]:
        """The paths that stay the node's own, even if the host gets them later. An empty one yields to a disk."""
        present = (path for path in map(Path, self._read_claims()) if _exists(self._own(path)))
        return frozenset(path for path in present if not (self._is_on_disk(path) and _is_empty(self._own(path))))

    def _claim(self, path: Path) -> None:
        parent = next((each for each in path.parents if each in self._private), None)
        if self._config.links_own and parent and not os.path.lexists(top := Path(*path.parts[: len(parent.parts) + 1])):
            top.symlink_to(self._own(top))
        if not path.is_relative_to(_RUN) and self._claims.isdisjoint((path, *path.parents)):
            claims = sorted(map(str, {*self._claims, path}))
            replace_file(self._config.directory / CLAIMS_FILE, json.dumps(claims).encode(), durable=True)

    def _make_skeleton(self) -> None:
        """Without the host's files, agents still expect the usual directories and a few files in /etc."""
        self._config.check_directory()
        self._config.directory.parent.mkdir(mode=0o700, exist_ok=True)
        etc = self._own(Path("/etc"))
        if self._config.shows_host:
            return
        if not os.path.lexists(self._own(_CA_BUNDLE)) and (bundle := _find_ca_bundle()):
            replace_file(self._own(_CA_BUNDLE), bundle.read_bytes(), 0o644)
        if (etc / "machine-id").exists():
            return
        for directory in _SKELETON:
            self._own(directory).mkdir(parents=True, exist_ok=True)
        (etc.parent / "tmp").chmod(0o1777)
        files = {
            "group": "root:x:0:",
            "hostname": self._node,
            "hosts": "127.0.0.1 localhost\n::1 localhost",
            "os-release": 'ID=kajitori\nNAME=Kajitori\nPRETTY_NAME="Kajitori node"',
            "passwd": "root:x:0:0:root:/root:/bin/sh",
            "machine-id": uuid.uuid4().hex,
        }
        for name, text in files.items():
            replace_file(etc / name, f"{text}\n".encode(), 0o644)


def _find_ca_bundle() -> Path | None:
    usual = (_CA_BUNDLE, "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem")
    return next((Path(each) for each in usual if os.access(each, os.R_OK)), None)


def _resolve(path: Path) -> Path:
    """`Path.resolve` raises RuntimeError for a loop of links."""
    return Path(os.path.realpath(path))


def _exists(path: Path) -> bool:
    """`Path.exists` raises below a directory that the user may not enter."""
    return os.access(path, os.F_OK)


def _is_empty(path: Path) -> bool:
    if not path.is_dir():
        return path.stat().st_size == 0
    with os.scandir(path) as entries:
        return next(entries, None) is None


def _make_mount_point(point: Path, source: Path) -> None:
    """The runtime cannot create one below a read-only mount."""
    if os.path.lexists(point):
        return
    if source.is_dir() or not source.exists():
        point.mkdir()
    else:
        point.touch()

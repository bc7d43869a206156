"""The file system of a sandbox: the host's, except for the directories in which nodes and containerd keep state."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.sandbox import PRIVATE_DIRECTORIES
from kajitori.kit.mounts import MS_BIND, MS_MOVE, MS_REC, MS_SHARED, mount
from kajitori.kubelet.cgroups.files import CGROUP_ROOT

HOST = Path("/run/host")
"""The host's originals of the replaced directories. Links to the others let relative symbolic links resolve."""
_DRAFT = Path("/dev/shm")  # noqa: S108
_SHARED_IN_RUN = ("user", "media", "buildkit", "docker.sock")
"""Everything else stays hidden, above all systemd and D-Bus: the cluster must not manage the host's units."""
_POD_LOGS = ("pods", "containers")
_SHOWN: Mapping[str, Callable[[str], bool]] = {
    "/etc": lambda name: name not in ("resolv.conf", "cni"),
    "/var/lib": lambda name: name not in ("kubelet", "cni", "containerd", "kajitori"),
    "/var/log": lambda name: name not in _POD_LOGS,
    "/run": lambda name: name in _SHARED_IN_RUN,
}
"""For each private directory, which of the host's entries appear in it."""
_KUBELET_SETTINGS = ("config.json", "seccomp", "credential-provider", "credential-provider-config.yaml")
_BELOW_SYS = ("kernel/security", "fs/selinux", "fs/bpf")


def isolate(layout: Layout, cgroups: Mapping[Path, Path], *, is_root: bool) -> None:
    """Call this in new mount, network and cgroup namespaces. `cgroups` is `Cgroups.own`. Raises OSError."""
    _keep_originals()
    for directory in PRIVATE_DIRECTORIES:
        _replace(Path(directory), _SHOWN[directory], layout.root)
    for name in _POD_LOGS:  # in the tmpfs, they would take memory, and be lost with `down`
        (layout.sandbox.logs / name).mkdir(parents=True, exist_ok=True)
        _bind(layout.sandbox.logs / name, Path("/var/log", name))
    for name in ("net.d", "bin"):
        (layout.sandbox.cni / name).mkdir(parents=True, exist_ok=True)
    _link(Path("/etc/cni"), layout.sandbox.cni)
    for setting in (Path("/var/lib/kubelet", name) for name in _KUBELET_SETTINGS):
        if os.access(_original(setting), os.R_OK) and not setting.exists():
            _link(setting, _original(setting))
    _replace_sys(cgroups, is_root=is_root)
    mount("none", Path("/"), flags=MS_SHARED | MS_REC)


def reach_host(path: Path) -> Path:
    """The path by which a process in the sandbox reaches a file of the host, even a hidden one."""
    return _original(path) if any(map(path.is_relative_to, PRIVATE_DIRECTORIES)) else path


def _original(path: Path) -> Path:
    return HOST / path.relative_to("/")


def _bind(source: Path | str, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    mount(str(source), target, flags=MS_BIND | MS_REC)


def _keep_originals() -> None:
    """The new /run is filled at another place: a bind mount of the covered one would include its cover."""
    draft = _DRAFT / HOST.name
    mount("tmpfs", _DRAFT, "tmpfs", "mode=755")
    for directory in (*PRIVATE_DIRECTORIES, "/sys"):
        _bind(directory, draft / directory.lstrip("/"))
    for parent in (Path("/"), Path("/var")):
        for entry in parent.iterdir():
            if not (link := draft / entry.relative_to("/")).exists():
                link.symlink_to(os.path.relpath(entry, _original(parent)))
    mount(str(_DRAFT), HOST.parent, flags=MS_MOVE)


def _replace(directory: Path, is_shown: Callable[[str], bool], data_dir: Path) -> None:
    if directory != HOST.parent:
        mount("tmpfs", directory, "tmpfs", "mode=755")
    # The entry that contains the data directory is mounted, because that path must be the same after links are
    # resolved. The listing may lack it: an overlay omits a mount point that was removed from its lower layer.
    ancestor = next((each for each in (data_dir, *data_dir.parents) if each.parent == directory), None)
    if ancestor:
        _bind(_original(ancestor), ancestor)
    for entry in _original(directory).iterdir():
        if (own := directory / entry.name) != ancestor and is_shown(entry.name):
            _link(own, directory / entry.readlink() if entry.is_symlink() else entry)


def _link(link: Path, target: Path) -> None:
    """A relative link also works in a container that mounts `/` somewhere else."""
    link.parent.mkdir(exist_ok=True)
    link.symlink_to(os.path.relpath(target, link.parent))


def _replace_sys(cgroups: Mapping[Path, Path], *, is_root: bool) -> None:
    """A new sysfs shows the sandbox's network interfaces."""
    mount("sysfs", Path("/sys"), "sysfs")
    for name in _BELOW_SYS if is_root else ():
        if os.path.ismount(_original(Path("/sys", name))):
            _bind(_original(Path("/sys", name)), Path("/sys", name))
    if not cgroups:
        _bind(_original(CGROUP_ROOT), CGROUP_ROOT)
    elif CGROUP_ROOT in cgroups:
        _bind(_original(cgroups[CGROUP_ROOT]), CGROUP_ROOT)
    else:
        mount("tmpfs", CGROUP_ROOT, "tmpfs", "mode=755")
        for entry in _original(CGROUP_ROOT).iterdir():
            point = CGROUP_ROOT / entry.name
            if entry.is_symlink():
                point.symlink_to(entry.readlink())
            else:
                _bind(_original(cgroups.get(point, point)), point)

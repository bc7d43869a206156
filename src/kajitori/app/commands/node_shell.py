"""Makes the shell of `kajitori node exec` behave where books expect kubeadm's files and systemd.

Everything here is mounted in the command's own mount namespace, so the host's files do not change. `root` is the
directory that becomes the shell's /. All functions raise OSError.
"""

import os
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path

from kajitori.kit.files import replace_file
from kajitori.kit.mounts import MS_BIND, MS_RDONLY, MS_REC, MS_REMOUNT, mount
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node_files import STATIC_PODS, NodeFiles
from kajitori.kubelet.runtime.interface import Mount

_SYSTEMD_PROGRAMS = ("systemctl", "service", "journalctl")
_PROGRAMS_DIR = Path("/run/kajitori-shell")
_SCRIPT = """\
#!/bin/sh
case " $* " in
    *kube*|*containerd*|*etcd*) ;;
    *) [ -z {real} ] || exec {real} "$@" ;;
esac
echo {message} >&2
exit 1
"""


def show_static_pods(
    config: KubeletConfig, files: NodeFiles | None, mounts: Sequence[Mount], root: Path, scratch: Path
) -> None:
    """Put the node's directory of static pods at its standard path, unless the kubelet already reads that path.
    `mounts` compose the shell's files, parents first."""
    if config.manifests_dir is None or config.static_pod_path == STATIC_PODS:
        return
    if files is not None and files.mounted(STATIC_PODS):
        return
    config.manifests_dir.mkdir(mode=0o755, exist_ok=True)
    target = root / STATIC_PODS.relative_to("/")
    sources = [Path(each.host_path) for each in mounts if target.is_relative_to(each.container_path)]
    if config.files is not None and sources and sources[-1].is_relative_to(config.files.directory):
        target.mkdir(parents=True, exist_ok=True)  # in the node's own files
    elif not target.is_dir():
        _add_mount_point(target, scratch)
    mount(str(config.manifests_dir), target, flags=MS_BIND)
    if files is None:
        return
    for name, source in files.entries(STATIC_PODS).items():
        if files.mounted(STATIC_PODS / name) and source.is_file():
            (target / name).touch()
            mount(str(source), target / name, flags=MS_BIND)


def _add_mount_point(point: Path, scratch: Path) -> None:
    """Replace the nearest existing parent with a view that has its entries and the new directory.

    The view itself is read-only, because a file that was created in it would silently vanish with the command.
    """
    parent = next(each for each in point.parents if each.is_dir())
    scratch.mkdir(exist_ok=True)
    mount("tmpfs", scratch, "tmpfs", "mode=755")
    for entry in parent.iterdir():
        copy = scratch / entry.name
        if entry.is_symlink():
            copy.symlink_to(entry.readlink())
            continue
        if entry.is_dir():
            copy.mkdir()
        else:
            copy.touch()
        mount(str(entry), copy, flags=MS_BIND | MS_REC)
    (scratch / point.relative_to(parent)).mkdir(parents=True)
    mount("none", scratch, flags=MS_REMOUNT | MS_BIND | MS_RDONLY)
    mount(str(scratch), parent, flags=MS_BIND | MS_REC)


def replace_systemd_programs(directory: Path, root: Path, node: str, option: str) -> None:
    """Make `systemctl` and its relatives fail with our commands. In a chroot, the real ones do nothing and succeed.

    `option` selects the cluster. On a node that shares the host's files, they still reach the host's other services.
    """
    has_own_root = root != Path("/")
    message = (
        f"the components of node {node} are not services of systemd. Outside this shell, run "
        f"`kajitori component stop kubelet {node}{option}`, the same with `start`, `kajitori logs {node}{option}` or "
        f"`kajitori status{option}`"
    )
    for name in _SYSTEMD_PROGRAMS:
        real = shutil.which(name)
        reachable = real if real and not has_own_root and not Path(real).is_relative_to(directory) else ""
        script = _SCRIPT.format(real=shlex.quote(reachable), message=shlex.quote(f"{name}: {message}"))
        replace_file(directory / name, script.encode(), 0o755)
        if real and has_own_root and (shown := root / os.path.realpath(real).lstrip("/")).is_file():
            mount(str(directory / name), shown, flags=MS_BIND)  # sudo and login shells reset PATH
    if has_own_root:
        (point := root / _PROGRAMS_DIR.relative_to("/")).mkdir(parents=True, exist_ok=True)
        mount(str(directory), point, flags=MS_BIND)
    os.environ["PATH"] = (
        f"{_PROGRAMS_DIR if has_own_root else directory}{os.pathsep}{os.environ.get('PATH', os.defpath)}"
    )

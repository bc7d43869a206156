"""Removes what containerd, runc and the CNI plugins leave outside a node's own directories.

These places are shared with other container runtimes of the host, so only what is provably unused goes.
"""

import contextlib
import hashlib
import shutil
from collections.abc import Iterable
from pathlib import Path

from kajitori.kubelet.runtime.containerd_config import CRI_NAMESPACE, ContainerdConfig, tasks_directory

SHARED_STATE = Path("/run/containerd")
"""Shims and runc use this directory whatever containerd's configuration says."""
APPARMOR = Path("/sys/kernel/security/apparmor")
PROFILE = "cri-containerd.apparmor.d"
_CNI_CACHES = ("/var/lib/cni/results", "/var/lib/cni/cache/results", "/var/lib/cni/cache", "/var/lib/cni")
_INITIAL_PID_NAMESPACE = 0xEFFFFFFC
"""PROC_PID_INIT_INO of the kernel."""


def task_ids(config: ContainerdConfig) -> list[str]:
    """The IDs of the sandboxes and containers that this containerd has started."""
    return [path.name for path in tasks_directory(config).glob("*")]


def remove_task_files(config: ContainerdConfig, tasks: Iterable[str], shared: Path = SHARED_STATE) -> None:
    """Remove the shim sockets and the runc state of tasks that were killed."""
    for task in tasks:
        socket = hashlib.sha256(f"{config.socket}/{CRI_NAMESPACE}/{task}".encode()).hexdigest()
        (shared / "s" / socket).unlink(missing_ok=True)
        shutil.rmtree(shared / "runc" / CRI_NAMESPACE / task, ignore_errors=True)


def remove_shared_leftovers() -> None:
    """Call this when no node is left on the host."""
    directories = [SHARED_STATE / "runc" / CRI_NAMESPACE, *map(Path, _CNI_CACHES)]
    if not (SHARED_STATE / "containerd.sock").exists():
        directories += [SHARED_STATE / "runc", SHARED_STATE / "s", SHARED_STATE]
    for directory in directories:
        with contextlib.suppress(OSError):
            directory.rmdir()
    with contextlib.suppress(OSError):
        if not _may_use_profile():
            (APPARMOR / ".remove").write_text(PROFILE)


def _may_use_profile() -> bool:
    """Removing a profile would leave its processes unconfined. Inside a container, not all processes are visible."""
    if not APPARMOR.is_dir() or Path("/proc/self/ns/pid").stat().st_ino != _INITIAL_PID_NAMESPACE:
        return True
    for label in (*Path("/proc").glob("[0-9]*/attr/apparmor/current"), *Path("/proc").glob("[0-9]*/attr/current")):
        with contextlib.suppress(OSError):
            if PROFILE in label.read_text():
                return True
    return False

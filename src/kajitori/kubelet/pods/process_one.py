"""Shows a node's own namespaces as those of process 1, in a hostPath volume of /proc.

Agents without `hostNetwork` enter their node's network through `/host/proc/1/ns/net`, but process 1 belongs to the
machine's first node. The pod's shim takes its place: it has the node's namespaces, and runs as long as the pod.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.containerd_config import tasks_directory
from kajitori.kubelet.runtime.interface import Mount

_PROC = Path("/proc")
_REPLACED = ("ns", "net")


def with_node_namespaces(config: KubeletConfig, sandbox_id: str, mounts: Sequence[Mount]) -> tuple[Mount, ...]:
    """Return a container's mounts, with the shim's `ns` and `net` wherever they show those of process 1."""
    if config.node_of_init and any(map(_is_changeable, mounts)) and (shim := _find_shim(config, sandbox_id)):
        return tuple(each for mount in mounts for each in _redirect(mount, shim))
    return tuple(mounts)


def _is_changeable(mount: Mount) -> bool:
    """runc rejects mounts below the container's own /proc, and those below a Bidirectional one would reach the host."""
    return (
        Path(mount.host_path).is_relative_to(_PROC)
        and not Path(mount.container_path).is_relative_to(_PROC)
        and mount.propagation != "Bidirectional"
    )


def _redirect(mount: Mount, shim: Path) -> Iterator[Mount]:
    source = Path(mount.host_path)
    replaced = {_PROC / "1" / name: shim / name for name in _REPLACED} if _is_changeable(mount) else {}
    yield replace(mount, host_path=str(replaced[source])) if source in replaced else mount
    for of_init, of_shim in replaced.items():
        if source in of_init.parents:
            target = mount.container_path / of_init.relative_to(source)
            yield replace(mount, container_path=str(target), host_path=str(of_shim))


def _find_shim(config: KubeletConfig, sandbox_id: str) -> Path | None:
    """The shim's directory in /proc. None for a runtime whose sandbox is not a child of a process on the node."""
    with suppress(OSError, ValueError):
        sandbox_pid = int((tasks_directory(config.containerd) / sandbox_id / "init.pid").read_text())
        parent_pid = (_PROC / str(sandbox_pid) / "stat").read_text().rpartition(")")[2].split()[1]
        if (_PROC / parent_pid / "ns/net").samefile(_PROC / "self/ns/net"):
            return _PROC / parent_pid
    return None

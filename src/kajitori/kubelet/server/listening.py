"""Reads the sockets on which a pod listens, so that nobody has to run a command in its containers."""

from itertools import islice
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.objects.listeners import Listener, parse_listeners
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.cgroup_names import container_cgroup

_ROWS_MAX, _LISTENERS_MAX = 10_000, 256
"""The kernel lists listening TCP sockets before the connections, so a long table loses none."""


def read_listeners(config: KubeletConfig, pod: Object, sandbox_id: str) -> list[Listener] | None:
    """Return the listeners in the network namespace of a sandbox. None if they cannot be read, or are too many.

    A sandboxed runtime, such as gVisor or Kata, has its sockets elsewhere, so a pod with a RuntimeClass has none."""
    if pod["spec"].get("hostNetwork") or pod["spec"].get("runtimeClassName"):
        return None
    inside = CgroupFiles(config.cgroup_root).processes(container_cgroup(pod_cgroup(config.cgroup, pod), sandbox_id))
    if not inside:
        return None
    rows: list[str] = []
    for name in ("tcp", "tcp6", "udp", "udp6"):
        try:
            with Path(f"/proc/{inside[0]}/net/{name}").open(encoding="ascii") as table:
                rows += islice(table, _ROWS_MAX)
        except OSError:
            if not name.endswith("6"):  # a kernel may lack IPv6
                return None
    listeners = parse_listeners(rows)
    return listeners if len(listeners) <= _LISTENERS_MAX else None

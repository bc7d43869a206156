"""Measures how much pods use of a resource that the node runs short of. Done only then, since counting files takes
time."""

import asyncio
from collections.abc import Iterable, Mapping

from kajitori.api.meta import name_of, namespace_of
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.disk_limits import disk_directories
from kajitori.kubelet.node.eviction import Signal
from kajitori.kubelet.node.volume_stats import usage_of
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.runtime.cgroup_names import container_cgroup
from kajitori.kubelet.runtime.interface import Runtime
from kajitori.kubelet.volumes.in_tree import EMPTY_DIRS

VOLUMES = ""
"""Stands for all of a pod's volumes, among the names of its containers."""

Usage = Mapping[str, Mapping[str, int]]
"""Amounts by the pods' uids, then by the names of containers."""


async def usage_by_pod(signal: Signal, states: Iterable[PodState], config: KubeletConfig, runtime: Runtime) -> Usage:
    """Raises RuntimeFailure."""
    states = list(states)
    if signal is Signal.PROCESSES:
        files = CgroupFiles(config.cgroup_root)
        return {
            state.uid: {
                record.name: len(files.processes(container_cgroup(pod_cgroup(config.cgroup, state.pod), record.id)))
                for record in state.running()
            }
            for state in states
        }
    by_id = {usage.container_id: usage for usage in await runtime.usage()}
    if signal is Signal.MEMORY:
        return {
            state.uid: {r.name: by_id[r.id].memory_working_set_bytes for r in state.running() if r.id in by_id}
            for state in states
        }
    inodes = signal in (Signal.INODES, Signal.IMAGE_INODES)
    found = {}
    for state in states:
        layers = {r.name: by_id[r.id] for r in state.running() if r.id in by_id}
        taken = {name: usage.disk_inodes_used if inodes else usage.disk_used_bytes for name, usage in layers.items()}
        written = await asyncio.to_thread(_written, state, config, inodes=inodes)
        found[state.uid] = {name: taken.get(name, 0) + written.get(name, 0) for name in {*taken, *written}}
    return found


def _written(state: PodState, config: KubeletConfig, *, inodes: bool) -> dict[str, int]:
    """Disk usage of the logs by container, and of the emptyDirs that lie on disk."""
    pod = state.pod
    logs = config.log_directory(namespace_of(pod), name_of(pod), state.uid)
    volumes = config.pod_dir(state.uid) / EMPTY_DIRS
    places = {name: [logs / name] for name in state.containers}
    places[VOLUMES] = [volumes / name for name in disk_directories(pod)]
    return {name: sum(usage_of(path)[inodes] for path in paths) for name, paths in places.items()}

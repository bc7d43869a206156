"""Measures how much pods use of a resource that the node runs short of. Done only then, since counting files takes
time."""

import asyncio
from collections import Counter
from collections.abc import Iterable, Mapping

from kajitori.api.meta import name_of, namespace_of
from kajitori.kit.clock import Clock
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.disk_limits import disk_directories
from kajitori.kubelet.node.eviction import Signal
from kajitori.kubelet.node.volume_stats import usage_of
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.runtime.cgroup_names import container_cgroup
from kajitori.kubelet.runtime.interface import ContainerUsage, Runtime
from kajitori.kubelet.volumes.in_tree import EMPTY_DIRS

MEASUREMENT_CHECK_S, MEASUREMENT_CHECKS_MAX = 2.0, 15
VOLUMES = ""
"""Stands for all of a pod's volumes, among the names of its containers."""

Usage = Mapping[str, Mapping[str, int]]
"""Amounts by the pods' uids, then by the names of containers."""


async def usage_by_pod(signal: Signal, states: Iterable[PodState], config: KubeletConfig, runtime: Runtime) -> Usage:
    """How much of the signal's resource each container uses. Raises RuntimeFailure."""
    if signal is Signal.PROCESSES:
        return {state.uid: _processes(state, config) for state in states}
    by_id = {usage.container_id: usage for usage in await runtime.usage()}
    if signal is Signal.MEMORY:
        return {state.uid: _memory(state, config, by_id) for state in states}
    inodes = signal in (Signal.INODES, Signal.IMAGE_INODES)
    found = {}
    for state in states:
        used = Counter(await asyncio.to_thread(_written, state, config, list(state.containers), inodes=inodes))
        # An ended run keeps its writable layer, so the culprit may be a container that has crashed.
        for name, records in state.containers.items():
            layers = [by_id[record.id] for record in records if record.id in by_id]
            used[name] += sum(layer.disk_inodes_used if inodes else layer.disk_used_bytes for layer in layers)
        found[state.uid] = dict(used)
    return found


async def wait_for_disk_usage(states: Iterable[PodState], runtime: Runtime, clock: Clock) -> None:
    """Wait until the runtime measures the layers of these pods again. By older values, the pod that has just filled
    the disk would look innocent. Raises RuntimeFailure."""
    ids = {record.id for state in states for records in state.containers.values() for record in records}
    began_s = clock.now()
    for _ in range(MEASUREMENT_CHECKS_MAX):
        times_s = [usage.disk_measured_s for usage in await runtime.usage() if usage.container_id in ids]
        if all(at_s is None or at_s >= began_s for at_s in times_s):
            return
        await clock.sleep(MEASUREMENT_CHECK_S)


def _processes(state: PodState, config: KubeletConfig) -> dict[str, int]:
    files, parent = CgroupFiles(config.cgroup_root), pod_cgroup(config.cgroup, state.pod)
    return {record.name: len(files.processes(container_cgroup(parent, record.id))) for record in state.running()}


def _memory(state: PodState, config: KubeletConfig, by_id: Mapping[str, ContainerUsage]) -> dict[str, int]:
    running = [record for record in state.running() if record.id in by_id]
    used = {record.name: by_id[record.id].memory_working_set_bytes for record in running}
    # Files that an ended container has left in a volume in memory count only in the pod's own cgroup.
    whole = CgroupFiles(config.cgroup_root).memory(pod_cgroup(config.cgroup, state.pod)).working_set_bytes
    rest = whole - sum(used.values())
    return used | {VOLUMES: rest} if rest > 0 else used


def _written(state: PodState, config: KubeletConfig, containers: Iterable[str], *, inodes: bool) -> dict[str, int]:
    """Disk usage of the logs by container, and of the emptyDirs that lie on disk."""
    pod = state.pod
    logs = config.log_directory(namespace_of(pod), name_of(pod), state.uid)
    volumes = config.pod_dir(state.uid) / EMPTY_DIRS
    places = {name: [logs / name] for name in containers}
    places[VOLUMES] = [volumes / name for name in disk_directories(pod)]
    found = dict.fromkeys(places, 0)
    for name, paths in places.items():
        for size_bytes, files in map(usage_of, paths):
            found[name] += files if inodes else size_bytes
    return found

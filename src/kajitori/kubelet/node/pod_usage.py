"""Measures how much pods use of a resource that the node runs short of. Done only then, since counting files takes
time."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from kajitori.api.meta import name_of, namespace_of
from kajitori.kit.clock import Clock
from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.directory_sizes import DirectorySizes
from kajitori.kubelet.node.disk_limits import disk_directories
from kajitori.kubelet.node.eviction import Signal
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.runtime.cgroup_names import container_cgroup
from kajitori.kubelet.runtime.interface import ContainerUsage, Runtime
from kajitori.kubelet.volumes.in_tree import EMPTY_DIRS

MEASUREMENT_CHECK_S, MEASUREMENT_CHECKS_MAX = 2.0, 15
COUNT_WAIT_S = 30.0
"""After this time, pods are compared by what has been counted so far."""
VOLUMES = ""
"""Stands for all of a pod's volumes, among the names of its containers."""

Usage = Mapping[str, Mapping[str, int]]
"""Amounts by the pods' uids, then by the names of containers."""


async def usage_by_pod(
    signal: Signal, states: Collection[PodState], config: KubeletConfig, runtime: Runtime, sizes: DirectorySizes
) -> Usage:
    """How much of the signal's resource each container uses. Raises RuntimeFailure."""
    if signal is Signal.PROCESSES:
        return {state.uid: _processes(state, config) for state in states}
    by_id = {usage.container_id: usage for usage in await runtime.usage()}
    if signal is Signal.MEMORY:
        return {state.uid: _memory(state, config, by_id) for state in states}
    inodes = signal in (Signal.INODES, Signal.IMAGE_INODES)
    directories = {state.uid: written_directories(state, config) for state in states}
    paths = [path for each in directories.values() for path in each.every]
    counted = await sizes.measure(paths, age_max_s=0.0, wait_s=COUNT_WAIT_S, is_urgent=True)
    amounts = {path: size.inodes if inodes else size.size_bytes for path, size in counted.items()}
    found = {}
    for state in states:
        written = directories[state.uid]
        used = Counter({name: amounts[path] for name, path in written.logs.items()})
        used[VOLUMES] = sum(amounts[path] for path in written.volumes.values())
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


class WrittenDirectories(NamedTuple):
    """The directories that count as a pod's ephemeral storage, beside its containers' layers."""

    logs: Mapping[str, Path]
    """By the names of the containers."""
    volumes: Mapping[str, Path]
    """The emptyDirs that lie on disk, by name."""

    @property
    def every(self) -> list[Path]:
        return [*self.logs.values(), *self.volumes.values()]


def written_directories(state: PodState, config: KubeletConfig) -> WrittenDirectories:
    logs = config.log_directory(namespace_of(state.pod), name_of(state.pod), state.uid)
    volumes = config.pod_dir(state.uid) / EMPTY_DIRS
    return WrittenDirectories(
        {name: logs / name for name in state.containers}, {name: volumes / name for name in disk_directories(state.pod)}
    )

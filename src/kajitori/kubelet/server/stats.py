"""Measures how much processor time and memory the node and its pods use."""

import os
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.kit.exposition import Family, Labels, Sample, Timed
from kajitori.kubelet.cgroups.usage import Memory, Swap
from kajitori.kubelet.node.machine import memory_bytes
from kajitori.kubelet.runtime.interface import ContainerUsage

NANOSECONDS = 10**9


@dataclass(frozen=True, slots=True)
class CgroupUsage:
    """The usage of a cgroup. That of a pod includes its sandbox, its ended containers and its volumes in memory."""

    timestamp_s: float
    cpu_total_ns: int
    memory: Memory


@dataclass(frozen=True, slots=True)
class PodContainers:
    """A pod and its running containers: name and start time by container id."""

    pod: Object
    containers: Mapping[str, tuple[str, float]]
    started_s: float
    own: CgroupUsage | None = None
    """None if the pod has no cgroup."""

    def usage(self, by_id: Mapping[str, ContainerUsage]) -> CgroupUsage | None:
        """The usage of the pod's cgroup, or without one, that of its running containers together."""
        used = [by_id[key] for key in self.containers if key in by_id]
        if self.own or not used:
            return self.own
        memory = Memory(
            working_set_bytes=sum(one.memory_working_set_bytes for one in used),
            limit_bytes=0,
            usage_bytes=sum(one.memory_usage_bytes for one in used),
            rss_bytes=sum(one.memory_rss_bytes for one in used),
            page_faults=sum(one.memory_page_faults for one in used),
            major_page_faults=sum(one.memory_major_page_faults for one in used),
        )
        return CgroupUsage(used[0].timestamp_s, sum(one.cpu_total_ns for one in used), memory)


@dataclass(frozen=True, slots=True)
class NodeUsage:
    timestamp_s: float
    cpu_total_ns: int
    memory_total_bytes: int
    memory_working_set_bytes: int
    disk_total_bytes: int
    disk_free_bytes: int
    boot_s: float
    processes: int = 0
    processes_max: int = 0
    memory_rss_bytes: int = 0
    page_faults: int = 0
    major_page_faults: int = 0
    memory_of_others_bytes: int = 0
    """The memory that the rest of a shared machine uses."""

    @property
    def memory_available_bytes(self) -> int:
        """The free memory of the whole machine, on which eviction depends."""
        return self.memory_total_bytes - self.memory_working_set_bytes - self.memory_of_others_bytes


def read_node_usage(disk: Path, now_s: float) -> NodeUsage:
    cpu = Path("/proc/stat").read_text()
    ticks = [int(word) for word in cpu.split("\n", 1)[0].split()[1:9]]
    idle = ticks[3] + ticks[4]
    busy_ns = (sum(ticks) - idle) * NANOSECONDS // os.sysconf("SC_CLK_TCK")
    meminfo = Path("/proc/meminfo").read_text()
    total = memory_bytes(meminfo, "MemTotal")
    boot_s = next((float(line.split()[1]) for line in cpu.splitlines() if line.startswith("btime ")), 0.0)
    faults = dict(line.split() for line in Path("/proc/vmstat").read_text().splitlines())
    usage = os.statvfs(disk)
    return NodeUsage(
        timestamp_s=now_s,
        cpu_total_ns=busy_ns,
        memory_total_bytes=total,
        memory_working_set_bytes=total - memory_bytes(meminfo, "MemAvailable"),
        disk_total_bytes=usage.f_blocks * usage.f_frsize,
        disk_free_bytes=usage.f_bavail * usage.f_frsize,
        boot_s=boot_s,
        processes=int(Path("/proc/loadavg").read_text().split()[3].partition("/")[2]),
        processes_max=int(Path("/proc/sys/kernel/pid_max").read_text()),
        memory_rss_bytes=memory_bytes(meminfo, "AnonPages"),
        page_faults=int(faults["pgfault"]),
        major_page_faults=int(faults["pgmajfault"]),
    )


def node_swap() -> Swap:
    meminfo = Path("/proc/meminfo").read_text()
    total = memory_bytes(meminfo, "SwapTotal")
    return Swap(total - memory_bytes(meminfo, "SwapFree"), total)


class CpuRate(NamedTuple):
    """The mean CPU usage over a window. A window of zero means that nothing has been measured yet."""

    nanocores: int = 0
    window_s: float = 0.0


class CpuRates:
    """Nanocores between two readings of a growing counter, by the key of the counter."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[float, int, CpuRate]] = {}

    def rate(self, key: str, timestamp_s: float, total_ns: int, since_s: float = 0.0) -> CpuRate:
        """The rate since the last reading (for the first one: since `since_s`). If that was less than a second ago, the
        last known rate."""
        before_s, before_ns, rate = self._last.get(key, (since_s, 0, CpuRate()))
        elapsed_s = timestamp_s - before_s
        if before_s and elapsed_s < 1:
            return rate
        if before_s and total_ns >= before_ns:
            rate = CpuRate(int((total_ns - before_ns) / elapsed_s), elapsed_s)
        self._last[key] = (timestamp_s, total_ns, rate)
        return rate

    def keep(self, keys: Collection[str]) -> None:
        """Forget all other counters."""
        self._last = {key: found for key, found in self._last.items() if key in keys}


_COUNTERS = {
    "node_cpu_usage_seconds_total": "[STABLE] Cumulative cpu time consumed by the node in core-seconds",
    "pod_cpu_usage_seconds_total": "[STABLE] Cumulative cpu time consumed by the pod in core-seconds",
    "container_cpu_usage_seconds_total": "[STABLE] Cumulative cpu time consumed by the container in core-seconds",
}
_GAUGES = {
    "node_memory_working_set_bytes": "[STABLE] Current working set of the node in bytes",
    "pod_memory_working_set_bytes": "[STABLE] Current working set of the pod in bytes",
    "container_memory_working_set_bytes": "[STABLE] Current working set of the container in bytes",
    "container_start_time_seconds": "[STABLE] Start time of the container since unix epoch in seconds",
    "node_swap_usage_bytes": "[ALPHA] Current swap usage of the node in bytes",
    "pod_swap_usage_bytes": "[ALPHA] Current amount of the pod swap usage in bytes",
    "container_swap_usage_bytes": "[ALPHA] Current amount of the container swap usage in bytes",
    "container_swap_limit_bytes": "[ALPHA] Current amount of the container swap limit in bytes",
    "resource_scrape_error": "[STABLE] 1 if there was an error while getting container metrics, 0 otherwise",
}


def resource_families(
    node: NodeUsage, pods: Iterable[PodContainers], usage: Iterable[ContainerUsage], swap: Mapping[str, Swap]
) -> Iterator[Family]:
    """/metrics/resource, which metrics-server reads. Containers without metrics in the runtime are left out.

    `swap` is by the uids of pods and the ids of containers, and "" for the node.
    """
    by_id = {entry.container_id: entry for entry in usage if entry.timestamp_s}
    found = defaultdict[str, list[Sample]](list)

    def add(subject: str, key: str, labels: Labels, cpu_ns: int, memory_bytes: int, at_s: float) -> None:
        found[f"{subject}_cpu_usage_seconds_total"].append((labels, Timed(cpu_ns / NANOSECONDS, at_s)))
        found[f"{subject}_memory_working_set_bytes"].append((labels, Timed(memory_bytes, at_s)))
        if key in swap:
            found[f"{subject}_swap_usage_bytes"].append((labels, Timed(swap[key].used_bytes, at_s)))

    add("node", "", {}, node.cpu_total_ns, node.memory_working_set_bytes, node.timestamp_s)
    for entry in pods:
        place = {"namespace": namespace_of(entry.pod), "pod": name_of(entry.pod)}
        for key, (name, started_s) in entry.containers.items():
            if (one := by_id.get(key)) is None:
                continue
            labels = {"container": name, **place}
            add("container", key, labels, one.cpu_total_ns, one.memory_working_set_bytes, one.timestamp_s)
            found["container_start_time_seconds"].append((labels, Timed(started_s, one.timestamp_s)))
            if key in swap and (limit_bytes := swap[key].limit_bytes) is not None:
                found["container_swap_limit_bytes"].append((labels, Timed(limit_bytes, one.timestamp_s)))
        if whole := entry.usage(by_id):
            add("pod", uid_of(entry.pod), place, whole.cpu_total_ns, whole.memory.working_set_bytes, whole.timestamp_s)
    found["resource_scrape_error"].append(({}, 0))
    for name, help in _COUNTERS.items():
        yield Family(name, "counter", help, lambda name=name: found.get(name, ()))  # type: ignore[misc]
    for name, help in _GAUGES.items():
        yield Family(name, "gauge", help, lambda name=name: found.get(name, ()))  # type: ignore[misc]

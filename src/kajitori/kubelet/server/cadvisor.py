"""/metrics/cadvisor: the resource usage of containers, pods and the whole machine, with cAdvisor's names and labels.

Every series has `container`, `id`, `image`, `name`, `namespace` and `pod`; those that do not apply are empty. `id` is
the cgroup below the node's own, so that it reads as on a machine with one node.
"""

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.pods import BEST_EFFORT, BURSTABLE, GUARANTEED, containers_of
from kajitori.kit.exposition import Family, Labels, Sample, Timed
from kajitori.kubelet.cgroups.limits import class_cgroup, container_cpu_shares, pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles, Metric, network_metrics
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.machine import Machine
from kajitori.kubelet.runtime.cgroup_names import as_on_one_node, container_cgroup
from kajitori.kubelet.runtime.interface import ContainerRecord
from kajitori.kubelet.runtime.pause_image import sandbox_image

_GAUGES = {
    "file_descriptors": "Number of open file descriptors for the container.",
    "fs_inodes_free": "Number of available Inodes",
    "fs_inodes_total": "Number of Inodes",
    "fs_limit_bytes": "Number of bytes that can be consumed by the container on this filesystem.",
    "fs_usage_bytes": "Number of bytes that are consumed by the container on this filesystem.",
    "last_seen": "Last time a container was seen by the exporter",
    "memory_cache": "Number of bytes of page cache memory.",
    "memory_kernel_usage": "Size of kernel memory allocated in bytes.",
    "memory_mapped_file": "Size of memory mapped files in bytes.",
    "memory_max_usage_bytes": "Maximum memory usage recorded in bytes",
    "memory_rss": "Size of RSS in bytes.",
    "memory_swap": "Container swap usage in bytes.",
    "memory_total_active_file_bytes": "Current total active file in bytes.",
    "memory_total_inactive_file_bytes": "Current total inactive file in bytes.",
    "memory_usage_bytes": "Current memory usage in bytes, including all memory regardless of when it was accessed",
    "memory_working_set_bytes": "Current working set in bytes.",
    "processes": "Number of processes running inside the container.",
    "sockets": "Number of open sockets for the container.",
    "spec_cpu_period": "CPU period of the container.",
    "spec_cpu_quota": "CPU quota of the container.",
    "spec_cpu_shares": "CPU share of the container.",
    "spec_memory_limit_bytes": "Memory limit for the container.",
    "spec_memory_reservation_limit_bytes": "Memory reservation limit for the container.",
    "spec_memory_swap_limit_bytes": "Memory swap limit for the container.",
    "start_time_seconds": "Start time of the container since unix epoch in seconds.",
    "threads": "Number of threads running inside the container",
    "threads_max": "Maximum number of threads allowed inside the container, infinity if value is zero",
}
_COUNTERS = {
    "cpu_cfs_periods_total": "Number of elapsed enforcement period intervals.",
    "cpu_cfs_throttled_periods_total": "Number of throttled period intervals.",
    "cpu_cfs_throttled_seconds_total": "Total time duration the container has been throttled.",
    "cpu_system_seconds_total": "Cumulative system cpu time consumed in seconds.",
    "cpu_usage_seconds_total": "Cumulative cpu time consumed in seconds.",
    "cpu_user_seconds_total": "Cumulative user cpu time consumed in seconds.",
    "fs_reads_bytes_total": "Cumulative count of bytes read",
    "fs_reads_total": "Cumulative count of reads completed",
    "fs_writes_bytes_total": "Cumulative count of bytes written",
    "fs_writes_total": "Cumulative count of writes completed",
    "memory_failcnt": "Number of memory usage hits limits",
    "memory_failures_total": "Cumulative count of memory allocation failures.",
    "oom_events_total": "Count of out of memory events observed for the container",
}
_COUNTERS |= {
    f"network_{way}_{unit}_total": f"Cumulative count of {text} {verb}"
    for way, verb in (("receive", "received"), ("transmit", "transmitted"))
    for unit, text in (
        ("bytes", "bytes"),
        ("packets", "packets"),
        ("packets_dropped", "packets dropped while being"),
        ("errors", "errors while being"),
    )
}
_COUNTERS |= {
    f"pressure_{kind}_{how}_seconds_total": f"Total time that {who} tasks waited due to {kind} congestion."
    for kind in ("cpu", "memory", "io")
    for how, who in (("waiting", "some"), ("stalled", "all"))
}


@dataclass(frozen=True, slots=True)
class Runs:
    """The running parts of a pod."""

    pod: Object
    sandbox_id: str
    started_s: float
    containers: tuple[ContainerRecord, ...]
    disk_bytes: dict[str, int]
    """Bytes that containers have written to their own layers, by container id."""


def cadvisor_families(
    config: KubeletConfig, machine: Machine, pods: Iterable[Runs], now_s: float, booted_s: float
) -> list[Family]:
    """Reads some ten files for each cgroup, so do not call it in the event loop."""
    files, found = CgroupFiles(config.cgroup_root), defaultdict[str, list[Sample]](list)

    def add(labels: Labels, metrics: Iterable[Metric], started_s: float) -> None:
        known = list(metrics)
        if not known:
            return
        known += [("last_seen", {}, int(now_s)), ("start_time_seconds", {}, started_s)]
        for name, own, value in known:
            found[name].append(({**labels, **own}, Timed(value, now_s)))

    root = config.cgroup if config.reports_own_usage else "/"
    add(_labels("/"), [*files.metrics(root), *_disk(config.root_dir), *network_metrics(os.getpid())], booted_s)
    for quality in (GUARANTEED, BURSTABLE, BEST_EFFORT):
        group = class_cgroup(config.cgroup, quality)
        add(_labels(as_on_one_node(config.cgroup, group)), files.metrics(group), booted_s)
    for runs in pods:
        cgroup = pod_cgroup(config.cgroup, runs.pod)
        place = as_on_one_node(config.cgroup, cgroup)
        add(_labels(place, runs.pod), files.metrics(cgroup), runs.started_s)
        box = _labels(container_cgroup(place, runs.sandbox_id), runs.pod, name=runs.sandbox_id, image=sandbox_image())
        inside = files.processes(container_cgroup(cgroup, runs.sandbox_id))
        network = network_metrics(inside[0]) if inside else ()
        add(box, [*files.metrics(container_cgroup(cgroup, runs.sandbox_id)), *network], runs.started_s)
        for record in runs.containers:
            labels = _labels(container_cgroup(place, record.id), runs.pod, record.name, record.id, record.image)
            layer: Metric = ("fs_usage_bytes", {"device": ""}, runs.disk_bytes.get(record.id, 0))
            add(
                labels,
                [*_with_shares(files.metrics(container_cgroup(cgroup, record.id)), runs.pod, record.name), layer],
                record.started_s,
            )
    return [*_families(found), *_machine(machine, config)]


def _with_shares(metrics: Iterable[Metric], pod: Object, name: str) -> Iterator[Metric]:
    """A container's weight in cgroup v2 does not tell its shares, because runc 1.3.2 has changed the conversion."""
    container = next((each for each in containers_of(pod["spec"]) if each["name"] == name), {})
    for metric, labels, value in metrics:
        yield metric, labels, container_cpu_shares(pod, container) if metric == "spec_cpu_shares" else value


def _labels(cgroup: str, pod: Object | None = None, container: str = "", name: str = "", image: str = "") -> Labels:
    return {
        "container": container,
        "id": cgroup,
        "image": image,
        "name": name,
        "namespace": namespace_of(pod) if pod else "",
        "pod": name_of(pod) if pod else "",
    }


def _families(found: dict[str, list[Sample]]) -> Iterator[Family]:
    for name, samples in sorted(found.items()):
        counter = _COUNTERS.get(name)
        yield Family(
            f"container_{name}",
            "counter" if counter else "gauge",
            counter or _GAUGES[name],
            lambda samples=samples: samples,  # type: ignore[misc]
        )


def _disk(directory: Path) -> Iterator[Metric]:
    disk, device = os.statvfs(directory), {"device": _device_of(directory)}
    yield "fs_limit_bytes", device, disk.f_blocks * disk.f_frsize
    yield "fs_usage_bytes", device, (disk.f_blocks - disk.f_bfree) * disk.f_frsize
    yield "fs_inodes_total", device, disk.f_files
    yield "fs_inodes_free", device, disk.f_ffree


def _device_of(directory: Path) -> str:
    number = directory.stat().st_dev
    link = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    return f"/dev/{link.resolve().name}" if link.exists() else "rootfs"


def _machine(machine: Machine, config: KubeletConfig) -> Iterator[Family]:
    own = {
        "boot_id": machine.boot_id,
        "machine_id": machine.machine_id,
        "system_uuid": machine.system_uuid,
    }
    version = {
        "cadvisorRevision": "",
        "cadvisorVersion": config.version,
        "dockerVersion": "",
        "kernelVersion": machine.kernel,
        "osVersion": machine.os_image,
    }
    metrics: tuple[tuple[str, str, Labels, float], ...] = (
        ("cadvisor_version_info", "Always 1; the labels contain version information.", version, 1),
        ("container_scrape_error", "1 if there was an error while getting container metrics, 0 otherwise", {}, 0),
        ("machine_cpu_cores", "Number of logical CPU cores.", own, machine.cpus),
        ("machine_memory_bytes", "Amount of memory installed on the machine.", own, machine.memory_bytes),
        ("machine_swap_bytes", "Amount of swap memory available on the machine.", own, machine.swap_bytes),
    )
    for name, help, labels, value in metrics:
        yield Family(name, "gauge", help, lambda labels=labels, value=value: [(labels, value)])  # type: ignore[misc]

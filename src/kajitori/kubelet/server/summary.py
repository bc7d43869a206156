"""/stats/summary: the resource usage of the node and its pods, for metrics adapters and capacity tools."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.times import timestamp
from kajitori.kubelet.cgroups.usage import Metric, Stalls, Swap
from kajitori.kubelet.runtime.interface import ContainerUsage
from kajitori.kubelet.server.stats import CgroupUsage, CpuRate, CpuRates, NodeUsage, PodContainers

_IN_MEMORY = "Memory"


@dataclass(frozen=True, slots=True)
class OtherStats:
    """Metrics besides processors and memory, by the uids of pods, and "" for the node."""

    network: Mapping[str, Iterable[Metric]] = field(default_factory=dict)
    volumes: Mapping[str, list[Object]] = field(default_factory=dict)
    logs: Mapping[str, Mapping[str, tuple[int, int]]] = field(default_factory=dict)
    """Bytes and inodes of the logs, by the name of the container."""
    stalls: Mapping[str, Stalls] = field(default_factory=dict)
    swap: Mapping[str, Swap] = field(default_factory=dict)
    """Includes containers, by their ids."""
    disk: Object = field(default_factory=dict)
    """The file system of pods and logs."""
    image_disk: Object = field(default_factory=dict)


def summary(
    node_name: str,
    node: NodeUsage,
    pods: Iterable[PodContainers],
    usage: Iterable[ContainerUsage],
    rates: CpuRates,
    around: OtherStats | None = None,
    all_pods: CgroupUsage | None = None,
) -> Object:
    """`all_pods` is the usage of the cgroup that contains them."""
    around = around or OtherStats()
    by_id = {entry.container_id: entry for entry in usage if entry.timestamp_s}
    now = timestamp(node.timestamp_s)
    shown: Object = {
        "nodeName": node_name,
        "startTime": timestamp(node.boot_s),
        "cpu": _cpu(now, rates.rate("node", node.timestamp_s, node.cpu_total_ns), node.cpu_total_ns),
        "memory": {
            "time": now,
            "availableBytes": node.memory_available_bytes,
            "usageBytes": node.memory_working_set_bytes,
            "workingSetBytes": node.memory_working_set_bytes,
            "rssBytes": node.memory_rss_bytes,
            "pageFaults": node.page_faults,
            "majorPageFaults": node.major_page_faults,
        },
        "fs": around.disk
        or {
            "time": now,
            "availableBytes": node.disk_free_bytes,
            "capacityBytes": node.disk_total_bytes,
            "usedBytes": node.disk_total_bytes - node.disk_free_bytes,
        },
        "rlimit": {"time": now, "maxpid": node.processes_max, "curproc": node.processes},
    }
    if network := _network(around.network.get("", ()), now):
        shown["network"] = network
    _add_waits(shown, around, "", now)
    if around.image_disk:
        shown["runtime"] = {"imageFs": around.image_disk, "containerFs": around.image_disk}
    found = [_pod(entry, by_id, rates, around) for entry in pods]
    if all_pods:
        together = _cpu_and_memory(all_pods, rates.rate("pods", all_pods.timestamp_s, all_pods.cpu_total_ns))
        shown["systemContainers"] = [{"name": "pods", "startTime": shown["startTime"], **together}]
    rates.keep({"node", "pods", *by_id, *(pod["podRef"]["uid"] for pod in found)})
    return {"node": shown, "pods": found}


def _add_waits(shown: Object, around: OtherStats, key: str, now: str) -> None:
    """Add swap, and how long tasks waited. `shown` must have its processors and memory already."""
    if swap := around.swap.get(key):
        shown["swap"] = {"time": now, "swapUsageBytes": swap.used_bytes}
        if swap.limit_bytes is not None:
            shown["swap"]["swapAvailableBytes"] = max(swap.limit_bytes - swap.used_bytes, 0)
    for kind, stalls in around.stalls.get(key, {}).items():
        shown.setdefault(kind, {"time": now})["psi"] = stalls


def _network(metrics: Iterable[Metric], now: str) -> Object | None:
    """The interfaces with their traffic; the first one also stands for the whole."""
    interfaces: dict[str, Object] = {}
    for name, labels, value in metrics:
        _, way, unit, *_ = name.split("_")
        if unit in ("bytes", "errors"):
            entry = interfaces.setdefault(labels["interface"], {"name": labels["interface"]})
            entry[("rx" if way == "receive" else "tx") + unit.capitalize()] = value
    if not interfaces:
        return None
    listed = list(interfaces.values())
    return {"time": now, **listed[0], "interfaces": listed}


def _pod(entry: PodContainers, usage: Mapping[str, ContainerUsage], rates: CpuRates, around: OtherStats) -> Object:
    pod, uid = entry.pod, uid_of(entry.pod)
    logs = around.logs.get(uid) or {}
    containers = [
        _container(name, started_s, usage[container_id], rates, logs.get(name), around)
        for container_id, (name, started_s) in entry.containers.items()
        if container_id in usage
    ]
    total: Object = {
        "podRef": {"name": name_of(pod), "namespace": namespace_of(pod), "uid": uid},
        "startTime": timestamp(entry.started_s),
        "containers": containers,
    }
    if whole := entry.usage(usage):
        now = timestamp(whole.timestamp_s)
        total |= _cpu_and_memory(whole, rates.rate(uid, whole.timestamp_s, whole.cpu_total_ns, entry.started_s))
        _add_waits(total, around, uid, now)
        if around.disk:
            total["ephemeral-storage"] = _ephemeral(pod, containers, around, now)
        if network := _network(around.network.get(uid, ()), now):
            total["network"] = network
    if volumes := around.volumes.get(uid):
        total["volume"] = volumes
    return total


def _cpu(now: str, rate: CpuRate, total_ns: int) -> Object:
    """`windowSeconds` is not in upstream's summary. The resource metrics API reads it."""
    return {
        "time": now,
        "usageNanoCores": rate.nanocores,
        "usageCoreNanoSeconds": total_ns,
        "windowSeconds": round(rate.window_s, 3),
    }


def _cpu_and_memory(usage: CgroupUsage, rate: CpuRate) -> Object:
    now, memory = timestamp(usage.timestamp_s), usage.memory
    available = {"availableBytes": max(memory.limit_bytes - memory.working_set_bytes, 0)} if memory.limit_bytes else {}
    return {
        "cpu": _cpu(now, rate, usage.cpu_total_ns),
        "memory": {
            "time": now,
            **available,
            "usageBytes": memory.usage_bytes,
            "workingSetBytes": memory.working_set_bytes,
            "rssBytes": memory.rss_bytes,
            "pageFaults": memory.page_faults,
            "majorPageFaults": memory.major_page_faults,
        },
    }


def _ephemeral(pod: Object, containers: list[Object], around: OtherStats, now: str) -> Object:
    """The usage of writable layers, logs, and the emptyDirs that lie on disk."""
    local = {
        volume["name"]
        for volume in pod["spec"].get("volumes") or ()
        if "emptyDir" in volume and (volume["emptyDir"] or {}).get("medium") != _IN_MEMORY
    }
    parts = [part for container in containers for part in (container["rootfs"], container.get("logs") or {})]
    parts += [volume for volume in around.volumes.get(uid_of(pod)) or () if volume["name"] in local]
    used = {key: sum(part.get(key, 0) for part in parts) for key in ("usedBytes", "inodesUsed")}
    return {**around.disk, "time": now, **used}


def _container(
    name: str,
    started_s: float,
    usage: ContainerUsage,
    rates: CpuRates,
    log: tuple[int, int] | None,
    around: OtherStats,
) -> Object:
    now, disk = timestamp(usage.timestamp_s), around.disk
    rate = rates.rate(usage.container_id, usage.timestamp_s, usage.cpu_total_ns, started_s)
    shown: Object = {
        "name": name,
        "startTime": timestamp(started_s),
        "cpu": _cpu(now, rate, usage.cpu_total_ns),
        "memory": {
            "time": now,
            "usageBytes": usage.memory_usage_bytes,
            "workingSetBytes": usage.memory_working_set_bytes,
            "rssBytes": usage.memory_rss_bytes,
            "pageFaults": usage.memory_page_faults,
            "majorPageFaults": usage.memory_major_page_faults,
        },
        "rootfs": {**disk, "time": now, "usedBytes": usage.disk_used_bytes, "inodesUsed": usage.disk_inodes_used},
    }
    _add_waits(shown, around, usage.container_id, now)
    if log is not None:
        shown["logs"] = {**disk, "time": now, "usedBytes": log[0], "inodesUsed": log[1]}
    return shown

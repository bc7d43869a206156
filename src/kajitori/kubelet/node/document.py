"""The Node as the agent writes it: labels, capacity, addresses, conditions."""

from collections.abc import Mapping, Sequence

from kajitori.api.meta import Object, set_condition, status_of
from kajitori.api.objects.csi import MANAGED_ANNOTATION
from kajitori.api.objects.node_fit import declared_features
from kajitori.api.times import micro_timestamp, timestamp
from kajitori.api.validation.resources import is_extended
from kajitori.api.values.quantity import compare, from_value, milli, sub, value
from kajitori.api.well_known import LABEL_ARCH, LABEL_BETA_ARCH, LABEL_BETA_OS, LABEL_HOSTNAME, LABEL_OS
from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kubelet.cgroups.limits import HUGE_PAGES, huge_page_resource
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.eviction import Pressure
from kajitori.kubelet.node.machine import Machine
from kajitori.kubelet.runtime.interface import HandlerFeatures, ImageRecord, RuntimeHealth, RuntimeVersion
from kajitori.upstream.features import enabled, is_at_least

EVICTION_MARKS = {"memory.available": "100Mi"}
_EVICTED_FOR = {"memory.available": "memory", "nodefs.available": "ephemeral-storage"}
IMAGES_MAX = 50
LEASE_NAMESPACE = "kube-node-lease"

_QUIET = {
    "MemoryPressure": ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    "DiskPressure": ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    "PIDPressure": ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
}
_PRESSED = {
    "MemoryPressure": ("KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
    "DiskPressure": ("KubeletHasDiskPressure", "kubelet has disk pressure"),
    "PIDPressure": ("KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
}


def capacity(machine: Machine, config: KubeletConfig) -> dict[str, str]:
    pods = min(config.max_pods, config.pods_per_core * machine.cpus or config.max_pods)
    disk = from_value(machine.disk_bytes, "decimal") if is_at_least(37) else f"{machine.disk_bytes // 1024}Ki"
    found = {
        "cpu": str(machine.cpus),
        "memory": f"{machine.memory_bytes // 1024}Ki",
        "ephemeral-storage": disk,
        "pods": str(pods),
        **{huge_page_resource(size): from_value(total, "binary") for size, total in machine.huge_pages.items()},
    }
    return found | config.capacity_overrides


def allocatable(machine: Machine, config: KubeletConfig) -> dict[str, str]:
    """The resources that pods are offered: the capacity without the reserved part, and without the eviction
    thresholds."""
    offered = _unreserved(capacity(machine, config), config)
    marks = EVICTION_MARKS if config.eviction_hard is None else config.eviction_hard
    for signal, name in _EVICTED_FOR.items():
        if mark := marks.get(signal):
            offered[name] = _less(offered[name], _mark(mark, capacity(machine, config)[name]))
    for name, amount in offered.items():
        if name.startswith(HUGE_PAGES):
            offered["memory"] = _less(offered["memory"], amount)
    return offered


def pods_limits(machine: Machine, config: KubeletConfig) -> dict[str, int]:
    """The limits for all pods together, in the form that `class_resources` needs."""
    whole = capacity(machine, config) | {"pid": str(machine.pids_max)}
    kept = _unreserved(whole, config) if config.limits_all_pods else whole
    pages = {name: value(amount) for name, amount in kept.items() if name.startswith(HUGE_PAGES)}
    return {"cpu": milli(kept["cpu"]), "memory": value(kept["memory"]), "pids": value(kept["pid"]), **pages}


def _unreserved(amounts: Mapping[str, str], config: KubeletConfig) -> dict[str, str]:
    found = dict(amounts)
    for reserved in (config.system_reserved, config.kube_reserved):
        found |= {name: _less(found[name], amount) for name, amount in reserved.items() if name in found}
    if config.reserved_cpus:
        found["cpu"] = _less(amounts["cpu"], str(len(config.reserved_cpus)))
    return found


def _less(quantity: str, by: str) -> str:
    return "0" if compare(quantity, by) < 0 else sub(quantity, by)


def _mark(mark: str, whole: str) -> str:
    """An eviction threshold as a quantity; it may be given as a percentage of the whole."""
    return str(int(value(whole) * float(mark[:-1]) / 100)) if mark.endswith("%") else mark


def node_labels(machine: Machine, config: KubeletConfig) -> dict[str, str]:
    labels = {
        LABEL_HOSTNAME: config.node_name,
        LABEL_OS: "linux",
        LABEL_ARCH: machine.architecture,
        LABEL_BETA_OS: "linux",
        LABEL_BETA_ARCH: machine.architecture,
    }
    return labels | config.labels


def conditions(
    health: RuntimeHealth | None, pressure: Pressure, old: Sequence[Object], now_s: float, problem: str = ""
) -> list[Object]:
    """`health` is None when the runtime does not respond."""
    found = [dict(condition) for condition in old]
    now = timestamp(now_s)
    pressed = {"MemoryPressure": pressure.memory, "DiskPressure": pressure.disk, "PIDPressure": pressure.processes}
    for kind in _QUIET:
        is_pressed = pressed.get(kind, False)
        reason, message = (_PRESSED if is_pressed else _QUIET)[kind]
        fresh = {"type": kind, "status": str(is_pressed), "reason": reason, "message": message}
        set_condition(found, fresh | {"lastHeartbeatTime": now}, now)
    set_condition(found, _ready(health, problem) | {"lastHeartbeatTime": now}, now)
    return found


def _ready(health: RuntimeHealth | None, problem: str = "") -> Object:
    problems = [problem] if problem else []
    if health is None:
        problems.append("container runtime is down")
    else:
        if health.runtime_problem:
            problems.append(
                "container runtime not ready: RuntimeReady=false reason:RuntimeNotReady "
                f"message:{health.runtime_problem}"
            )
        if health.network_problem:
            problems.append(
                "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady "
                f"message:{health.network_problem}"
            )
    if problems:
        message = f"[{', '.join(problems)}]" if len(problems) > 1 else problems[0]
        return {"type": "Ready", "status": "False", "reason": "KubeletNotReady", "message": message}
    message = "kubelet is posting ready status"
    return {"type": "Ready", "status": "True", "reason": "KubeletReady", "message": message}


def node_status(
    machine: Machine,
    config: KubeletConfig,
    version: RuntimeVersion,
    images: Sequence[ImageRecord],
    health: RuntimeHealth | None,
    pressure: Pressure,
    old: Object,
    now_s: float,
    problem: str = "",
) -> Object:
    """`problem` is the reason why the node is not ready although its runtime is."""
    reported: Object = {}
    if health is not None and health.handlers:
        # The runtime's order varies, and each change would be a write to the Node.
        reported["runtimeHandlers"] = [_handler(name, health.handlers[name]) for name in sorted(health.handlers)]
    if health is not None and health.strict_groups is not None:
        reported["features"] = {"supplementalGroupsPolicy": health.strict_groups}
    # The order of images varies too, so their IDs break ties.
    largest = sorted(images, key=lambda image: (image.size_bytes, image.id), reverse=True)[:IMAGES_MAX]
    return {
        "capacity": capacity(machine, config),
        "allocatable": allocatable(machine, config),
        "conditions": conditions(health, pressure, old.get("conditions") or (), now_s, problem),
        "addresses": [
            *({"type": "InternalIP", "address": address} for address in config.node_ips),
            {"type": "Hostname", "address": config.node_name},
        ],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": config.port}},
        "nodeInfo": {
            "machineID": machine.machine_id,
            "systemUUID": machine.system_uuid,
            "bootID": machine.boot_id,
            "kernelVersion": machine.kernel,
            "osImage": machine.os_image,
            "containerRuntimeVersion": f"{version.name}://{version.version}",
            "kubeletVersion": config.version,
            "kubeProxyVersion": "",
            "operatingSystem": "linux",
            "architecture": machine.architecture,
            **({"swap": {"capacity": machine.swap_bytes}} if machine.swap_bytes else {}),
            **({"runningInUserNamespace": in_user_namespace()} if enabled("KubeletInUserNamespace") else {}),
        },
        **declared_features(),
        "images": [
            {"names": [*sorted(image.digests), *sorted(image.tags)], "sizeBytes": image.size_bytes}
            for image in largest
            if image.tags or image.digests
        ],
        **reported,
    }


def extended_resources(node: Object) -> dict[str, str]:
    """Resources that others have added to the Node's capacity: a device plugin's successor, or an administrator by
    hand."""
    whole = status_of(node).get("capacity") or {}
    return {name: amount for name, amount in whole.items() if is_extended(name)}


def offer_extended(status: Object, node: Object) -> None:
    """Offer pods everything that others have added to the capacity, and nothing that they have removed again."""
    added = extended_resources(node)
    gone = [name for name in status_of(node).get("allocatable") or () if is_extended(name)]
    status["allocatable"] = status["allocatable"] | dict.fromkeys(gone) | added


def _handler(name: str, features: HandlerFeatures) -> Object:
    known = {
        "recursiveReadOnlyMounts": features.recursive_read_only,
        "userNamespaces": features.user_namespaces,
    }
    return ({"name": name} if name else {}) | {"features": known}


def new_node(machine: Machine, config: KubeletConfig, status: Object) -> Object:
    metadata: Object = {
        "name": config.node_name,
        "labels": node_labels(machine, config),
        "annotations": {MANAGED_ANNOTATION: "true", **config.annotations},
    }
    spec: Object = {"taints": [dict(taint) for taint in config.taints]} if config.taints else {}
    if config.provider_id:
        spec["providerID"] = config.provider_id
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec, "status": status}


def lease(node: Object, now_s: float, duration_s: int) -> Object:
    name, uid = node["metadata"]["name"], node["metadata"]["uid"]
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            "name": name,
            "namespace": LEASE_NAMESPACE,
            "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": name, "uid": uid}],
        },
        "spec": {
            "holderIdentity": name,
            "leaseDurationSeconds": duration_s,
            "renewTime": micro_timestamp(now_s),
        },
    }

"""Turns resource requests and limits into cgroup settings, by upstream's formulas."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.api.objects.pods import (
    BEST_EFFORT,
    BURSTABLE,
    GUARANTEED,
    amount,
    amounts,
    is_critical,
    is_sidecar,
    needed_together,
    pod_limits,
    pod_requests,
    qos_class,
)
from kajitori.api.values.quantity import milli, value
from kajitori.kubelet.runtime.cgroup_names import child
from kajitori.kubelet.runtime.interface import Resources

SHARES_PER_CPU = 1024
SHARES_MIN, SHARES_MAX = 2, 262144
PERIOD_US = 100_000
QUOTA_MIN_US = 1000
OOM_GUARANTEED, OOM_BEST_EFFORT = -997, 1000
HUGE_PAGES = "hugepages-"


@dataclass(frozen=True, slots=True)
class CgroupTraits:
    """Properties of the machine that the settings of containers depend on."""

    memory_bytes: int
    """The memory of the whole machine."""
    is_unified: bool = False
    """Whether the machine uses cgroup v2."""
    page_sizes: tuple[int, ...] = ()
    """Sizes of huge pages, in bytes, that cgroups can limit here."""
    limits_cpu: bool = True
    swap_bytes: int | None = None
    """The part of the machine's swap that pods share; None where groups cannot limit it."""


def cpu_shares(millicores: int) -> int:
    return min(max(millicores * SHARES_PER_CPU // 1000, SHARES_MIN), SHARES_MAX)


def cpu_quota_us(millicores: int) -> int:
    return max(millicores * PERIOD_US // 1000, QUOTA_MIN_US) if millicores else 0


def container_limits(pod: Object, container: Object) -> dict[str, str]:
    """The container's own limits; where it has none, those of the whole pod hold for each container (KEP-2837)."""
    of_pod = (pod["spec"].get("resources") or {}).get("limits") or {}
    own = (container.get("resources") or {}).get("limits") or {}
    return {**of_pod, **{name: text for name, text in own.items() if amount(name, text)}}


def container_cpu_shares(pod: Object, container: Object) -> int:
    requests = (container.get("resources") or {}).get("requests") or {}
    return cpu_shares(milli(requests.get("cpu", container_limits(pod, container).get("cpu", "0"))))


def container_resources(pod: Object, container: Object, traits: CgroupTraits) -> Resources:
    limits = container_limits(pod, container)
    quota = cpu_quota_us(milli(limits.get("cpu", "0"))) if traits.limits_cpu else 0
    unified = {}
    if traits.is_unified:
        # When memory runs out, all processes of a container are killed together.
        unified = {"memory.oom.group": "1"}
    if traits.swap_bytes is not None:
        unified["memory.swap.max"] = str(_swap_share(pod, container, traits))
    return Resources(
        cpu_shares=container_cpu_shares(pod, container),
        cpu_quota=quota,
        cpu_period=PERIOD_US if quota else 0,
        memory_limit_bytes=value(limits.get("memory", "0")),
        oom_score_adj=oom_score_adj(pod, container, traits.memory_bytes),
        huge_pages={size: value(limits.get(huge_page_resource(size), "0")) for size in traits.page_sizes},
        unified=unified,
    )


def _swap_share(pod: Object, container: Object, traits: CgroupTraits) -> int:
    """The container gets the same share of the swap as it requests of the memory (KEP-2400, LimitedSwap)."""
    sides = container.get("resources") or {}
    request, limit = (value((sides.get(side) or {}).get("memory", "0")) for side in ("requests", "limits"))
    if is_critical(pod) or qos_class(pod) != BURSTABLE or request == limit or request > traits.memory_bytes:
        return 0
    return request * (traits.swap_bytes or 0) // traits.memory_bytes


def sandbox_resources(pod: Object) -> tuple[Resources, Resources]:
    """The resources of a pod's containers together, and those of its runtime beside them (`overhead`). A runtime that
    gives each pod a machine of its own makes it that large."""
    bare = {"spec": {key: value for key, value in pod["spec"].items() if key != "overhead"}}
    extra = amounts(pod["spec"].get("overhead"))
    return _sized(pod_requests(bare), pod_limits(bare)), _sized(extra, extra)


def _sized(requests: Mapping[str, int], limits: Mapping[str, int]) -> Resources:
    quota = cpu_quota_us(limits.get("cpu", 0))
    return Resources(
        cpu_shares=cpu_shares(requests.get("cpu", limits.get("cpu", 0))),
        cpu_quota=quota,
        cpu_period=PERIOD_US if quota else 0,
        memory_limit_bytes=limits.get("memory", 0),
    )


def huge_page_resource(size_bytes: int) -> str:
    for shift, unit in ((30, "Gi"), (20, "Mi"), (10, "Ki")):
        if size_bytes >> shift and not size_bytes % (1 << shift):
            return f"{HUGE_PAGES}{size_bytes >> shift}{unit}"
    return f"{HUGE_PAGES}{size_bytes}"


def huge_pages(pod: Object) -> dict[int, int]:
    """Requested bytes, which are also the limit, by the size of a page in bytes."""
    return _by_page_size(pod_requests(pod))


def _by_page_size(resources: Mapping[str, int]) -> dict[int, int]:
    return {value(name.removeprefix(HUGE_PAGES)): n for name, n in resources.items() if name.startswith(HUGE_PAGES)}


def oom_score_adj(pod: Object, container: Object, memory_capacity_bytes: int) -> int:
    """The OOM score of a container: the higher it is, the sooner the kernel kills its processes when memory runs
    out."""
    quality = qos_class(pod)
    if pod["spec"].get("priorityClassName") == "system-node-critical" or quality == GUARANTEED:
        return OOM_GUARANTEED
    if quality == BEST_EFFORT:
        return OOM_BEST_EFFORT
    request = _memory_request(container)
    if is_sidecar(container):
        # A sidecar outlives the main containers that need it.
        request = max(request, min(_memory_request(main) for main in pod["spec"]["containers"]))
    request += _unassigned_memory(pod)
    adjust = 1000 - 1000 * request // max(memory_capacity_bytes, 1)
    return min(max(adjust, 1000 + OOM_GUARANTEED), OOM_BEST_EFFORT - 1)


def _memory_request(container: Object) -> int:
    return value(((container.get("resources") or {}).get("requests") or {}).get("memory", "0"))


def _unassigned_memory(pod: Object) -> int:
    """Each container's part of the memory that the pod requests beyond its containers."""
    whole = value(((pod["spec"].get("resources") or {}).get("requests") or {}).get("memory", "0"))
    if not whole:
        return 0
    containers = [*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())]
    return (whole - value(needed_together(pod["spec"], "requests").get("memory", "0"))) // len(containers)


def pod_cgroup(node_cgroup: str, pod: Object) -> str:
    """`<node>/kubepods/<class>/pod<uid>`; guaranteed pods are directly below kubepods, as upstream has it."""
    return child(class_cgroup(node_cgroup, qos_class(pod)), f"pod{pod['metadata']['uid']}")


def class_cgroup(node_cgroup: str, quality: str) -> str:
    pods = child(node_cgroup, "kubepods")
    return pods if quality == GUARANTEED else child(pods, quality.lower())


def class_resources(pods: Iterable[Object], allocatable: Mapping[str, int]) -> dict[str, Resources]:
    """The settings of the cgroups for all pods, by quality of service.

    Burstable pods together get a weight by their requests, best-effort pods almost none, and all pods together are
    limited to `allocatable` (thousandths of a core, bytes, processes).
    """
    burstable = sum(pod_requests(pod).get("cpu", 0) for pod in pods if qos_class(pod) == BURSTABLE)
    return {
        GUARANTEED: Resources(
            cpu_shares=cpu_shares(allocatable["cpu"]),
            memory_limit_bytes=allocatable["memory"],
            pids_limit=allocatable.get("pids", 0),
            huge_pages=_by_page_size(allocatable),
        ),
        BURSTABLE: Resources(cpu_shares=cpu_shares(burstable)),
        BEST_EFFORT: Resources(cpu_shares=SHARES_MIN),
    }


def pod_level_resources(pod: Object, pids_limit: int = 0, page_sizes: Iterable[int] = ()) -> Resources:
    """The settings of the pod's own cgroup: the sum over its containers, with a limit only if every container has
    one. Of each of the `page_sizes`, the pod gets only the huge pages that it requests."""
    pages = {size: huge_pages(pod).get(size, 0) for size in page_sizes}
    if qos_class(pod) == BEST_EFFORT:
        return Resources(cpu_shares=SHARES_MIN, pids_limit=pids_limit, huge_pages=pages)
    requests, limits = pod_requests(pod), pod_limits(pod)
    containers = [*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())]

    def limited(name: str) -> bool:
        return all(amount(name, container_limits(pod, container).get(name, "0")) for container in containers)

    quota = cpu_quota_us(limits.get("cpu", 0)) if limited("cpu") else 0
    return Resources(
        cpu_shares=cpu_shares(requests.get("cpu", 0)),
        cpu_quota=quota,
        cpu_period=PERIOD_US if quota else 0,
        memory_limit_bytes=limits.get("memory", 0) if limited("memory") else 0,
        pids_limit=pids_limit,
        huge_pages=pages,
    )

"""The limits of a pod, and the capacity of a node. CPU is in thousandths of a core, and memory in bytes."""

from collections import Counter

from kajitori.api.errors import Forbidden
from kajitori.api.meta import Object
from kajitori.api.objects.pods import pod_limits, pod_requests
from kajitori.api.values import quantity
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target


def limits_of(obj: Object) -> dict[str, int]:
    """The most that a pod or node can use. A pod is limited only if all its containers are."""
    if (obj["apiVersion"], obj["kind"]) == ("v1", "Node"):
        return _amounts(obj.get("status", {}).get("capacity") or {})
    if (obj["apiVersion"], obj["kind"]) != ("v1", "Pod"):
        return {}
    spec = obj["spec"]
    sidecars = [each for each in spec.get("initContainers") or () if each.get("restartPolicy") == "Always"]

    def is_limited(bearer: Object, name: str) -> bool:
        return name in ((bearer.get("resources") or {}).get("limits") or {})

    return {
        name: amount
        for name, amount in pod_limits(obj).items()
        if is_limited(spec, name) or all(is_limited(each, name) for each in (*spec["containers"], *sidecars))
    }


async def node_resources(cluster: Cluster, params: Params) -> list[Object]:
    """`requested` is null for a user who may not list the pods of all namespaces."""
    name = params.segment("name", required=True)
    status = (await cluster.json(Target("v1", "nodes", name=name).path())).get("status", {})
    capacity, allocatable = (_amounts(status.get(field) or {}) for field in ("capacity", "allocatable"))
    requested = await _requested(cluster, name)
    return [
        {
            "name": resource,
            "capacity": amount,
            "allocatable": allocatable.get(resource, amount),
            "requested": None if requested is None else requested[resource],
        }
        for resource, amount in capacity.items()
        if amount
    ]


async def _requested(cluster: Cluster, node: str) -> Counter[str] | None:
    selector = f"spec.nodeName={node},status.phase!=Succeeded,status.phase!=Failed"
    try:
        pods = (await cluster.json(Target("v1", "pods").path(fieldSelector=selector)))["items"] or ()
    except Forbidden:
        return None
    total = Counter(pods=len(pods))
    for pod in pods:
        total.update(pod_requests(pod))
    return total


def _amounts(quantities: Object) -> dict[str, int]:
    return {name: quantity.milli(text) if name == "cpu" else quantity.value(text) for name, text in quantities.items()}

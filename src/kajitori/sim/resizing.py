"""Whether a simulated node has capacity for a pod's resize. Pure."""

from collections.abc import Iterable

from kajitori.api.meta import Object, status_of, uid_of
from kajitori.api.objects.pods import amounts, is_terminal, pod_requests


def allocated(pod: Object) -> Object:
    """The pod with the requests that its node has granted, instead of those that it asks for."""
    spec, status = dict(pod["spec"]), status_of(pod)
    for field, reported in (("containers", "containerStatuses"), ("initContainers", "initContainerStatuses")):
        granted = {each["name"]: each["resources"] for each in status.get(reported) or () if "resources" in each}
        spec[field] = [
            each | {"resources": granted.get(each["name"], each.get("resources"))} for each in spec.get(field) or ()
        ]
    if spec.get("resources") and status.get("resources"):
        spec["resources"] = status["resources"]
    return pod | {"spec": spec}


def rejection(pod: Object, node: Object, neighbours: Iterable[Object]) -> tuple[str, str] | None:
    """The reason and message of the condition PodResizePending; None if the pod asks for no more than it can get."""
    wanted, have = pod_requests(pod), pod_requests(allocated(pod))
    grown = [name for name in ("cpu", "memory") if wanted.get(name, 0) > have.get(name, 0)]
    if not grown:
        return None
    capacity = amounts(node["status"].get("allocatable"))
    others = [
        pod_requests(allocated(each)) for each in neighbours if uid_of(each) != uid_of(pod) and not is_terminal(each)
    ]
    for name in grown:
        if wanted[name] > capacity.get(name, 0):
            metrics = f"requested: {wanted[name]}, capacity: {capacity.get(name, 0)}"
            return "Infeasible", f"Node didn't have enough capacity: {name}, {metrics}"
    for name in grown:
        if wanted[name] + (used := sum(each.get(name, 0) for each in others)) > capacity[name]:
            metrics = f"requested: {wanted[name]}, used: {used}, capacity: {capacity[name]}"
            return "Deferred", f"Node didn't have enough resource: {name}, {metrics}"
    return None

"""The resources of a pod as a whole, for its status: those that the node has set aside, and those in force
(KEP-5419)."""

from kajitori.api.meta import Object
from kajitori.api.objects.pods import needed_together
from kajitori.api.values.quantity import add, from_value
from kajitori.kubelet.cgroups.limits import container_limits
from kajitori.kubelet.pods.resizing import RESIZABLE, spec_in_force
from kajitori.kubelet.pods.state import PodState


def pod_resources(state: PodState) -> Object:
    """Return the pod-level `allocatedResources` and `resources` fields of the pod's status."""
    allocated = _of_pod(state.spec, "requests")
    # During a resize, `resources` shows what the containers have now, and not yet what was allocated.
    spec = spec_in_force(state)
    requests, limits = _of_pod(spec, "requests"), _of_pod(spec, "limits")
    containers = [*spec["containers"], *(spec.get("initContainers") or ())]
    for name in RESIZABLE:
        # The pod has a limit for a resource only if every container is limited.
        if not all(name in container_limits({"spec": spec}, container) for container in containers):
            limits.pop(name, None)
    if held_bytes := state.held_memory_limit_bytes:
        limits["memory"] = from_value(held_bytes, "binary")
    elif held_bytes == 0:
        limits.pop("memory", None)
    shown = {"requests": {name: requests[name] for name in RESIZABLE if name in requests}, "limits": limits}
    fields: Object = {"resources": {side: amounts for side, amounts in shown.items() if amounts}}
    if allocated:
        fields["allocatedResources"] = allocated
    return fields


def _of_pod(spec: Object, side: str) -> dict[str, str]:
    """Return the pod's total "requests" or "limits" (`side`), including its overhead.

    A pod-level value takes precedence over the total of the containers.
    """
    totals = needed_together(spec, side) | ((spec.get("resources") or {}).get(side) or {})
    for name, extra in (spec.get("overhead") or {}).items():
        # A resource without a limit is unlimited, and the overhead must not give it one.
        if side == "requests" or name in totals:
            totals[name] = add(totals.get(name, "0"), extra)
    return totals

"""The resources of a pod as a whole, for its status: those that the node has set aside, and those in force
(KEP-5419)."""

from kajitori.api.meta import Object
from kajitori.api.objects.pods import needed_together
from kajitori.api.values.quantity import add
from kajitori.kubelet.cgroups.limits import container_limits
from kajitori.kubelet.pods.granted import with_resources
from kajitori.kubelet.pods.resizing import RESIZABLE, in_force, outdated_amounts
from kajitori.kubelet.pods.state import PodState


def pod_resources(state: PodState) -> Object:
    """`allocatedResources` and `resources`."""
    allocated, spec = _of_pod(state.spec, "requests"), _spec_in_force(state)
    requests, limits = (_of_pod(spec, side) for side in ("requests", "limits"))
    containers = [*spec["containers"], *(spec.get("initContainers") or ())]
    for name in RESIZABLE:
        if not all(name in container_limits({"spec": spec}, container) for container in containers):
            limits.pop(name, None)
    shown = {"requests": {name: requests[name] for name in RESIZABLE if name in requests}, "limits": limits}
    found: Object = {"resources": {side: amounts for side, amounts in shown.items() if amounts}}
    return found | ({"allocatedResources": allocated} if allocated else {})


def _spec_in_force(state: PodState) -> Object:
    """The spec with the amounts that running containers have. The pod keeps its old ones until a resize has reached all
    of them."""
    old = outdated_amounts(state)
    if not old:
        return state.spec
    whole = in_force(state.spec.get("resources"), next(iter(old.values())), "pod ")
    pod = with_resources(state.pod, lambda c: in_force(c.get("resources"), old.get(c["name"])), whole)
    return pod["spec"]  # type: ignore[no-any-return]


def _of_pod(spec: Object, side: str) -> dict[str, str]:
    found = needed_together(spec, side) | ((spec.get("resources") or {}).get(side) or {})
    for name, extra in (spec.get("overhead") or {}).items():
        if side == "requests" or name in found:
            found[name] = add(found.get(name, "0"), extra)
    return found

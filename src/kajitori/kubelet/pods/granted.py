"""The resources that the node has granted (allocated) to a pod.

While a resize is pending (KEP-1287), the node agent works with a copy of the pod that has the granted resources, not
the newly requested ones.
"""

from collections.abc import Callable, Container

from kajitori.api.meta import Object, condition_of, status_of
from kajitori.api.values.quantity import sub

PENDING, IN_PROGRESS = "PodResizePending", "PodResizeInProgress"


def as_granted(pod: Object, before: Object) -> Object:
    """Return `pod` with the resources of `before`, the last version of it that the node has admitted."""
    granted_by_name = {c["name"]: c.get("resources") for field in _CONTAINERS for c in before["spec"].get(field) or ()}
    return with_resources(
        pod,
        lambda container: granted_by_name.get(container["name"], container.get("resources")),
        before["spec"].get("resources"),
    )


def as_reported(pod: Object, *, in_force: bool = False) -> Object:
    """Return the pod with the resources in its spec replaced by those that its status reports.

    This recovers the state from before a restart of the node agent. The requests are the allocated ones, or with
    `in_force` those that were actually applied to the containers.
    """
    status, spec = status_of(pod), pod["spec"]
    reported = {entry["name"]: entry for key in _STATUSES for entry in status.get(key) or ()}

    def requests_and_limits(shown: Object) -> tuple[Object, Object]:
        requests = shown["resources"].get("requests") if in_force else shown.get("allocatedResources")
        return requests or {}, shown["resources"].get("limits") or {}

    def granted(container: Object) -> Object | None:
        entry = reported.get(container["name"]) or {}
        if "resources" not in entry:
            return container.get("resources")
        return _resources_field(*requests_and_limits(entry))

    pod_level = spec.get("resources")
    if pod_level is not None and "resources" in status:
        # The status includes the overhead, and also totals of resources that only the containers specify.
        requests, limits = requests_and_limits(status)
        overhead = spec.get("overhead") or {}
        pod_level = _resources_field(
            _without_overhead(requests, overhead, names=pod_level.get("requests") or {}),
            _without_overhead(limits, overhead, names=pod_level.get("limits") or {}),
        )
    return with_resources(pod, granted, pod_level)


_CONTAINERS, _STATUSES = ("containers", "initContainers"), ("containerStatuses", "initContainerStatuses")


def waiting_resize(pod: Object) -> tuple[str, str] | None:
    """Return the reason and message of the pod's PodResizePending condition; None if it has none."""
    reported = condition_of(pod, PENDING)
    return (reported.get("reason") or "", reported.get("message") or "") if reported else None


def _without_overhead(quantities: Object, overhead: Object, names: Container[str]) -> Object:
    """Return the quantities of the resources in `names`, each minus the pod's overhead."""
    return {name: sub(quantity, overhead.get(name, "0")) for name, quantity in quantities.items() if name in names}


def _resources_field(requests: Object | None, limits: Object | None) -> Object:
    """Build a `resources` field from requests and limits, and leave out whichever of the two is empty."""
    return {side: amounts for side, amounts in (("requests", requests), ("limits", limits)) if amounts}


def with_resources(pod: Object, of: Callable[[Object], Object | None], whole: Object | None) -> Object:
    """Return a copy of the pod with other resources.

    `of(container)` returns the new `resources` of each container, and `whole` is the new pod-level `spec.resources`.
    """
    spec = dict(pod["spec"])
    for field in _CONTAINERS:
        if spec.get(field):
            spec[field] = [_replace_resources(container, of(container)) for container in spec[field]]
    return {**pod, "spec": _replace_resources(spec, whole)}


def _replace_resources(owner: Object, resources: Object | None) -> Object:
    """Return a copy of a container or a pod spec with this `resources` field, or without one for None."""
    rest = {key: value for key, value in owner.items() if key != "resources"}
    return rest if resources is None else {**rest, "resources": resources}

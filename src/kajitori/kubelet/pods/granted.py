"""The resources that a node has granted to a pod. While the pod waits for others (KEP-1287), the whole agent works with
those that it was granted."""

from collections.abc import Callable

from kajitori.api.meta import Object, condition_of, status_of
from kajitori.api.values.quantity import sub

PENDING, IN_PROGRESS = "PodResizePending", "PodResizeInProgress"


def as_granted(pod: Object, before: Object) -> Object:
    """The pod with the resources that `before` has: its last form that the node has admitted."""
    held = {c["name"]: c.get("resources") for field in _CONTAINERS for c in before["spec"].get(field) or ()}
    return with_resources(
        pod, lambda container: held.get(container["name"], container.get("resources")), before["spec"].get("resources")
    )


def as_reported(pod: Object, *, in_force: bool = False) -> Object:
    """The pod with the resources that its own status shows: those that an earlier agent has granted, or with `in_force`
    those that it has also set."""
    status, spec = status_of(pod), pod["spec"]
    reported = {entry["name"]: entry for key in _STATUSES for entry in status.get(key) or ()}

    def requests_and_limits(shown: Object) -> tuple[Object, Object]:
        requests = shown["resources"].get("requests") if in_force else shown.get("allocatedResources")
        return requests or {}, shown["resources"].get("limits") or {}

    def granted(container: Object) -> Object | None:
        entry = reported.get(container["name"]) or {}
        if "resources" not in entry:
            return container.get("resources")
        return _amounts(*requests_and_limits(entry))

    whole = spec.get("resources")
    if whole is not None and "resources" in status:
        # The status counts what the containers have where the pod has nothing of its own.
        own, overhead = [whole.get(side) or {} for side in ("requests", "limits")], spec.get("overhead") or {}
        whole = _amounts(
            *(
                {name: sub(amount, overhead.get(name, "0")) for name, amount in shown.items() if name in names}
                for shown, names in zip(requests_and_limits(status), own, strict=True)
            )
        )
    return with_resources(pod, granted, whole)


_CONTAINERS, _STATUSES = ("containers", "initContainers"), ("containerStatuses", "initContainerStatuses")


def waiting_resize(pod: Object) -> tuple[str, str] | None:
    """The reason and message with which an earlier agent has put a resize off."""
    reported = condition_of(pod, PENDING)
    return (reported.get("reason") or "", reported.get("message") or "") if reported else None


def _amounts(requests: Object | None, limits: Object | None) -> Object:
    return {side: amounts for side, amounts in (("requests", requests), ("limits", limits)) if amounts}


def with_resources(pod: Object, of: Callable[[Object], Object | None], whole: Object | None) -> Object:
    """The pod with other resources: `of` gives those of a container, `whole` are the pod's own."""
    spec = dict(pod["spec"])
    for field in _CONTAINERS:
        if spec.get(field):
            spec[field] = [_given(container, of(container)) for container in spec[field]]
    return {**pod, "spec": _given(spec, whole)}


def _given(bearer: Object, resources: Object | None) -> Object:
    rest = {key: value for key, value in bearer.items() if key != "resources"}
    return rest if resources is None else {**rest, "resources": resources}

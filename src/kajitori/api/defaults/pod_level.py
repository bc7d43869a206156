"""Defaults of the resources of a whole pod (KEP-2837)."""

from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of, needed_together
from kajitori.api.values import quantity
from kajitori.upstream.features import enabled

_POD_LEVEL, _HUGE_PAGES = ("cpu", "memory"), "hugepages-"


def defaults_after_admission() -> bool:
    """Whether they are set at creation and at a resize, with injected containers. Otherwise each decoding sets them."""
    return enabled("PodLevelResourcesFixDefaulting")


def default_pod_level(spec: Object) -> None:
    """Complete `spec.resources` from the containers, if it has a request or a limit."""
    resources = spec.get("resources")
    if not resources or not (resources.get("limits") or resources.get("requests")):
        return
    requests, limits = dict(resources.get("requests") or {}), dict(resources.get("limits") or {})
    for name, amount in needed_together(spec, "limits").items():
        if name.startswith(_HUGE_PAGES) and name not in requests:
            limits.setdefault(name, amount)
    if limits or defaults_after_admission():
        _default_requests(spec, requests, limits)
    if defaults_after_admission():
        _default_limits(spec, requests, limits)
    spec["resources"] = resources | {side: each for side, each in (("limits", limits), ("requests", requests)) if each}


def _default_requests(spec: Object, requests: dict[str, str], limits: dict[str, str]) -> None:
    """A request is the sum of the containers' requests, or else the limit."""
    for name, amount in needed_together(spec, "requests").items():
        if name in _POD_LEVEL:
            requests.setdefault(name, amount)
    for name in filter(_is_supported, limits):
        requests.setdefault(name, limits[name])


def _default_limits(spec: Object, requests: dict[str, str], limits: dict[str, str]) -> None:
    """If every container has a limit, the pod's is their sum, and at least its request."""
    of_containers = [(each.get("resources") or {}).get("limits") or {} for each in containers_of(spec)]
    for name, amount in needed_together(spec, "limits").items():
        if _is_supported(name) and name in requests and all(name in each for each in of_containers):
            limits.setdefault(name, max(amount, requests[name], key=lambda each: quantity.parse(each).nanos))


def _is_supported(name: str) -> bool:
    return name in _POD_LEVEL or name.startswith(_HUGE_PAGES)

"""The text of events about a resize, as upstream writes it: the resources of all containers as JSON."""

import orjson

from kajitori.api.meta import Object


def resize_message(step: str, pod: Object, generation: int | None, error: str = "") -> str:
    """Return the message of a resize event, such as `Pod resize completed: {"containers":[...],"generation":2}`.

    `step` is the word after "Pod resize". `generation` is the pod's `metadata.generation` that requested the resize.
    """
    summary: Object = {}
    for field in ("initContainers", "containers"):
        containers = pod["spec"].get(field)
        if containers:
            summary[field] = [_container_summary(container) for container in containers]
    summary["generation"] = generation or 0
    if error:
        summary["error"] = error
    return f"Pod resize {step}: {orjson.dumps(summary).decode()}"


def _container_summary(container: Object) -> Object:
    """Return a container's name with its limits and requests, sorted by resource name as in Go's JSON."""
    resources = container.get("resources") or {}
    sorted_resources = {}
    for field in ("limits", "requests"):
        if quantities := resources.get(field):
            sorted_resources[field] = dict(sorted(quantities.items()))
    return {"name": container["name"], "resources": sorted_resources}

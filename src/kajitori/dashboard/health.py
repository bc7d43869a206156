"""Rates an object of any kind. Pods and workloads are rated by their status, as in the summary of `kajitori why`."""

from typing import Literal

from kajitori.api.columns.pods import pod_status
from kajitori.api.meta import Object, condition_is, condition_of, is_deleting, status_of
from kajitori.api.objects.pods import node_name, phase
from kajitori.api.resource import Resource
from kajitori.why.facts.status import is_healthy, state_of
from kajitori.why.kinds import CHILDREN

Health = Literal["ok", "done", "waiting", "bad", ""]
"""Empty for an object without a status."""

_WORKLOADS = {(resource.api_version, resource.kind): resource for resource in CHILDREN}
_UNDER_WAY = ("Pending", "ContainerCreating", "PodInitializing", "Running", "SchedulingGated")
_PHASES: dict[str, Health] = {
    "Active": "ok",
    "Available": "ok",
    "Bound": "ok",
    "Pending": "waiting",
    "Released": "waiting",
    "Lost": "bad",
    "Failed": "bad",
}


def health_of(obj: Object) -> Health:
    try:
        return _health(obj)
    except KeyError, TypeError, AttributeError:  # the status of a custom resource may have any shape
        return ""


def _health(obj: Object) -> Health:
    kind = obj.get("apiVersion", ""), obj.get("kind", "")
    if is_deleting(obj):
        return "waiting"
    if kind == ("v1", "Pod"):
        return _pod(obj)
    if kind in _WORKLOADS:
        return _workload(_WORKLOADS[kind], obj)
    if kind[1] == "Event":
        return "bad" if obj.get("type") == "Warning" else ""
    for name in ("Ready", "Available", "Established", "Programmed", "Accepted"):
        if condition := condition_of(obj, name):
            return "ok" if condition["status"] == "True" else "bad"
    return _PHASES.get(status_of(obj).get("phase", ""), "")


def _pod(pod: Object) -> Health:
    if is_healthy(pod):
        return "done" if phase(pod) == "Succeeded" else "ok"
    if not node_name(pod) and (condition_of(pod, "PodScheduled") or {}).get("reason") == "Unschedulable":
        return "bad"
    status = pod_status(pod).removeprefix("Init:")
    return "waiting" if status in _UNDER_WAY or status[:1].isdigit() else "bad"


def _workload(resource: Resource, obj: Object) -> Health:
    if state_of(resource, obj).is_settled:
        return "done" if condition_is(obj, "Complete") or obj["spec"].get("replicas") == 0 else "ok"
    is_stuck = condition_is(obj, "Progressing", "False") or condition_is(obj, "ReplicaFailure")
    return "bad" if is_stuck or condition_is(obj, "Failed") else "waiting"

"""The status of a PersistentVolumeClaim during a resize (KEP-1790)."""

from kajitori.api.meta import Object, status_of
from kajitori.api.times import timestamp

RESIZE_CONDITIONS = frozenset(("FileSystemResizePending", "Resizing", "ControllerResizeError", "NodeResizeError"))
ON_NODE = ("NodeResizePending", "NodeResizeInProgress")
"""The stages in which it is the node's turn."""


def stage_of(claim: Object) -> str:
    return (status_of(claim).get("allocatedResourceStatuses") or {}).get("storage") or ""


def with_stage(claim: Object, stage: str) -> Object:
    stages = {**(claim["status"].get("allocatedResourceStatuses") or {}), "storage": stage}
    return {**claim, "status": {**claim["status"], "allocatedResourceStatuses": stages}}


def with_resize_pending(claim: Object, now_s: float) -> Object:
    conditions = list(claim["status"].get("conditions") or ())
    if not any(each["type"] == "FileSystemResizePending" for each in conditions):
        message = "Waiting for user to (re-)start a pod to finish file system resize of volume on node."
        new = {"type": "FileSystemResizePending", "status": "True", "lastTransitionTime": timestamp(now_s)}
        conditions.append({**new, "message": message})
    return {**claim, "status": {**claim["status"], "conditions": conditions}}


def with_resize_error(claim: Object, message: str, now_s: float) -> Object:
    conditions = {each["type"]: each for each in claim["status"].get("conditions") or ()}
    new = {"type": "NodeResizeError", "status": "True", "lastTransitionTime": timestamp(now_s)}
    conditions["NodeResizeError"] = {**conditions.get("NodeResizeError", new), "message": message}
    return {**claim, "status": {**claim["status"], "conditions": list(conditions.values())}}


def grown(claim: Object, size: str) -> Object:
    """The claim as it should be once its volume has that size."""
    status = dict(status_of(claim))
    status["capacity"] = {**(status.get("capacity") or {}), "storage": size}
    stages = {name: stage for name, stage in (status.pop("allocatedResourceStatuses", {})).items() if name != "storage"}
    conditions = [c for c in status.pop("conditions", ()) if c["type"] not in RESIZE_CONDITIONS]
    rest = {"allocatedResourceStatuses": stages, "conditions": conditions}
    return {**claim, "status": status | {key: value for key, value in rest.items() if value}}

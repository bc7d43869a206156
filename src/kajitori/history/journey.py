"""Follows one write through the cluster.

The journal has no record of causes, so they are inferred: a later write belongs to the journey if its object owns or is
owned by one that does, or if it changes the endpoints of such a pod or Service.
"""

from collections.abc import Iterator
from typing import Any

import orjson

from kajitori.api.meta import Object, controller_of, is_deleting
from kajitori.api.objects.pods import is_ready, is_terminal, node_name
from kajitori.api.times import parse_timestamp
from kajitori.client.interface import Client
from kajitori.history.reading import changes
from kajitori.kit.translations import Message

QUIET_S, PENDING_S = 10.0, 600.0
"""A journey ends after a pause of the first length; while one of its pods starts or stops, of the second."""
STEPS_MAX, EXAMINED_MAX = 500, 3000
_PAGE = 500
_ENDPOINTS = ("endpoints", "endpointslices.discovery.k8s.io")
_STAGES = {"scheduler": "scheduler", "kubelet": "kubelet"}


async def journey(client: Client, namespace: str, revision: int) -> Object:
    """The steps that followed the write of this revision. Raises LookupError, and the errors of `changes`."""
    first = await changes(client, namespace, after=revision - 1, before=revision + 1, detail="states")
    if not first["items"]:
        raise LookupError(
            Message(t"the journal has no change of revision {revision} that you may read in this namespace")
        )
    trail, after, examined, end = _Trail(first["items"][0]), revision, 0, ""
    gaps: list[Object] = []
    while not end:
        page = await changes(client, namespace, after=after, limit=_PAGE, oldest_first=True, detail="states")
        gaps = gaps or page["gaps"]
        for change in page["items"]:
            after, examined = change["revision"], examined + 1
            if end := trail.follow(change):
                break
        if not end and not page["more"]:
            end = "settled" if trail.has_ended(page["time"]) else "running"
        elif not end and examined >= EXAMINED_MAX:
            end = "truncated"
    steps = list(_steps(trail.changes))
    relevant = [gap for gap in gaps if end == "running" or gap["fromRevision"] <= max(after, revision + 1)]
    return {"steps": steps, "end": end, "totalMs": steps[-1]["atMs"], "gaps": relevant}


class _Trail:
    def __init__(self, first: Object) -> None:
        self.changes: list[Object] = []
        self._members: set[str] = set()
        self._pending: set[str] = set()
        self._services: set[str] = set()
        self._take(first)

    def has_ended(self, time: str) -> bool:
        pause_s = parse_timestamp(time) - parse_timestamp(self.changes[-1]["time"])
        return pause_s > (PENDING_S if self._pending else QUIET_S)

    def follow(self, change: Object) -> str:
        """Takes the change if it belongs to the journey. Returns why the journey ends before it, or nothing."""
        if self.has_ended(change["time"]):
            return "settled"
        if not self._belongs(change):
            return ""
        if self._is_new_request(change):
            return "superseded"
        if len(self.changes) >= STEPS_MAX:
            return "truncated"
        self._take(change)
        return ""

    def _is_new_request(self, change: Object) -> bool:
        """Service accounts are taken for operators, except for the one that began the journey."""
        if change["actor"]["type"] != "user" or change["subresource"] == "status":
            return False
        first = self.changes[0]
        if (change["user"], change["subresource"], first["subresource"]) == (first["user"], "eviction", "eviction"):
            return False  # an eviction writes twice
        return not change["user"].startswith("system:serviceaccount:") or change["user"] == first["user"]

    def _belongs(self, change: Object) -> bool:
        if change["resource"] == "pods" and change["actor"]["type"] in _STAGES:
            # A sibling that this journey has not touched is still following an earlier write.
            return change["uid"] in self._members
        owners = _state(change).get("metadata", {}).get("ownerReferences") or ()
        if change["uid"] in self._members or any(owner["uid"] in self._members for owner in owners):
            return True
        if change["resource"] not in _ENDPOINTS:
            return False
        changed = _endpoints(change["before"]) ^ _endpoints(change["after"])
        return change["name"] in self._services or any(uid in self._members for uid, _ in changed)

    def _take(self, change: Object) -> None:
        self.changes.append(change)
        if not (state := _state(change)) or change["resource"] in _ENDPOINTS:
            return
        self._members.add(change["uid"])
        if owner := controller_of(state):
            self._members.add(owner["uid"])
        if change["resource"] == "services":
            self._services.add(change["name"])
        if change["resource"] == "pods":
            pod = change["after"]
            is_moving = pod is not None and (is_deleting(pod) or not (is_ready(pod) or is_terminal(pod)))
            if is_moving:
                self._pending.add(change["uid"])
            else:
                self._pending.discard(change["uid"])


def _state(change: Object) -> Object:
    return change["after"] or change["before"] or {}


def _endpoints(state: Object | None) -> set[tuple[str, bytes]]:
    """The pod's uid and the content of each endpoint of an EndpointSlice or an Endpoints object."""
    entries: list[tuple[Object, str]] = [(each, "") for each in (state or {}).get("endpoints") or ()]
    for subset in (state or {}).get("subsets") or ():
        entries += [(each, field) for field in ("addresses", "notReadyAddresses") for each in subset.get(field) or ()]
    return {((each.get("targetRef") or {}).get("uid", ""), orjson.dumps([each, field])) for each, field in entries}


def _steps(found: list[Object]) -> Iterator[Object]:
    first = found[0]
    admission_ms, store_ms = first["admissionMs"] or 0.0, first["storeMs"] or 0.0
    began_s = parse_timestamp(first["time"]) - admission_ms / 1e3
    mutated = f", changed by {', '.join(first['mutatedBy'])}" if first["mutatedBy"] else ""
    request = " ".join(filter(None, (first["verb"] or "write", first["kind"], first["name"], first["subresource"])))
    stages: list[tuple[str, float, str, Object]] = [
        ("request", 0.0, request, first),
        ("admission", admission_ms, f"authorized, admitted and validated{mutated}", first),
        ("store", admission_ms + store_ms, f"stored as revision {first['revision']}", first),
    ]
    for change in found[1:]:
        stage = "endpoints" if change["resource"] in _ENDPOINTS else _STAGES.get(change["actor"]["type"], "controller")
        at_ms = (parse_timestamp(change["time"]) - began_s) * 1e3 + (change["storeMs"] or 0.0)
        stages.append((stage, at_ms, _summary(change), change))
    reached_ms = 0.0
    for stage, at_ms, summary, change in stages:
        duration_ms = max(at_ms - reached_ms, 0.0)  # the clocks of several servers may differ
        reached_ms += duration_ms
        shown: dict[str, Any] = {name: value for name, value in change.items() if name not in ("before", "after")}
        times = {"atMs": round(reached_ms, 3), "durationMs": round(duration_ms, 3)}
        yield {"stage": stage, **times, "summary": summary, "change": shown}


def _summary(change: Object) -> str:
    subject, old, new = f"{change['kind'] or change['resource']} {change['name']}", change["before"], change["after"]
    if change["type"] != "updated" or not (old and new):
        return f"{change['type']} {subject}"
    if is_deleting(new) and not is_deleting(old):
        return f"began to delete {subject}"
    if change["resource"] == "pods" and node_name(new) != node_name(old):
        return f"bound {subject} to {node_name(new)}"
    if change["resource"] == "pods" and is_ready(new) != is_ready(old):
        return f"reported {subject} as {'ready' if is_ready(new) else 'not ready'}"
    for each in change["changes"]:
        if each["path"] == "spec.replicas":
            return f"scaled {subject} from {each.get('old')} to {each.get('new')}"
    return f"updated {'the status of ' if change['subresource'] == 'status' else ''}{subject}"

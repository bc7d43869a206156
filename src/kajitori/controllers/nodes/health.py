"""Derives a node's conditions and taints from its status and its missed heartbeats. Pure.

Taints follow conditions (KEP-382): NoSchedule keeps new pods away, NoExecute evicts pods that do not tolerate it.
"""

from kajitori.api.meta import Object, condition_of, labels_of, status_of
from kajitori.api.times import timestamp
from kajitori.api.well_known import (
    LABEL_ARCH,
    LABEL_BETA_ARCH,
    LABEL_BETA_OS,
    LABEL_OS,
    TAINT_DISK_PRESSURE,
    TAINT_MEMORY_PRESSURE,
    TAINT_NETWORK_UNAVAILABLE,
    TAINT_NOT_READY,
    TAINT_PID_PRESSURE,
    TAINT_UNREACHABLE,
    TAINT_UNSCHEDULABLE,
)

# condition -> status -> taint
_BY_CONDITION = {
    "Ready": {"False": TAINT_NOT_READY, "Unknown": TAINT_UNREACHABLE},
    "MemoryPressure": {"True": TAINT_MEMORY_PRESSURE},
    "DiskPressure": {"True": TAINT_DISK_PRESSURE},
    "PIDPressure": {"True": TAINT_PID_PRESSURE},
    "NetworkUnavailable": {"True": TAINT_NETWORK_UNAVAILABLE},
}
_NO_SCHEDULE = {TAINT_UNSCHEDULABLE, *(key for taints in _BY_CONDITION.values() for key in taints.values())}
_NO_EXECUTE = {TAINT_NOT_READY, TAINT_UNREACHABLE}
_OLD_LABELS = {LABEL_OS: LABEL_BETA_OS, LABEL_ARCH: LABEL_BETA_ARCH}
_WATCHED = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")


def is_ready(node: Object) -> bool:
    return (condition_of(node, "Ready") or {}).get("status") == "True"


def silent_status(node: Object, now_s: float) -> Object:
    """Return the status for a node that has stopped reporting: Ready and the pressure conditions become Unknown."""
    status = {**status_of(node)}
    now = timestamp(now_s)
    conditions = [dict(c) for c in status.get("conditions") or ()]
    by_type = {c["type"]: c for c in conditions}
    for kind in _WATCHED:
        present = by_type.get(kind)
        if present is None:
            conditions.append(
                {
                    "type": kind,
                    "status": "Unknown",
                    "reason": "NodeStatusNeverUpdated",
                    "message": "Kubelet never posted node status.",
                    "lastHeartbeatTime": node["metadata"].get("creationTimestamp") or now,
                    "lastTransitionTime": now,
                }
            )
        elif present["status"] != "Unknown":
            present |= {
                "status": "Unknown",
                "reason": "NodeStatusUnknown",
                "message": "Kubelet stopped posting node status.",
                "lastTransitionTime": now,
            }
    return {**status, "conditions": conditions}


def taints_for(node: Object, *, evicting: bool, now_s: float) -> list[Object]:
    """The node's taints according to its conditions; taints that others added stay.

    `evicting` is whether the pods of a node that is not ready are to be evicted; see `zones`.
    """
    wanted = [(key, "NoSchedule") for key in _keys(node)]
    if evicting:
        wanted += [(key, "NoExecute") for key in _keys(node) if key in _NO_EXECUTE]
    present = node["spec"].get("taints") or []
    # Taints that are still wanted are kept as they are, so that their `timeAdded` stays.
    kept = [t for t in present if not _is_ours(t) or (t["key"], t["effect"]) in wanted]
    known = {(t["key"], t["effect"]) for t in kept}
    added = timestamp(now_s)
    return kept + [{"key": k, "effect": e, "timeAdded": added} for k, e in wanted if (k, e) not in known]


def wants_eviction(node: Object) -> bool:
    """Whether the node's pods should be evicted: it has a Ready condition, and that is not True."""
    return condition_of(node, "Ready") is not None and not is_ready(node)


def is_evicting(node: Object) -> bool:
    """Whether the node already has the NoExecute taint for being not ready or unreachable."""
    return any(_is_ours(taint) and taint["effect"] == "NoExecute" for taint in node["spec"].get("taints") or ())


def missing_labels(node: Object) -> dict[str, str]:
    """Return the deprecated beta labels for OS and architecture that the node lacks. Charts still select by them."""
    labels = labels_of(node)
    return {old: labels[new] for new, old in _OLD_LABELS.items() if new in labels and labels.get(old) != labels[new]}


def _keys(node: Object) -> list[str]:
    """Return the keys of the taints that the node's conditions and `spec.unschedulable` call for."""
    keys = []
    for condition in status_of(node).get("conditions") or ():
        key = _BY_CONDITION.get(condition["type"], {}).get(condition["status"])
        if key:
            keys.append(key)
    if node["spec"].get("unschedulable"):
        keys.append(TAINT_UNSCHEDULABLE)
    return keys


def _is_ours(taint: Object) -> bool:
    """Whether this controller manages the taint, so that it removes it when the node's conditions change."""
    return (taint["effect"] == "NoSchedule" and taint["key"] in _NO_SCHEDULE) or (
        taint["effect"] == "NoExecute" and taint["key"] in _NO_EXECUTE
    )

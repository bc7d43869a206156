"""A pod's new status as a strategic merge patch that touches only the node agent's own fields."""

from kajitori.api.meta import Object
from kajitori.kubelet.pods.status import OWNED_CONDITIONS, is_own

_REPLACED_LISTS = ("podIPs", "hostIPs")
"""Lists that the patch would merge by address. Ours are complete, so they replace the old ones."""
_OPTIONAL = (
    "reason",
    "message",
    "podIP",
    "podIPs",
    "hostIP",
    "hostIPs",
    "initContainerStatuses",
    "containerStatuses",
    "ephemeralContainerStatuses",
)
_POSITIONS = {kind: position for position, kind in enumerate(OWNED_CONDITIONS)}
"""The merged conditions take the order of the patch."""


def status_patch(uid: str, old: Object, new: Object) -> Object:
    """Return the strategic merge patch that changes a pod's status from `old` to `new`.

    Conditions that others own are not touched. The `uid` keeps the patch from applying to another pod of the same name.
    """
    status: Object = {key: value for key, value in new.items() if key != "conditions"}
    # In a merge patch, a field that is left out stays, and only null removes it.
    for key in _OPTIONAL:
        if key in old and key not in new:
            status[key] = None
    # Without this directive, the list would be merged with the stored one, and old items would stay.
    for key in _REPLACED_LISTS:
        if status.get(key):
            status[key] = [{"$patch": "replace"}, *status[key]]
    new_types = {c["type"] for c in new.get("conditions") or ()}
    old_types = [c["type"] for c in old.get("conditions") or () if is_own(c)]
    own_conditions = sorted(filter(is_own, new.get("conditions") or ()), key=lambda c: _POSITIONS.get(c["type"], -1))
    if own_conditions:
        # The nulls remove the reason and message of the condition's previous state.
        status["conditions"] = [{"reason": None, "message": None, **c} for c in own_conditions]
        status["conditions"] += [{"type": kind, "$patch": "delete"} for kind in old_types if kind not in new_types]
    return {"metadata": {"uid": uid}, "status": status}

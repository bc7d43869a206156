"""Makes cached objects share their equal parts: the pods of a ReplicaSet differ only in a few names and times.

See docs/internals/decisions/0026-shared-sub-documents.md.
"""

import sys
from functools import lru_cache
from typing import Any

from kajitori.api.meta import Object, status_of
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache

MODELS_MAX = 512
"""Objects that are kept for comparison. Beyond that the least recently used is dropped, and less is shared."""
_NUMEROUS = frozenset(
    {
        ("v1", "Pod"),
        ("v1", "Node"),
        ("apps/v1", "Deployment"),
        ("apps/v1", "ReplicaSet"),
        ("batch/v1", "Job"),
    }
)
"""The kinds whose objects share parts. Their fields must have fixed types, because in Python `1 == True == 1.0`."""


class Compactor:
    """Saves memory in an informer by making each object reuse the equal parts of a similar object (its "model").

    Pass it as the informer's `trim`. It also drops managedFields unless `keeps_managers` is set. That is safe, because
    an update without managedFields keeps the stored ones.
    """

    def __init__(self, *, keeps_managers: bool = False) -> None:
        self._keeps_managers = keeps_managers
        self._kinds = _NUMEROUS if shortcuts.is_on("shared-parts") else frozenset()
        self._models: BoundedCache[tuple[str, str, str], Object] = BoundedCache(MODELS_MAX)
        """The latest object by kind, phase and owner's uid. The latest of any owner has the uid ""."""

    def __call__(self, obj: Object, earlier: Object | None = None) -> Object:
        """Return an object equal to `obj` that shares its parts with others.

        `earlier` is the cached version of the same object, if there is one. It is the best model, except for the status
        after a change of phase.
        """
        metadata, kind = obj["metadata"], obj.get("kind", "")
        if not self._keeps_managers:
            metadata.pop("managedFields", None)
        if (obj.get("apiVersion"), kind) not in self._kinds:
            return obj
        models, owners = self._models, metadata.get("ownerReferences")
        phase = status_of(obj).get("phase", "")
        same_owner = (kind, phase, owners[0]["uid"] if owners else "")
        any_owner = (kind, phase, "")
        # The model is the last object in this phase with the same owner, such as a pod of the same ReplicaSet, or else
        # with any owner.
        model = models.pop(same_owner, None) or models.get(any_owner) or {}
        if earlier is not None and _is_new_phase(phase, earlier):
            model = {**earlier, "status": model.get("status")}
        elif earlier is not None:
            model = earlier
        obj = _shared(obj, model)
        # A status that is taken whole from the model has shared addresses already.
        if phase and kind == "Pod" and obj["status"] is not model.get("status"):
            _share_addresses(obj["status"])
        models[same_owner] = models[any_owner] = obj
        return obj


def _is_new_phase(phase: str, earlier: Object) -> bool:
    """Whether the object is Pending, or has changed its phase since its `earlier` version.

    Its status then resembles that of other objects in this phase more than its own earlier one.
    """
    return bool(phase) and (phase == "Pending" or phase != status_of(earlier).get("phase"))


def _shared(new: Object, model: Object) -> Object:
    """Return a dictionary equal to `new` that saves memory by referring to `model`'s values wherever they are equal.

    The dictionary itself is built again, because one from the JSON decoder is a third larger and has key strings of its
    own.
    """
    # Start with the model's values, and replace those that differ.
    result = model.copy() if len(new) == len(model) else _fields(new, model)
    for key, other in result.items():
        try:
            value = new[key]
        except KeyError:  # the model has as many keys, but other ones
            return _shared(new, _fields(new, model))
        if value != other:
            if (kind := type(value)) is dict:
                value = _shared(value, other if type(other) is dict else {})
            elif kind is list:
                value = _shared_items(value, other if type(other) is list else [])
            result[key] = value
    return result


def _fields(new: Object, model: Object) -> Object:
    """The keys of `new`, interned, with the values that `model` has for them."""
    return {sys.intern(key): model.get(key) for key in new}


def _shared_items(new: list[Any], model: list[Any]) -> list[Any]:
    """Save memory by making `new` refer to the objects of `model`, a similar list, wherever they are equal."""
    for index, value in enumerate(new):
        other = model[index] if index < len(model) else None
        if value == other:
            new[index] = other
        elif type(value) is dict:
            new[index] = _shared(value, other if type(other) is dict else {})
    return new


def _share_addresses(status: Object) -> None:
    """Share the addresses in a pod's status: the host's among all pods of a node, and its own between two fields."""
    # These assignments change no value. Each replaces an object by an equal one that is in memory anyway.
    if host_ip := status.get("hostIP"):
        shared_host_ips = _addresses(host_ip)
        if status.get("hostIPs") == shared_host_ips:
            status["hostIPs"] = shared_host_ips
            status["hostIP"] = shared_host_ips[0]["ip"]
    pod_ip, pod_ips = status.get("podIP"), status.get("podIPs")
    if pod_ips and pod_ip is not None and pod_ips[0].get("ip") == pod_ip:
        status["podIP"] = pod_ips[0]["ip"]


@lru_cache(maxsize=8192)
def _addresses(host: str) -> list[Object]:
    """The `status.hostIPs` for a node's address. It is cached, so that all pods of the node share one list."""
    return [{"ip": host}]

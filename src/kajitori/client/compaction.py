"""Makes cached objects share their equal parts: the pods of a ReplicaSet differ only in a few names and times.

See docs/decisions/0026-shared-sub-documents.md.
"""

from typing import Any

from kajitori.api.meta import Object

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
"""Only kinds whose fields have fixed types qualify: for Python, `1` equals `true` and `1.0`."""


class Compactor:
    """A `Trim` that replaces each part of an object by the equal part of a similar, earlier object.

    It also drops managedFields, unless it `keeps_managers`. An update without them keeps the stored ones.
    """

    def __init__(self, *, keeps_managers: bool = False) -> None:
        self._keeps_managers = keeps_managers
        self._models: dict[tuple[str, str, str], Object] = {}
        """The latest object by kind, phase and owner's uid. The latest of any owner has the uid ""."""

    def __call__(self, obj: Object) -> Object:
        metadata, kind = obj["metadata"], obj.get("kind", "")
        if not self._keeps_managers:
            metadata.pop("managedFields", None)
        if (obj.get("apiVersion"), kind) not in _NUMEROUS:
            return obj
        models, owners = self._models, metadata.get("ownerReferences")
        phase = (obj.get("status") or {}).get("phase", "")
        family, anyone = (kind, phase, owners[0]["uid"] if owners else ""), (kind, phase, "")
        if model := models.pop(family, None) or models.get(anyone):
            _share(obj, model)
        models[family] = models[anyone] = obj
        while len(models) > MODELS_MAX:
            del models[next(iter(models))]
        return obj


def _share(new: Object, model: Object) -> None:
    """Changes only `new`, to which nothing else refers yet."""
    for key, value in new.items():
        other = model.get(key)
        if value == other:
            new[key] = other
        elif (kind := type(value)) is dict:
            if type(other) is dict:
                _share(value, other)
        elif kind is list and type(other) is list:
            _share_items(value, other)


def _share_items(new: list[Any], model: list[Any]) -> None:
    for index, (value, other) in enumerate(zip(new, model, strict=False)):
        if value == other:
            new[index] = other
        elif type(value) is dict and type(other) is dict:
            _share(value, other)

"""Drops the fields of features whose gates are off, as upstream does before it validates an object.

This follows the calculation of managedFields and mutating admission, which both still see such a field.
"""

from collections.abc import Iterator
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.schema.definitions import definitions, reference
from kajitori.upstream.features import active, enabled, per_features
from kajitori.upstream.gates import gates

_EACH = "*"
"""In a path, every item of a list or value of a map."""
_NOT_DROPPED = (
    "io.k8s.api.core.v1.ContainerStatus.stopSignal",  # upstream keeps it
    "io.k8s.api.core.v1.PodSpec.schedulingGroup",  # its gate can be on; admission drops it with a warning
    "io.k8s.api.core.v1.TypedObjectReference.namespace",  # a claim loses the whole reference; see `defaults.volumes`
    "io.k8s.api.scheduling.",  # validation rejects them
)
_Path = tuple[str, ...]


def drop_gated_fields(resource: Resource, new: Object, old: Object | None = None) -> None:
    """Changes `new`. An update keeps a feature that the stored object already uses."""
    for paths in _paths_by_gate((resource.stored_as or resource).definition):
        found = [(holder, path[-1]) for path in paths for holder in _holders(new, path)]
        if found and not (old and any(_holders(old, path) for path in paths)):
            for holder, name in found:
                holder.pop(name, None)


def _holders(obj: Object, path: _Path) -> list[Object]:
    """The objects that have the field at the end of the path."""
    found: list[Any] = [obj]
    for step in path[:-1]:
        if step == _EACH:
            found = [item for each in found for item in (each.values() if isinstance(each, dict) else each) if item]
        else:
            found = [each[step] for each in found if each.get(step)]
        if not found:
            return found
    return [each for each in found if path[-1] in each]


@per_features
def _paths_by_gate(definition: str) -> tuple[tuple[_Path, ...], ...]:
    if definition not in definitions():
        return ()
    disabled = {
        field: name for name, gate in gates(active().minor).items() if not enabled(name) for field in gate.fields
    }
    found: dict[str, list[_Path]] = {}
    for field, path in _fields(definition, (), ()):
        if field in disabled and not field.startswith(_NOT_DROPPED):
            found.setdefault(disabled[field], []).append(path)
    return tuple(map(tuple, found.values()))


def _fields(definition: str, path: _Path, parents: tuple[str, ...]) -> Iterator[tuple[str, _Path]]:
    """Every field below a definition, with its path. A recursive type is entered once."""
    for name, schema in definitions()[definition].get("properties", {}).items():
        below = (*path, name)
        yield f"{definition}.{name}", below
        while isinstance(element := schema.get("items") or schema.get("additionalProperties"), dict):
            schema, below = element, (*below, _EACH)
        if (child := reference(schema)) and child not in (definition, *parents):
            yield from _fields(child, below, (definition, *parents))

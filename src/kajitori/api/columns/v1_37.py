"""The table columns that differ since Kubernetes 1.37."""

from collections.abc import Sequence
from dataclasses import replace

from kajitori.api.columns.cells import CREATED_AT, NAME, at, column
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.objects.default_classes import OF_STORAGE, default_class
from kajitori.api.resource import Column, Resource


def _versions(definition: Object) -> str:
    served = (each for each in at(definition, "spec.versions", ()) if each.get("served"))
    return ",".join(sorted(each["name"] + ("(storage)" if each.get("storage") else "") for each in served))


_DEFINITION = (
    NAME,
    column("Scope", "spec.scope"),
    column("Versions", _versions),
    CREATED_AT,
    column("Group", "spec.group", wide=True),
    column("Kind", "spec.names.kind", wide=True),
    column("ShortNames", lambda obj: ",".join(at(obj, "spec.names.shortNames", ())), wide=True),
    column("Established", lambda obj: condition_is(obj, "Established"), type="boolean", wide=True),
)


def changed_columns(resource: Resource, items: Sequence[Object]) -> Sequence[Column]:
    """The columns for a table of these objects; none if those of the declaration still hold."""
    match resource.qualified_name:
        case "customresourcedefinitions.apiextensions.k8s.io":
            return _DEFINITION
        case "storageclasses.storage.k8s.io":
            default = default_class(items, OF_STORAGE)
            name = replace(
                NAME, cell=lambda obj, _: f"{default} (default)" if name_of(obj) == default else name_of(obj)
            )
            return (name, *resource.columns[1:])
    return ()

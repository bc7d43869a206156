"""Converts a request to another version of its resource, for rules that match by an equivalent version (`matchPolicy:
Equivalent`)."""

from collections.abc import Sequence

import orjson

from kajitori.api.meta import Object
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.apiserver.store.documents import in_version, stored_resource


class Versions:
    """Finds the served versions of a kind, in a table that follows the registry."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry
        self._changes = -1
        self._families: dict[tuple[str, str], list[Resource]] = {}

    def others(self, resource: Resource, subresource: str) -> Sequence[Resource]:
        """The other versions that also have this subresource, including those in another group that shares the stored
        objects."""
        if self._changes != self._registry.changes:
            self._families.clear()
            for each in self._registry:
                stored = stored_resource(each)
                self._families.setdefault((stored.group, stored.plural), []).append(each)
            self._changes = self._registry.changes
        stored = stored_resource(resource)
        family = self._families.get((stored.group, stored.plural), ())
        return [
            other
            for other in family
            if other.api_version != resource.api_version and (not subresource or other.has_subresource(subresource))
        ]


async def converted(obj: Object | None, source: Resource, target: Resource) -> Object | None:
    """A copy of an object in another version of the same kind; the object itself if it already has that version.

    Raises StatusError if a conversion webhook fails.
    """
    if obj is None or source.api_version == target.api_version:
        return obj
    revision = (obj.get("metadata") or {}).get("resourceVersion")
    stored: Object = orjson.loads(orjson.dumps(obj))
    if source.conversion is not None:
        stored = await source.conversion.stored(stored)
    elif (
        source.to_stored is not None and source.schema is None
    ):  # fields that a custom kind does not store are still shown
        stored = source.to_stored(stored)
    kept = stored_resource(source)
    stored["kind"], stored["apiVersion"] = kept.kind, kept.api_version
    if revision is not None:
        stored["metadata"]["resourceVersion"] = revision
    if target.conversion is not None and target.stored_as is not None:
        (shown,) = await target.conversion.shown([orjson.dumps(stored)], target.api_version)
        return orjson.loads(shown)  # type: ignore[no-any-return]
    return in_version(target, stored)


def kind_of_document(request: AdmissionRequest, version: Resource) -> Resource:
    """The kind of `object` if the request is converted to this version. Bodies of subresources, such as a Scale, stay
    the same."""
    return request.document or version


async def shown_in(request: AdmissionRequest, version: Resource) -> tuple[Object | None, Object | None]:
    """The object and the old object with kind and apiVersion. Parts that need no conversion are shared."""
    kind = kind_of_document(request, version)
    shown = []
    for obj in (request.object, request.old):
        if request.document is None:
            obj = await converted(obj, request.resource, version)
        shown.append(None if obj is None else {"kind": kind.kind, "apiVersion": kind.api_version, **obj})
    return shown[0], shown[1]

"""The result of a write: the part that its endpoint may change, on top of the old object, with the server's own fields.

The main endpoint changes everything but the status. The declaration of a kind has the rules of all others
(`kajitori.api.subresource`).
"""

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.schema.gated_fields import drop_gated_fields, reject_unsupported_fields
from kajitori.api.subresource import Merge
from kajitori.apiserver.rest import generations
from kajitori.apiserver.rest import metadata as object_meta


def scope_of(resource: Resource, subresource: str) -> Merge | None:
    """The function that keeps only the changes that an endpoint may make; None if it writes no part of the object."""
    if subresource in ("", "scale"):
        return _all_but_status if resource.has_subresource("status") else _everything
    part = resource.subresource(subresource)
    return part.merge if part is not None else None


def shares_spec(resource: Resource, subresource: str) -> bool:
    """Whether a write here may share an unchanged spec with the stored object, because no step changes it in place."""
    return subresource == "status" and resource.writes.ignores_status


def _all_but_status(new: Object, old: Object) -> Object:
    """Return the new object with the old one's status, which only the status subresource may change."""
    if "status" in old:
        new["status"] = old["status"]
    else:
        new.pop("status", None)
    return new


def _everything(new: Object, old: Object) -> Object:
    """Return the new object unchanged: a kind without a status subresource accepts changes to all its fields."""
    return new


def prepare_for_update(resource: Resource, wanted: Object, old: Object, subresource: str, now: str) -> Object:
    """Build the object to validate and store from the one that the client sent (`wanted`) and the stored one.

    Fields that this endpoint may not change keep their stored values, and the generation is incremented if necessary.
    `now` is the current time as a timestamp.
    """
    object_meta.keep_server_fields(wanted, old)
    metadata = wanted["metadata"]
    metadata.setdefault("name", old["metadata"]["name"])
    if resource.namespaced:
        metadata.setdefault("namespace", old["metadata"]["namespace"])
    else:
        metadata.pop("namespace", None)
    metadata["resourceVersion"] = old["metadata"]["resourceVersion"]
    merge = scope_of(resource, subresource)
    assert merge is not None, f"{subresource} is not a part of {resource.plural}"
    new = merge(wanted, old)
    # A subresource keeps the stored metadata, but the managedFields must still record this write.
    if new["metadata"] is not metadata:
        new = {**new, "metadata": {**new["metadata"], "managedFields": metadata.get("managedFields")}}
        if new["metadata"]["managedFields"] is None:
            del new["metadata"]["managedFields"]
    drop_gated_fields(resource, new, old)
    reject_unsupported_fields(resource, new, old)
    if not subresource:
        if resource.prepare_update is not None:
            resource.prepare_update(new, old)
    elif (part := resource.subresource(subresource)) is not None and part.prepare is not None:
        part.prepare(new, old, now)
    may_change_generation = resource.counts_generation and subresource != "status"
    if may_change_generation and generations.counts(resource, new, old):
        new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1
    return new

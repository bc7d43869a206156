"""Subresources: the document that each one exchanges, and the fields that a write through it may change.

`status(...)` and `scale()` declare the two that many kinds have.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cache

from kajitori.api.field_errors import FieldError
from kajitori.api.meta import Object

ValidateUpdate = Callable[[Object, Object], list[FieldError]]
Merge = Callable[[Object, Object], Object]
"""(new, old) -> what is stored: the part of `new` that the endpoint may change, on top of `old`."""
Prepare = Callable[[Object, Object, str], None]
"""(new, old, now) changes `new`; `now` is a timestamp."""

METADATA = ("labels", "annotations", "finalizers", "ownerReferences")
"""The metadata that a status endpoint may leave alone, as upstream's ResetObjectMetaForStatus does."""
_READ_AND_CHANGE = ("get", "patch", "update")


@dataclass(frozen=True, slots=True, kw_only=True)
class Subresource:
    """`name` as in the path. Group, version and kind are what travels there; empty means the parent's own.

    - `validate_update(new, old)`: where given, it checks changes through this endpoint instead of the kind's own
      `validate_update`: a pod's `resize` may change what its main endpoint may not.
    - `merge(new, old)`: the part of the object that a write here may change. None: this is not a part of the object.
    - `resets`: fields that a write here puts back, in dots. No manager comes to own them by it.
    - `prepare(new, old, now)`: add what only the server says when this part is written.
    """

    name: str
    verbs: tuple[str, ...]
    kind: str = ""
    group: str = ""
    version: str = ""
    validate_update: ValidateUpdate | None = None
    merge: Merge | None = None
    resets: tuple[str, ...] = ()
    prepare: Prepare | None = None


def scale() -> Subresource:
    """The number of replicas, as a Scale. `Resource.scale` says where the object keeps it."""
    return Subresource(name="scale", verbs=_READ_AND_CHANGE, kind="Scale", group="autoscaling", version="v1")


def status(
    validate_update: ValidateUpdate | None = None,
    *,
    keeps: tuple[str, ...] = (),
    resets: tuple[str, ...] = (),
    prepare: Prepare | None = None,
) -> Subresource:
    """The status and the metadata, but for the fields of metadata in `keeps`. `resets` are fields of the status that
    `prepare` puts back."""
    metadata = ("metadata",) if keeps == METADATA else tuple(f"metadata.{field}" for field in keeps)
    return Subresource(
        name="status",
        verbs=_READ_AND_CHANGE,
        validate_update=validate_update,
        merge=_status_merge(keeps),
        resets=("spec", *metadata, *resets),
        prepare=prepare,
    )


def custom_status(validate_update: ValidateUpdate | None = None) -> Subresource:
    """The status of a custom resource, whose writers leave all metadata alone."""
    return Subresource(
        name="status",
        verbs=_READ_AND_CHANGE,
        validate_update=validate_update,
        merge=_merge_status_alone,
        resets=("spec", "metadata"),
    )


@cache  # equal declarations are equal
def _status_merge(keeps: tuple[str, ...]) -> Merge:
    def merge(new: Object, old: Object) -> Object:
        metadata = {**new["metadata"]}
        for field in keeps:
            if field in old["metadata"]:
                metadata[field] = old["metadata"][field]
            else:
                metadata.pop(field, None)
        return _with_status({**old, "metadata": metadata}, new)

    return merge


def _merge_status_alone(new: Object, old: Object) -> Object:
    return _with_status({**old, "metadata": {**old["metadata"]}}, new)


def _with_status(merged: Object, new: Object) -> Object:
    if "status" in new:
        merged["status"] = new["status"]
    else:
        merged.pop("status", None)
    return merged


def completed(part: Subresource, *, custom: bool) -> Subresource:
    """A status endpoint that was declared by its name and verbs alone gets the rules of an ordinary one."""
    if part.name != "status" or part.merge is not None:
        return part
    plain = custom_status() if custom else status()
    return replace(part, merge=plain.merge, resets=plain.resets)

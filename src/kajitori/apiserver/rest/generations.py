"""Whether an update is a change: for metadata.generation, and for the times in managedFields."""

from collections.abc import Callable
from typing import Any

from kajitori.api.json_equality import same_json
from kajitori.api.meta import Object, labels_of
from kajitori.api.patch.managed_fields import differ_only_in_times, unmanaged
from kajitori.api.resource import Resource


def counts(resource: Resource, new: Object, old: Object) -> bool:
    """Whether an update increments the generation, as a change outside metadata and status does."""
    custom = resource.schema is not None
    if _spec_changed(new, old, _identical if custom else _same):
        return True
    if custom and not resource.has_subresource("status") and new.get("status") != old.get("status"):
        return True  # without a status endpoint, the status is a field like any other
    if resource.counts_labels and labels_of(new) != labels_of(old):
        return True
    before, after = old["metadata"].get("annotations"), new["metadata"].get("annotations")
    return resource.counts_annotations and (after or {}) != (before or {})


def keep_times_if_unchanged(resource: Resource, new: Object, old: Object) -> None:
    """Restore the old timestamps in managedFields if they are the only difference between `new` and `old`.

    The timestamps are set before admission and the kind's rules run, which may undo the client's whole change. Such an
    update must not be written just for its new timestamps.
    """
    after, before = new["metadata"].get("managedFields"), old["metadata"].get("managedFields")
    same = _same if resource.schema is None else _identical
    has_same_owners = after and before and differ_only_in_times(after, before)
    if has_same_owners and same(unmanaged(new), unmanaged(old)):
        new["metadata"]["managedFields"] = before


def _spec_changed(new: Object, old: Object, same: Callable[[Any, Any], bool]) -> bool:
    """Whether the spec, or any other top-level field apart from metadata and status, differs according to `same`."""
    if not same(new.get("spec"), old.get("spec")):
        return True
    ignored_keys = ("metadata", "status", "spec", "kind", "apiVersion")
    return any(not same(new.get(key), old.get(key)) for key in {*new, *old} if key not in ignored_keys)


def _same(new: Any, old: Any) -> bool:
    """Whether two JSON values are equal, if null, an empty list, an empty map and a missing key count as the same."""
    if new == old:
        return True
    if isinstance(new, dict) and isinstance(old, dict):
        return all(_same(new.get(key), old.get(key)) for key in {*new, *old})
    if isinstance(new, list) and isinstance(old, list):
        return len(new) == len(old) and all(_same(*pair) for pair in zip(new, old, strict=True))
    return new in (None, [], {}) and old in (None, [], {})


def _identical(new: Any, old: Any) -> bool:
    """Whether the two are equal and of the same types: 1.0 is not 1, and neither is true."""
    return new is old or (new == old and same_json(new, old))


def content_of(obj: Object) -> Object:
    """The object without its metadata and status."""
    return {key: value for key, value in obj.items() if key not in ("metadata", "status")}

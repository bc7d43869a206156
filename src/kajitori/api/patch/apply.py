"""Server-side apply (KEP-555): a manager sends the fields that it wants, and owns them.

Fields that it sent before and no longer sends are removed, unless another manager owns them. A field that another
manager owns with a different value is a conflict, unless `force` takes it over.
"""

from collections.abc import Set
from typing import Any

import orjson

from kajitori.api.errors import Conflict
from kajitori.api.meta import Object, annotations_of
from kajitori.api.patch.configuration import check_live, not_convertible
from kajitori.api.patch.field_sets import EMPTY, FieldSet, Path, difference, holds, in_set_order, shown
from kajitori.api.patch.managed_fields import (
    APPLY,
    STRIPPED_FIELDS,
    UPDATE,
    Managers,
    Owned,
    Owner,
    first_apply,
    read_managers,
    release,
    unmanaged,
    write_managers,
)
from kajitori.api.patch.reset_fields import fields_written_here, written_here
from kajitori.api.patch.typed import (
    InvalidList,
    applied_fields,
    compare,
    field_set,
    merge,
    remove,
    with_named_fields,
)
from kajitori.api.resource import Resource
from kajitori.api.schema.conform import conform, empty_object
from kajitori.api.schema.decode_errors import Undecodable
from kajitori.api.schema.nodes import Node
from kajitori.api.schema.structural import resource_node
from kajitori.api.well_known import ANNOTATION_LAST_APPLIED

KUBECTL = "kubectl"
ANNOTATIONS_BYTES_MAX = 256 * 1024


def apply(
    resource: Resource,
    live: Object | None,
    config: Object,
    manager: str,
    now: str,
    *,
    force: bool = False,
    subresource: str = "",
) -> Object:
    """Applies the configuration of `manager` to the live object, which is None if it does not exist yet.

    `config` must have passed `check_configuration`. The result has new managedFields and conforms to the schema, but is
    neither defaulted nor validated. Raises Conflict for fields of other managers, StatusError for a value that does not
    fit its type.
    """
    if live is not None and resource.schema is not None:
        check_live(resource, live)
    node = resource_node(resource)
    base = empty_object(resource) | {"metadata": {}} if live is None else live
    managers = read_managers(base["metadata"].get("managedFields"))
    if live is not None and not managers:
        first_apply(resource, live, managers, now, subresource)
    owner = Owner(manager, APPLY, resource.api_version, subresource)
    before = unmanaged(base)
    last = _take_previous_apply(managers, owner)
    same_version = owner in managers
    fields = fields_written_here(resource, subresource, applied_fields(node, config))
    managers[owner] = Owned(None, last.time if last else "", fields)
    said: Object = merge(node, before, config)
    # The usual apply has all fields of the last one, and so drops none.
    if last is not None and difference(last.document, fields):
        said = _pruned(node, said, managers, last.fields)
    literal = compare(node, before, said)
    # Values are compared as written, not by meaning: 1024Mi conflicts with 1Gi.
    wanted = written_here(resource, subresource, literal.added | literal.modified)
    conflicts = [] if force else _conflicts(managers, owner, wanted)
    if conflicts and manager == KUBECTL:
        its_own = _applied_before(node, before)
        conflicts = [(other, path) for other, path in conflicts if path not in its_own]
    if conflicts:
        raise _conflict(conflicts)
    merged: Object = orjson.loads(orjson.dumps(said))
    merged.setdefault("metadata", {})
    try:
        conform(resource, merged, keep_nulls=True, stored=before if live is not None else None)
    except Undecodable as error:
        raise not_convertible(resource, config, error.conversion) from None
    try:
        changes = literal if merged == said else compare(node, before, merged)
    except InvalidList:  # conforming has dropped the empty key of an item, which is left to validation
        changes = literal
    changed = changes.added | changes.modified | changes.removed | literal.added | literal.modified
    release(managers, written_here(resource, subresource, changed), keep=owner)
    if literal.added or literal.modified or literal.removed or (last is not None and not same_version):
        managers[owner].time = now  # otherwise the entry keeps its time, if it had one
    managers[owner].remove(STRIPPED_FIELDS)
    if manager == KUBECTL:
        _sync_last_applied(merged, config)
    write_managers(merged, managers)
    return merged


def _take_previous_apply(managers: Managers, owner: Owner) -> Owned | None:
    """Returns the fields that this manager applied before, in any API version, or None for its first apply.

    A manager has one entry for all versions, so those for other versions than the owner's are removed from `managers`.
    """
    previous = {
        other: owned
        for other, owned in managers.items()
        if other.manager == owner.manager and other.operation == APPLY and other.subresource == owner.subresource
    }
    for other in previous:
        if other != owner:
            del managers[other]
    entries = list(previous.values())
    if not entries:
        return None
    if len(entries) == 1:
        return entries[0]
    all_fields = frozenset(path for entry in entries for path in entry.fields)
    return Owned(all_fields, max(entry.time for entry in entries))


def _pruned(node: Node, merged: Object, managers: Managers, last: FieldSet) -> Any:
    """The merged object without the fields that the manager applied last time and that no manager owns any more."""
    if not last:
        return merged
    said_before = with_named_fields(node, last)
    held: set[Path] = set()
    for owned in managers.values():
        held |= owned.fields
    there = with_named_fields(node, field_set(node, merged))
    rest = _fields_left(node, remove(node, merged, said_before))
    unheld = there - (rest | with_named_fields(node, frozenset(held)))
    left = _fields_left(node, remove(node, merged, unheld))
    return remove(node, merged, (there - left) & said_before) or {}


def _fields_left(node: Node, document: Any) -> FieldSet:
    return with_named_fields(node, field_set(node, document)) if document else EMPTY


def _conflicts(managers: Managers, owner: Owner, changed: Set[Path]) -> list[tuple[Owner, Path]]:
    others = [(other, owned.document) for other, owned in managers.items() if other != owner]
    found = [(other, path) for other, fields in others for path in changed if holds(fields, path)]
    return sorted(found, key=lambda conflict: (_identity(conflict[0]), in_set_order(conflict[1])))


def _identity(owner: Owner) -> str:
    """The sort key of an owner in the list of conflicts: its JSON form, as upstream sorts them."""
    parts = {"manager": owner.manager, "operation": owner.operation}
    if owner.operation == UPDATE:
        parts["apiVersion"] = owner.api_version
    if owner.subresource:
        parts["subresource"] = owner.subresource
    return orjson.dumps(parts).decode()


def _conflict(conflicts: list[tuple[Owner, Path]]) -> Conflict:
    causes = [
        {
            "reason": "FieldManagerConflict",
            "message": f"conflict with {_shown_owner(owner)}",
            "field": shown(path),
        }
        for owner, path in conflicts
    ]
    if len(conflicts) == 1:
        owner, path = conflicts[0]
        message = f"Apply failed with 1 conflict: conflict with {_shown_owner(owner)}: {shown(path)}"
        return Conflict(message, {"causes": causes})
    by_owner: dict[Owner, list[str]] = {}
    for owner, path in conflicts:
        by_owner.setdefault(owner, []).append(f"- {shown(path)}")
    listed = "\n".join(
        f"conflicts with {_shown_owner(owner)}:\n" + "\n".join(paths) for owner, paths in by_owner.items()
    )
    return Conflict(f"Apply failed with {len(conflicts)} conflicts: {listed}", {"causes": causes})


def _shown_owner(owner: Owner) -> str:
    name = orjson.dumps(owner.manager).decode()
    if owner.subresource:
        name = f'{name} with subresource "{owner.subresource}"'
    return f"{name} using {owner.api_version}" if owner.operation == UPDATE else name


def _applied_before(node: Node, live: Object) -> FieldSet:
    """The fields that kubectl's client-side apply set and that have not changed since. They are no conflicts for it."""
    annotation = annotations_of(live).get(ANNOTATION_LAST_APPLIED)
    if not annotation:
        return EMPTY
    try:
        last_applied = orjson.loads(annotation)
        changes = compare(node, merge(node, live, last_applied), live)
        return field_set(node, last_applied) - changes.modified - changes.removed
    except orjson.JSONDecodeError, InvalidList, AttributeError:
        return EMPTY


def _sync_last_applied(merged: Object, config: Object) -> None:
    """Updates the annotation of kubectl's client-side apply, if the object has one."""
    annotations = merged["metadata"].get("annotations") or {}
    if ANNOTATION_LAST_APPLIED not in annotations:
        return
    metadata = dict(config.get("metadata", {}))
    if (given := metadata.pop("annotations", None)) is not None:
        metadata["annotations"] = {key: value for key, value in given.items() if key != ANNOTATION_LAST_APPLIED}
    text = orjson.dumps({**config, "metadata": metadata}, option=orjson.OPT_SORT_KEYS).decode() + "\n"
    size = sum(len(k) + len(v) for k, v in annotations.items() if k != ANNOTATION_LAST_APPLIED) + len(text)
    if size <= ANNOTATIONS_BYTES_MAX:
        annotations[ANNOTATION_LAST_APPLIED] = text

"""metadata.managedFields: records which manager set which field, on every write (KEP-555).

An entry has the operation Update (a plain write) or Apply (server-side apply). Manager, operation, version and
subresource identify it. An existing object without entries is not tracked until its first server-side apply.
"""

from collections.abc import Iterable
from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.api.patch.field_sets import (
    EMPTY,
    FieldSet,
    difference,
    from_fields_v1,
    holds,
    overlap,
    respelled,
    to_fields_v1,
    united,
)
from kajitori.api.patch.given_managers import is_version, knows, readable
from kajitori.api.patch.reset_fields import nobodys_at_creation, writes_all, written_here
from kajitori.api.patch.typed import MISSING, InvalidList, changed_fields, child_of, compare
from kajitori.api.resource import Resource
from kajitori.api.schema.conform import empty_object
from kajitori.api.schema.structural import resource_node

UPDATE, APPLY = "Update", "Apply"
BEFORE_FIRST_APPLY = "before-first-apply"
UPDATE_MANAGERS_MAX = 10
"""The most Update entries that are kept. If there are more, the oldest are merged into one entry, `ancient-changes`."""
ANCIENT = "ancient-changes"

STRIPPED: FieldSet = frozenset(
    {("f:apiVersion",), ("f:kind",), ("f:metadata",)}
    | {
        ("f:metadata", f"f:{name}")
        for name in (
            "name",
            "namespace",
            "creationTimestamp",
            "selfLink",
            "uid",
            "clusterName",
            "generation",
            "managedFields",
            "resourceVersion",
        )
    }
)
"""Fields that the system sets, so that no manager owns them."""
STRIPPED_FIELDS = to_fields_v1(STRIPPED)
_STRIPPED_METADATA = frozenset(path[1].removeprefix("f:") for path in STRIPPED if len(path) == 2)


class Owner(NamedTuple):
    manager: str
    operation: str
    api_version: str
    subresource: str = ""


class Owned:
    """The fields of one owner. The stored document is only decoded and encoded again if the fields change."""

    __slots__ = ("_document", "_fields", "time")

    def __init__(self, fields: FieldSet | None, time: str = "", document: Object | None = None) -> None:
        self._fields = fields
        self._document = document
        self.time = time

    @property
    def fields(self) -> FieldSet:
        if self._fields is None:
            self._fields = from_fields_v1(self._document or {})
        return self._fields

    def remove(self, fields: Object) -> None:
        """`fields` is a set in fieldsV1 form."""
        self._fields, self._document = None, difference(self.document, fields)

    @property
    def document(self) -> Object:
        if self._document is None:
            self._document = to_fields_v1(self._fields or EMPTY)
        return self._document

    @property
    def empty(self) -> bool:
        return not (self._document if self._document is not None else self._fields)

    def holds_all(self, paths: FieldSet) -> bool:
        if self._document is None:
            return paths <= self.fields
        return all(holds(self._document, path) for path in paths)

    def holds_any(self, paths: FieldSet) -> bool:
        if self._document is None:
            return not paths.isdisjoint(self.fields)
        return any(holds(self._document, path) for path in paths)


Managers = dict[Owner, Owned]


def read_managers(entries: object) -> Managers:
    """Parses managedFields. Unreadable entries are ignored; if an owner has two, the last one counts."""
    found: Managers = {}
    for entry in entries if isinstance(entries, list) else ():
        if not isinstance(entry, dict) or not isinstance(entry.get("fieldsV1"), dict):
            continue
        owner = Owner(
            entry.get("manager", ""),
            entry.get("operation", ""),
            entry.get("apiVersion", ""),
            entry.get("subresource", ""),
        )
        found[owner] = Owned(None, entry.get("time") or "", entry["fieldsV1"])
    return found


def write_managers(obj: Object, managers: Managers) -> None:
    write_entries(obj, managers.items())


def write_entries(obj: Object, owners: Iterable[tuple[Owner, Owned]]) -> None:
    """Writes the entries into an object."""
    if written := entries(owners):
        obj["metadata"]["managedFields"] = written
    else:
        obj["metadata"].pop("managedFields", None)


def entries(owners: Iterable[tuple[Owner, Owned]]) -> list[Object]:
    """The entries in upstream's order: by operation, time, manager, version, subresource. Owners without fields are
    left out."""
    kept = [(owner, owned) for owner, owned in owners if not owned.empty]
    if len(kept) > 1:
        kept.sort(key=lambda pair: (pair[0].operation, pair[1].time, pair[0]))
    return [_entry(owner, owned) for owner, owned in kept]


def _entry(owner: Owner, owned: Owned) -> Object:
    entry: Object = {"manager": owner.manager, "operation": owner.operation, "apiVersion": owner.api_version}
    if not owner.manager:
        del entry["manager"]
    if owned.time:
        entry["time"] = owned.time
    entry["fieldsType"], entry["fieldsV1"] = "FieldsV1", owned.document
    if owner.subresource:
        entry["subresource"] = owner.subresource
    return entry


def unmanaged(obj: Object) -> Object:
    """The object without its managedFields; it shares everything else with the original."""
    if "managedFields" not in obj.get("metadata", ()):
        return obj
    metadata = {**obj["metadata"]}
    del metadata["managedFields"]
    return {**obj, "metadata": metadata}


def update(resource: Resource, new: Object, old: Object | None, manager: str, now: str, subresource: str = "") -> None:
    """Records in the managedFields of `new` what this write changed. `old` is None for a create; `now` is a timestamp.

    Changed fields pass from their owners to `manager`. A client may write managedFields itself: `[{}]` and `[]` clear
    them.
    """
    managers = _starting_point(resource, new, old, subresource)
    if managers is None or (not managers and old is not None):
        new["metadata"].pop("managedFields", None)
        return
    owner = Owner(manager, UPDATE, resource.api_version, subresource)
    for other in list(managers):
        if other.api_version != owner.api_version and not knows(resource, other.api_version):
            del managers[other]
    if old is None and not managers:
        try:
            fields = _fields_of_new(resource, new)
        except InvalidList:
            return
        if fields:
            new["metadata"]["managedFields"] = [_entry(owner, Owned(None, now, fields))]
        return
    live = empty_object(resource) if old is None else unmanaged(old)
    try:
        if not _add(resource, managers, owner, live, unmanaged(new), now):
            _transfer(resource, managers, owner, live, unmanaged(new), now)
    except InvalidList:  # ownership cannot be determined
        new["metadata"].pop("managedFields", None)
        return
    if len(managers) > UPDATE_MANAGERS_MAX:
        _cap(managers)
    write_managers(new, managers)


def differ_only_in_times(after: list[Object], before: list[Object]) -> bool:
    """For two lists of entries, whose order follows the times."""
    has_other_times = [each.get("time") for each in after] != [each.get("time") for each in before]
    return has_other_times and _fields_by_owner(after) == _fields_by_owner(before)


def _fields_by_owner(entries: list[Object]) -> dict[Owner, Object]:
    return {owner: owned.document for owner, owned in read_managers(entries).items()}


def _transfer(resource: Resource, managers: Managers, owner: Owner, live: Object, new: Object, now: str) -> None:
    changes = compare(resource_node(resource), live, new)
    written = written_here(resource, owner.subresource, changes.added | changes.modified)
    _take(managers, owner, written, written_here(resource, owner.subresource, changes.removed), now)


def _add(resource: Resource, managers: Managers, owner: Owner, live: Object, new: Object, now: str) -> bool:
    """Does what `_transfer` does without building sets, for the usual write that removes no field, takes none from
    another manager, and changes none that nobody may own. Returns False for any other."""
    removed: list[str] = []
    fields = changed_fields(resource_node(resource), live, new, removed=removed)
    if removed:
        return False
    if fields is None:
        return True
    if not fields or _has_stripped(fields) or not writes_all(resource, owner.subresource, fields):
        return False
    for other, owned in managers.items():
        if other != owner and overlap(fields, owned.document):
            return False
    before = managers.get(owner)
    managers[owner] = Owned(None, now, united(before.document, fields) if before else fields)
    return True


def _has_stripped(fields: Object) -> bool:
    if "f:apiVersion" in fields or "f:kind" in fields:
        return True
    return "f:metadata" in fields and any(holds(fields, path) for path in STRIPPED)


def _fields_of_new(resource: Resource, new: Object) -> Object:
    """The fields that a create set, without those that no manager owns."""
    fields: Object = {}
    root, empty, nobodys = resource_node(resource), empty_object(resource), nobodys_at_creation(resource)
    for name in sorted(new):
        if name in ("apiVersion", "kind") or f"f:{name}" in nobodys:
            continue
        value = new[name]
        if name == "metadata":
            value = {key: part for key, part in value.items() if key not in _STRIPPED_METADATA}
        found = changed_fields(child_of(root, name), empty.get(name, None if name in root.nulls else MISSING), value)
        if name == "metadata" and found is not None:  # every object has metadata, so nobody owns the whole
            found = {element: below for element, below in found.items() if element != "."} or None
        if found is not None:
            fields[f"f:{name}"] = found
    return fields


def _starting_point(resource: Resource, new: Object, old: Object | None, subresource: str) -> Managers | None:
    """The managers before this write: those that the client sent, or the stored ones. None if an entry's version is
    malformed, which clears them all."""
    stored = old["metadata"].get("managedFields") if old is not None else None
    given = new["metadata"].get("managedFields")
    if given is stored or subresource or given is None or given == stored:
        return read_managers(stored)
    if given in ([{}], []):
        return {}
    if not readable(given):
        return read_managers(stored)
    if not all(is_version(entry["apiVersion"]) for entry in given):
        return None
    return read_managers([{**entry, "fieldsV1": respelled(entry.get("fieldsV1") or {})} for entry in given])


def _take(managers: Managers, owner: Owner, written: FieldSet, gone: FieldSet, now: str) -> None:
    taken, before = written - STRIPPED, managers.get(owner)
    if taken and before is not None and before.holds_all(taken) and not before.holds_any(gone):
        release(managers, taken | gone, keep=owner)
        before.time = now
        return
    release(managers, taken | gone)
    if taken:
        before = managers.get(owner)
        managers[owner] = Owned(taken | (before.fields if before else EMPTY), now)


def release(managers: Managers, fields: FieldSet, *, keep: Owner | None = None) -> None:
    """Takes these fields from every manager but `keep`, and removes managers that have none left."""
    for owner in list(managers):
        if owner == keep:
            continue
        owned = managers[owner]
        if owned.holds_any(fields):
            owned.remove(to_fields_v1(fields))
            if owned.empty:
                del managers[owner]


def _cap(managers: Managers) -> None:
    updaters = sorted((owned.time, owner) for owner, owned in managers.items() if owner.operation == UPDATE)
    excess = len(updaters) - UPDATE_MANAGERS_MAX
    if excess <= 0:
        return
    for time, owner in updaters[: excess + 1]:
        ancient = Owner(ANCIENT, UPDATE, owner.api_version)
        fields = managers.pop(owner).fields
        known = managers.get(ancient)
        managers[ancient] = Owned(fields | (known.fields if known else EMPTY), time)


def first_apply(resource: Resource, live: Object, managers: Managers, now: str, subresource: str = "") -> None:
    """Starts to track an object at its first server-side apply. The fields that it has and that this endpoint writes go
    to `before-first-apply`."""
    changes = compare(resource_node(resource), empty_object(resource), unmanaged(live))
    held = written_here(resource, subresource, changes.added | changes.modified)
    _take(managers, Owner(BEFORE_FIRST_APPLY, UPDATE, resource.api_version, subresource), held, EMPTY, now)

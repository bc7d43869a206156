"""Records the history of one run: the lifetime of each object, and the operator's writes."""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import orjson

from kajitori.api.meta import Object, controller_kind_of, controller_of, is_deleting, status_of
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.store.documents import ROOT, SEALED, prefix_of
from kajitori.explore.runs.activity import PERIODIC_KEYS
from kajitori.explore.verdict.keys import Key, key_of
from kajitori.explore.verdict.loops import Attempt
from kajitori.explore.verdict.losses import Lifetime, Moment
from kajitori.explore.verdict.points import ANY_NAME, Write
from kajitori.storage.interface import Event, Record, Storage

ATTEMPTS_MAX = 20_000
"""Older attempts are dropped. Only the last seconds of a run are searched for loops."""


@dataclass(frozen=True, slots=True)
class Child:
    resource: Resource
    obj: Object

    @property
    def deletion(self) -> Write:
        return Write("delete", self.resource.plural, key_of(self.obj).name)


@dataclass(frozen=True, slots=True)
class _Change:
    """A write of the operator that had an effect, at one of `revisions`. Other clients may have the others."""

    write: Write
    key: Key
    revisions: range

    def includes(self, key: Key) -> bool:
        # A request for a Namespace has that namespace, although the object has none.
        is_in_place = self.key.kind == key.kind and key.namespace in (self.key.namespace, "")
        return is_in_place and self.key.name in (key.name, ANY_NAME)


@dataclass(slots=True)
class _Span:
    """The revisions at which the object of a storage key was created, and marked for deletion or removed."""

    stored_key: str
    created: int
    controller_kind: str | None
    deleted: int | None = None


class Recorder:
    """It reads the storage, so that it also sees what the garbage collector deletes."""

    def __init__(self, storage: Storage) -> None:
        self.attempts: deque[Attempt] = deque(maxlen=ATTEMPTS_MAX)
        self._storage = storage
        self._changes: list[_Change] = []
        self._changes_at = defaultdict[int, list[_Change]](list)
        """For each revision, the changes that may have made it."""
        self._step_revisions: list[int] = []
        """The last revision before each write of the test."""
        self._spans: list[_Span] = []
        self._alive: dict[str, _Span] = {}

    async def follow(self) -> None:
        page = await self._storage.scan(ROOT)
        for record in page.records:
            self._begin_span(record)
        async for event in self._storage.watch(ROOT, page.revision):
            if event.previous is None and event.record is not None:
                self._begin_span(event.record)
            elif event.key in self._alive and _is_deletion(event):
                self._alive.pop(event.key).deleted = event.revision

    def _begin_span(self, record: Record) -> None:
        if not record.key.startswith(PERIODIC_KEYS):
            self._alive[record.key] = _Span(record.key, record.created, _read_controller_kind(record.value))
            self._spans.append(self._alive[record.key])

    async def record_step(self) -> None:
        """Call it just before a write of the test."""
        self._step_revisions.append(await self._storage.revision())

    async def record_attempt(self, attempt: Attempt, revision_before: int) -> None:
        """Call it just after a write of the operator."""
        self.attempts.append(attempt)
        if attempt.has_effect:
            revisions = range(revision_before + 1, await self._storage.revision() + 1)
            change = _Change(attempt.write, attempt.key, revisions)
            self._changes.append(change)
            for revision in revisions:
                self._changes_at[revision].append(change)

    def list_lifetimes(self, registry: Registry) -> list[Lifetime]:
        resources = _index_by_prefix(registry)
        return [self._describe_span(span, _parse_key(span.stored_key, resources)) for span in self._spans]

    def _describe_span(self, span: _Span, key: Key) -> Lifetime:
        lifetime = Lifetime(
            key,
            self._moment_of(span.created),
            controller_kind=span.controller_kind,
            is_from_operator=self._is_from_operator(span, key),
        )
        if span.deleted is None:
            return lifetime
        deleted = self._moment_of(span.deleted)
        for change in self._find_changes(key, span.deleted):
            if change.write.verb.startswith("delete"):
                return replace(lifetime, deleted=deleted, write=change.write, is_direct=True)
        earlier = [change for change in self._changes if change.revisions.start <= span.deleted]
        # A changed owner reference makes the garbage collector delete an object, several writes later.
        own = [change for change in earlier if change.key == key and change.revisions.start > span.created]
        suspects = [change for change in own if self._moment_of(change.revisions.start).step == deleted.step] or earlier
        return replace(lifetime, deleted=deleted, write=suspects[-1].write if suspects else None)

    def _is_from_operator(self, span: _Span, key: Key) -> bool:
        return bool(self._find_changes(key, span.created))

    def _find_changes(self, key: Key, revision: int) -> list[_Change]:
        """The changes that may have written the object at this revision."""
        return [change for change in self._changes_at.get(revision, ()) if change.includes(key)]

    def _moment_of(self, revision: int) -> Moment:
        return Moment(bisect_left(self._step_revisions, revision), revision)

    def list_written(self, registry: Registry) -> set[Key]:
        """The objects that the operator has created, changed or deleted."""
        resources = _index_by_prefix(registry)
        written = {change.key for change in self._changes if change.key.name != ANY_NAME}
        # The request for an object with a generated name does not have that name.
        for span in self._spans:
            key = _parse_key(span.stored_key, resources)
            if self._is_from_operator(span, key):
                written.add(key)
        return written

    def list_children(self, registry: Registry, objects: Sequence[Object]) -> list[Child]:
        """The objects that the operator created and should create again, oldest first."""
        resources = _index_by_prefix(registry)
        candidates = {key_of(obj): obj for obj in objects if _should_be_recreated(obj)}
        children = []
        for span in self._alive.values():
            key = _parse_key(span.stored_key, resources)
            if key in candidates and self._is_from_operator(span, key):
                children.append(Child(resources[_prefix_in(span.stored_key)], candidates[key]))
        return children


def _should_be_recreated(obj: Object) -> bool:
    if controller_of(obj) is None or is_deleting(obj):
        return False
    if obj["kind"] == "PersistentVolumeClaim":
        # It stays while a pod uses it, and a new one would not repair the data.
        return False
    # Work that is done need not be done again.
    has_ended = obj["kind"] == "Pod" and status_of(obj).get("phase") in ("Succeeded", "Failed")
    return obj["kind"] != "Job" and not has_ended


def _read_controller_kind(value: bytes) -> str | None:
    """None also for an encrypted object."""
    if value.startswith(SEALED) or b'"ownerReferences"' not in value:
        return None
    return controller_kind_of(orjson.loads(value))


def _is_deletion(event: Event) -> bool:
    """The deletion of an encrypted object shows only when its finalizers are gone."""
    if event.record is None:
        return True
    value = event.record.value
    return not value.startswith(SEALED) and b'"deletionTimestamp"' in value and is_deleting(orjson.loads(value))


def _index_by_prefix(resources: Iterable[Resource]) -> dict[str, Resource]:
    return {prefix_of(resource): resource.stored_as or resource for resource in resources if "watch" in resource.verbs}


def _prefix_in(stored_key: str) -> str:
    group, plural, *_ = stored_key.removeprefix(ROOT).split("/")
    return f"{ROOT}{group}/{plural}/"


def _parse_key(stored_key: str, resources: dict[str, Resource]) -> Key:
    """If the CRD is gone, the plural stands for the kind."""
    prefix = _prefix_in(stored_key)
    namespace, _, name = stored_key.removeprefix(prefix).rpartition("/")
    kind = resources[prefix].kind if prefix in resources else prefix.split("/")[-2]
    return Key(kind, namespace, name)

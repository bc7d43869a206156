"""The dependencies of every verb, and the encoding of objects to and from the datastore."""

import random
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

import orjson

from kajitori.api.errors import BadRequest, NotFound, StatusError
from kajitori.api.meta import Object
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.api.values.go_text import quoted
from kajitori.apiserver.memory_budget import MemoryBudget
from kajitori.apiserver.offload import Offloader
from kajitori.apiserver.requests.hooks import RestHooks
from kajitori.apiserver.requests.interfaces import AdmissionPlugin, Authorizer
from kajitori.apiserver.requests.origin import Notes, Origin
from kajitori.apiserver.rest.copies import Copies
from kajitori.apiserver.rest.idle_encoder import IdleEncoder
from kajitori.apiserver.rest.raw_bytes import keep_raw_bytes
from kajitori.apiserver.store.documents import encode, in_version, key_in_store, stored_resource, with_revision
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.randomness import BlockRandom
from kajitori.storage.interface import Conflict, Delete, Key, Put, Revision, Storage

WATCH_TIMEOUT_S = 1800
HookTable = Mapping[tuple[str, str], Sequence[RestHooks]]
"""The hooks of each kind, by the group and the plural name of its stored version."""


@dataclass(slots=True)
class Backend:
    """The dependencies of every verb: the store, the watch cache, admission, hooks and the clock."""

    storage: Storage
    cache: WatchCache
    registry: Registry
    clock: Clock
    rng: random.Random = field(default_factory=BlockRandom)
    authorizer: Authorizer | None = None
    """Checks a further permission that a request turns out to need, such as `create` for an apply. None allows all."""
    admission: Sequence[AdmissionPlugin] = ()
    hooks: HookTable = field(default_factory=dict)
    stale: Collection[str] = ()
    """The keys of records that an update must rewrite even if the object is unchanged, because their stored form is
    outdated.
    """
    offloader: Offloader = field(default_factory=Offloader)
    tracks_fields: bool = True
    """Whether a created object gets managedFields. Without them, it has none until its first server-side apply."""
    watch_timeout_s: float = WATCH_TIMEOUT_S
    """A watch without its own timeout ends after one to two times this."""
    copies: Copies = field(default_factory=Copies)
    notes: Notes | None = None
    """Encodes the origin of each write for the change journal. None if no journal is kept."""
    budget: MemoryBudget = field(default_factory=lambda: MemoryBudget(SystemClock()))
    idle_encoder: IdleEncoder = field(init=False)

    def __post_init__(self) -> None:
        self.idle_encoder = IdleEncoder(self.cache, self.clock, self.offloader)

    def hooks_of(self, resource: Resource) -> Sequence[RestHooks]:
        stored = stored_resource(resource)
        return self.hooks.get((stored.group, stored.plural), ())


@dataclass(slots=True)
class Current:
    """The state of an object that a write starts from.

    `body` is the stored JSON with its resourceVersion. `shown` is set only for kinds with a conversion webhook: it is
    the same object, converted to the request's API version.
    """

    body: bytes
    revision: int
    shown: bytes | None = None
    decoded: Object | None = None
    """The result of `decode`, where it is known before the first attempt."""

    def decode(self, resource: Resource) -> Object:
        """Return the object in the API version of `resource`, as a copy that the caller may change."""
        # `resource.shown` converts stored JSON to this version. The last write's response has cached its result.
        if self.shown is None and resource.shown is not None:
            converted: Object = orjson.loads(resource.shown(self.body))
            return converted
        return in_version(resource, orjson.loads(self.shown or self.body))


async def stored_bytes(
    backend: Backend, resource: Resource, obj: Object, sent: bytes = b"", stored: bytes = b""
) -> bytes:
    """Encode an object in the version in which its kind is stored. This removes the resourceVersion from `obj`.

    Its raw extensions keep the bytes that they have in `sent`, the request's body, or in the `stored` object.
    """
    if resource.stored_as is not None:
        # `encode` would remove it only from the converted object.
        obj["metadata"].pop("resourceVersion", None)
        converted = resource.to_stored(obj) if resource.to_stored is not None else {**obj}
        version = resource.stored_as
        converted["kind"], converted["apiVersion"] = version.kind, version.api_version
        return encode(version, converted)
    value = encode(resource, obj)
    if resource.has_raw_extensions:
        return await backend.offloader.run(len(sent) + len(stored), keep_raw_bytes, resource, value, sent, stored)
    return value


async def put(backend: Backend, key: Key, value: bytes, expect: Revision, origin: Origin | None) -> Revision:
    """Store an object's bytes if the key is still at revision `expect`, and return the new revision.

    `origin` says who made the write, for the journal. Raises storage's Conflict.
    """
    note = backend.notes.of(origin) if backend.notes is not None else b""
    return await backend.storage.commit(Put(key, value, note), expect)


async def remove(backend: Backend, key: Key, expect: Revision, origin: Origin | None) -> Revision:
    """Delete a record if the key is still at revision `expect`, and return the new revision.

    `origin` says who made the write, for the journal. Raises storage's Conflict.
    """
    note = backend.notes.of(origin) if backend.notes is not None else b""
    return await backend.storage.commit(Delete(key, note), expect)


def shown_bytes(resource: Resource, value: bytes, revision: int, obj: Object) -> bytes:
    """Return the body of the response to a write that has stored `value` at `revision`.

    It is what a later read returns: the stored object with its resourceVersion, in the request's API version.
    """
    if resource.stored_as is None:
        stored = with_revision(value, revision)
        show = resource.shown_after_write or resource.shown  # None if the kind is served exactly as it is stored
        return stored if show is None else show(stored)
    # The kind is stored in another API version, so the stored document is converted back.
    obj["metadata"]["resourceVersion"] = str(revision)
    return orjson.dumps(in_version(resource, orjson.loads(with_revision(value, revision))))


def cached(backend: Backend, resource: Resource, namespace: str, name: str) -> Current | None:
    """Return the object's state from the watch cache, which can lag behind the store; None if it is not there."""
    key = f"{namespace}/{name}" if resource.namespaced else name
    entry = backend.cache.kind(resource).get(key)
    if entry is None:
        return None
    return Current(entry.body, entry.revision)


async def newest(backend: Backend, resource: Resource, namespace: str, name: str) -> Current | None:
    """The object's state in the store itself; None if it does not exist."""
    record = await backend.storage.read(key_in_store(resource, namespace, name))
    return Current(with_revision(record.value, record.modified), record.modified) if record is not None else None


async def confirm(backend: Backend, resource: Resource, namespace: str, name: str, revision: int) -> None:
    """Raise the store's Conflict unless `revision` is the object's newest.

    A request that writes nothing has no compare-and-swap, and could otherwise succeed on a stale cached state.
    """
    # A cache that has every committed write saves the read from the store.
    if backend.cache.is_caught_up:
        now = cached(backend, resource, namespace, name)
        if now is not None and now.revision == revision:
            return
    key = key_in_store(resource, namespace, name)
    record = await backend.storage.read(key)
    if record is None or record.modified != revision:
        raise Conflict(key, record)


class Missing(NotFound):
    """The object that the request names does not exist. A missing object that it refers to raises a plain NotFound."""


def not_found(resource: Resource, name: str) -> StatusError:
    """Return the error for a missing object: NotFound, or BadRequest if the name is not a valid path segment."""
    if name in (".", ".."):
        return BadRequest(f"Name parameter invalid: {quoted(name)}: may not be '{name}'")
    if "%" in name:
        return BadRequest(f"Name parameter invalid: {quoted(name)}: may not contain '%'")
    return Missing.of(resource.group, resource.plural, name)

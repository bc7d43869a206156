"""The `Objects` protocol: internal access to decoded objects, without authentication and admission."""

from collections.abc import Callable, Iterable, Mapping

import orjson

from kajitori.api.errors import Conflict as StatusConflict
from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, ObjectKey
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.requests.interfaces import Change, User, Watcher
from kajitori.apiserver.requests.origin import Origin
from kajitori.apiserver.rest import creating, deleting, updating
from kajitori.apiserver.rest import metadata as object_meta
from kajitori.apiserver.rest.backend import Backend, Current, cached, newest, not_found
from kajitori.apiserver.rest.deletion_options import DeleteOptions
from kajitori.apiserver.rest.generations import content_of
from kajitori.apiserver.store.documents import in_version, with_revision
from kajitori.storage.interface import Conflict

SERVER = User("system:apiserver", ("system:masters",))


class ObjectStore:
    """The API server's own access to objects. It runs hooks, but neither authorization nor admission."""

    def __init__(self, backend: Backend, *, has_siblings: bool = False) -> None:
        self._backend = backend
        self._has_siblings = has_siblings

    @property
    def shared(self) -> bool:
        """Whether other API servers may write to the same store. Only then is its newest revision unknown here."""
        return self._backend.storage.known_revision() is None

    @property
    def has_other_writers(self) -> bool:
        return self._has_siblings or self.shared

    async def caught_up(self) -> None:
        await self._backend.cache.caught_up()

    async def get(self, resource: Resource, name: str, namespace: str = "") -> Object:
        current = await newest(self._backend, resource, namespace, name)
        if current is None:
            raise not_found(resource, name)
        return current.decode(resource)

    def cached(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        key = f"{namespace}/{name}" if resource.namespaced else name
        entry = self._backend.cache.kind(resource).get(key)
        if entry is None:
            return None
        if resource.stored_as is None:
            return entry.object
        # Conversion to another version changes its argument, so it must not get the cache's shared object.
        return in_version(resource, entry.copy())

    def cached_labels(self, resource: Resource, name: str) -> Mapping[str, str]:
        entry = self._backend.cache.kind(resource).get(name)
        return entry.labels if entry is not None else {}

    def cached_list(self, resource: Resource, namespace: str = "") -> Iterable[Object]:
        kind = self._backend.cache.kind(resource)
        if not len(kind):
            return ()
        entries = kind.range(namespace)
        if resource.stored_as is None:
            return [entry.object for entry in entries]
        return [in_version(resource, entry.copy()) for entry in entries]

    async def create(self, resource: Resource, obj: Object) -> Object:
        obj = {**obj, "metadata": {**obj["metadata"]}}
        namespace = obj["metadata"].get("namespace") or ""
        if resource.default is not None:
            resource.default(obj)
        # `prepare` drops the status that a client sends, but the server's own code may set one.
        status = obj.get("status")

        async def validate_and_store(new: Object) -> bytes:
            creating.prepare(self._backend, resource, new, namespace)
            if status is not None and not new.get("status"):
                new["status"] = status
            creating.check(resource, new)
            return await creating.store(self._backend, resource, new, WriteContext(SERVER))

        created: Object = orjson.loads(await creating.retry_generated_name(resource, obj, validate_and_store))
        return created

    async def update(
        self,
        resource: Resource,
        name: str,
        namespace: str,
        change: Change,
        *,
        keep_generation: bool = False,
        origin: Origin | None = None,
    ) -> Object:
        body = await self._update(resource, name, namespace, change, keep_generation, origin)
        return orjson.loads(body)  # type: ignore[no-any-return]

    async def change(
        self,
        resource: Resource,
        name: str,
        namespace: str,
        change: Change,
        *,
        keep_generation: bool = False,
        origin: Origin | None = None,
        copies: bool = False,
    ) -> None:
        await self._update(resource, name, namespace, change, keep_generation, origin, copies)

    async def _update(
        self,
        resource: Resource,
        name: str,
        namespace: str,
        change: Change,
        keep_generation: bool,
        origin: Origin | None,
        copies: bool = False,
    ) -> bytes:
        """Apply `change` to the object and store the result. After a conflict, start again with the newest state."""
        current, is_from_store = cached(self._backend, resource, namespace, name), False
        write = WriteContext(SERVER, origin=origin)
        for _ in range(updating.PATCH_ATTEMPTS):
            if current is None and not is_from_store:
                current, is_from_store = await newest(self._backend, resource, namespace, name), True
            if current is None:
                raise not_found(resource, name)
            old = current.decode(resource)
            try:
                # `old` must stay unchanged. Unless `change` makes its own copy (`copies`), it gets a second decoded
                # object.
                new = change(old if copies else current.decode(resource))
            except StatusError:
                if is_from_store:
                    raise
                current = None  # the cached state may be old: decide again on the store's
                continue
            object_meta.keep_server_fields(new, old)
            tracks_generation = resource.counts_generation and not keep_generation
            if tracks_generation and content_of(new) != content_of(old):
                new["metadata"]["generation"] = old["metadata"].get("generation", 0) + 1
            try:
                return await updating.commit(self._backend, resource, new, old, current, write)
            except Conflict as conflict:
                record = conflict.current
                current = Current(with_revision(record.value, record.modified), record.modified) if record else None
                is_from_store = True
        raise StatusConflict.modified(resource.group, resource.plural, name)

    async def delete(
        self,
        resource: Resource,
        name: str,
        namespace: str = "",
        *,
        uid: str = "",
        resource_version: str = "",
        policy: str = "",
        grace_period_s: int | None = None,
        origin: Origin | None = None,
    ) -> Object:
        options = DeleteOptions(grace_period_s, policy, uid or None, resource_version or None)
        deletion = deleting.Deletion(resource, namespace, name, options, WriteContext(SERVER, origin=origin))
        deleted = await deleting.delete_object(self._backend, deletion)
        return orjson.loads(deleted.body)  # type: ignore[no-any-return]

    def subscribe(self, resource: Resource, watcher: Watcher) -> Callable[[], None]:
        if resource.stored_as is None:
            return self._backend.cache.kind(resource).subscribe(watcher)

        def convert(type: str, obj: Object) -> None:
            watcher(type, in_version(resource, {**obj}))

        return self._backend.cache.kind(resource).subscribe(convert)

    def subscribe_to_object(
        self, resource: Resource, key: ObjectKey, changed: Callable[[], None]
    ) -> Callable[[], None]:
        path = f"{key.namespace}/{key.name}" if resource.namespaced else key.name
        return self._backend.cache.kind(resource).subscribe_to_key(path, changed)

    def end_watches(self, resource: Resource) -> None:
        for watcher in self._backend.cache.kind(resource).watchers():
            watcher.close()

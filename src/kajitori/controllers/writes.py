"""Writes objects, then waits until the cache shows the write, so that a controller never plans with data older than its
own last write.

Upstream counts "expectations" for the same purpose. Only one worker at a time works on a key, so waiting inside
`reconcile` is enough, and a stale cache can neither duplicate a creation nor repeat a deletion.
"""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Sequence
from functools import partial
from typing import Any

from kajitori.api.errors import NotFound, Timeout
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, labels_of, namespace_of, status_of, uid_of
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache, Informer
from kajitori.client.interface import Client, Disconnected, PatchType, WatchEventType
from kajitori.controllers.lost_responses import LostResponses
from kajitori.kit.clock import Clock
from kajitori.kit.deadlines import Deadlines
from kajitori.kit.numbers import unsigned

# After this time the watch is late or broken. The controller continues, and a conflict or an existing name prevents
# duplicates.
CACHE_WAIT_MAX_S = 10.0
# Nothing else prevents duplicates of objects with generated names, so these get five minutes, as upstream's do.
UNSEEN_WAITS_MAX = 30


class Writes:
    """The client's writes. For kinds that have an informer here, each write waits until the cache shows it."""

    def __init__(self, client: Client, cache: Cache, clock: Clock) -> None:
        self._client = client
        self._cache = cache
        self._lost = LostResponses(client, clock, self.see)
        self._deadlines = Deadlines(clock, CACHE_WAIT_MAX_S)
        self.under_way = 0
        """The number of writes that the server has not acknowledged yet."""
        self._informers: dict[Hashable, Informer] = {}
        self._waiting: dict[
            tuple[Hashable, ObjectKey], list[tuple[Callable[[Object | None], bool], asyncio.Future[bool]]]
        ]
        self._waiting = {}

    def watch(self, resource: Resource, informer: Informer) -> None:
        """Register the informer of a kind; a second call does nothing."""
        kind = _kind(resource)
        if kind in self._informers:
            return
        self._informers[kind] = informer
        informer.subscribe(partial(self._seen, kind))

    def forget(self, informer: Informer) -> None:
        """Unregister an informer that has stopped, unless another one has replaced it for its kind."""
        if self._informers.get(kind := _kind(informer.resource)) is informer:
            del self._informers[kind]

    async def _count_in_flight[T](self, write: Awaitable[T]) -> T:
        self.under_way += 1
        try:
            return await write
        finally:
            self.under_way -= 1

    async def create(self, resource: Resource, obj: Object, namespace: str | None = None) -> Object:
        """Create an object, and return it as stored."""
        created = await self.create_unseen(resource, obj, namespace)
        await self.see(resource, [created])
        return created

    async def create_unseen(self, resource: Resource, obj: Object, namespace: str | None = None) -> Object:
        """Create an object without waiting for the cache. Pass the results to `see` before you read it again."""
        try:
            return await self._count_in_flight(self._client.create(resource, obj, namespace))
        except Disconnected, Timeout:
            # The object may have been created anyway; with a generated name the next round would create a second one.
            if _kind(resource) in self._informers and labels_of(obj):
                await self._lost.see_all_like(resource, obj, namespace or namespace_of(obj) or None)
            raise

    async def see(self, resource: Resource, created: Sequence[Object]) -> None:
        """Wait until the cache contains the `created` objects, or until a timeout.

        A watch delivers events in order, so it is enough to wait for the newest object.
        """
        if created:
            newest = max(created, key=revision_of)
            # Only this wait prevents a duplicate of an object with a generated name, so it is repeated.
            attempts = UNSEEN_WAITS_MAX if newest["metadata"].get("generateName") else 1
            for _ in range(attempts):
                if await self._shown(resource, newest):
                    return

    async def _shown(self, resource: Resource, obj: Object) -> bool:
        """Wait until the cache shows a creation. False if that takes too long."""
        informer = self._informers.get(_kind(resource))
        # The cache may have passed this version, and the object may already be gone again.
        if informer is None or 0 < revision_of(obj) <= (unsigned(informer.resource_version) or 0):
            return True
        return await self._until(resource, obj, lambda cached: _at_least(cached, obj))

    async def update(self, resource: Resource, obj: Object, *, subresource: str | None = None) -> Object:
        """Replace an object, and return it as stored."""
        updated = await self._count_in_flight(self._client.update(resource, obj, subresource=subresource))
        await self._until(resource, updated, lambda cached: cached is None or _at_least(cached, updated))
        return updated

    async def update_status(self, resource: Resource, obj: Object, status: Object) -> Object:
        """Write `status` if it differs from that of `obj`. Returns the newest object."""
        if status_of(obj) == status:
            return obj
        return await self.update(resource, {**obj, "status": status}, subresource="status")

    async def patch(
        self,
        resource: Resource,
        obj: Object,
        patch: Any,
        *,
        patch_type: PatchType = PatchType.MERGE,
        subresource: str | None = None,
    ) -> Object:
        """Patch the object, and wait until the cache shows the change or the object's deletion."""
        key = key_of(obj)
        # With the uid in the patch, the server rejects it if the object was replaced by another of the same name.
        if isinstance(patch, dict) and (uid := obj["metadata"].get("uid")):
            patch = {**patch, "metadata": {"uid": uid, **patch.get("metadata", {})}}
        patched = await self._count_in_flight(
            self._client.patch(
                resource, key.name, patch, key.namespace or None, patch_type=patch_type, subresource=subresource
            )
        )
        await self._until(resource, patched, lambda cached: cached is None or _at_least(cached, patched))
        return patched

    async def delete(
        self,
        resource: Resource,
        obj: Object,
        *,
        propagation: str = "",
        grace_period_s: int | None = None,
        if_unchanged: bool = False,
    ) -> bool:
        """Delete exactly this object (by uid). False when it was already gone. With `if_unchanged`, raises Conflict
        when the server has a newer version."""
        key = key_of(obj)
        try:
            await self._count_in_flight(
                self._client.delete(
                    resource,
                    key.name,
                    key.namespace or None,
                    uid=uid_of(obj),
                    resource_version=obj["metadata"]["resourceVersion"] if if_unchanged else "",
                    propagation=propagation,
                    grace_period_s=grace_period_s,
                )
            )
        except NotFound:
            # The cache still has it, so the next round would repeat this request at once.
            await self._until(resource, obj, lambda cached: cached is None or uid_of(cached) != uid_of(obj))
            return False
        # An object with finalizers or a grace period stays in the cache, so a begun deletion is enough.
        await self._until(
            resource, obj, lambda cached: cached is None or uid_of(cached) != uid_of(obj) or is_deleting(cached)
        )
        return True

    def _seen(self, kind: Hashable, _event: WatchEventType, obj: Object, _old: Object | None) -> None:
        """Wake the writes that wait for this change."""
        if not self._waiting:
            return
        key = key_of(obj)
        for satisfied, future in self._waiting.get((kind, key), ()):
            if not future.done() and satisfied(self._informers[kind].get(key)):
                future.set_result(True)

    async def _until(self, resource: Resource, obj: Object, satisfied: Callable[[Object | None], bool]) -> bool:
        """Wait until `satisfied` is true for the cached object, which is None if absent. Returns False on a timeout."""
        kind, key = _kind(resource), key_of(obj)
        informer = self._informers.get(kind)
        if informer is None or satisfied(informer.get(key)):
            return True
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        waiter = (satisfied, future)
        self._waiting.setdefault((kind, key), []).append(waiter)

        def give_up() -> None:
            if not future.done():
                future.set_result(False)

        self._deadlines.add(give_up)
        try:
            return await future
        finally:
            self._deadlines.discard(give_up)
            waiters = self._waiting[kind, key]
            waiters.remove(waiter)
            if not waiters:
                del self._waiting[kind, key]


def _kind(resource: Resource) -> Hashable:
    return (resource.group, resource.version, resource.plural)


def revision_of(obj: Object) -> int:
    """The resourceVersion as a number. Since v1.35 upstream guarantees that these are comparable within a kind."""
    text = obj["metadata"].get("resourceVersion") or "0"
    return unsigned(text) or 0


def _at_least(cached: Object | None, written: Object) -> bool:
    """Whether the cached object is at least as new as the `written` one, or is another object with its name."""
    return cached is not None and (uid_of(cached) != uid_of(written) or revision_of(cached) >= revision_of(written))

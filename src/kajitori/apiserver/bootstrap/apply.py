"""Writes missing bootstrap objects at every start."""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address

from kajitori.api.errors import AlreadyExists, Conflict, NotFound
from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.resource import Resource
from kajitori.apiserver.bootstrap import cluster, flowcontrol, policy
from kajitori.apiserver.bootstrap.administrators import bind_administrators
from kajitori.apiserver.bootstrap.cluster import ClusterFacts
from kajitori.apiserver.bootstrap.endpoints import published
from kajitori.apiserver.requests.interfaces import Objects

Reconcile = Callable[[Object, Object], Object]
"""(found, wanted) -> the object to store, or `found` itself if nothing has to change."""


async def bootstrap(objects: Objects, facts: ClusterFacts) -> None:
    """Creates or updates all bootstrap objects. The writes run concurrently, so that the store can commit them
    together."""
    await ensure(objects, cluster.namespaces(), _as_it_is)
    # Without nodes it is a loopback address, and no pod needs it. With a shared store, see `server_registration`.
    publishes = not objects.shared and not ip_address(facts.address).is_loopback
    await asyncio.gather(
        ensure(objects, policy.policy(pod_groups=facts.has_pod_groups), policy.reconciled),
        ensure(objects, flowcontrol.flow_control(), flowcontrol.reconciled),
        ensure(objects, cluster.defaults(facts), _as_it_is),
        ensure(objects, cluster.volume_classes(facts, objects.cached_list(STORAGE_CLASS)), _as_it_is),
        ensure(objects, cluster.own(facts), content),
        *((ensure(objects, published((facts.address,), facts.port), content),) if publishes else ()),
        *((bind_administrators(objects, facts.administrators),) if facts.administrators else ()),
        *(_retire(objects, resource, name) for resource, name in policy.RETIRED),
    )


async def _retire(objects: Objects, resource: Resource, name: str) -> None:
    found = objects.cached(resource, name)
    if found is not None and policy.is_ours(found):
        with suppress(Conflict, NotFound):  # it was deleted or replaced through another API server
            await objects.delete(resource, name, uid=uid_of(found))


async def ensure(objects: Objects, wanted: Iterable[tuple[Resource, Object]], reconcile: Reconcile) -> None:
    """Create the objects that are missing, and update those that `reconcile` changes."""
    await asyncio.gather(*_writes(objects, wanted, reconcile))


def _writes(
    objects: Objects, wanted: Iterable[tuple[Resource, Object]], reconcile: Reconcile
) -> Iterator[asyncio.Future[None]]:
    for resource, obj in wanted:
        found = objects.cached(resource, name_of(obj), namespace_of(obj))
        if found is None:
            yield asyncio.ensure_future(_create(objects, resource, obj))
        elif reconcile(found, obj) is not found:
            yield asyncio.ensure_future(_update(objects, resource, obj, reconcile))


async def _create(objects: Objects, resource: Resource, obj: Object) -> None:
    try:
        await objects.create(resource, obj)
    except AlreadyExists:
        # Another API server of the same store created it first.
        return


async def _update(objects: Objects, resource: Resource, obj: Object, reconcile: Reconcile) -> None:
    await objects.update(resource, name_of(obj), namespace_of(obj), lambda found: reconcile(found, obj))


def _as_it_is(found: Object, wanted: Object) -> Object:
    return found


_IMMUTABLE = ("apiVersion", "kind", "metadata", "status")


def content(found: Object, wanted: Object) -> Object:
    """Takes over all wanted fields except metadata and status. Fields that the API has added, as in a Service, stay."""
    after = dict(found)
    for field, value in wanted.items():
        if field in _IMMUTABLE:
            continue
        present = found.get(field)
        after[field] = {**present, **value} if isinstance(present, dict) and isinstance(value, dict) else value
    return found if after == found else after

"""A copy of some resources in memory, kept current by list and watch, that reconcilers read from.

`Cache.informer(resource)` declares interest, `run` keeps every informer current, `synced` waits until each has listed
once.
"""

import asyncio
import logging
import random
from collections.abc import Callable, Hashable, Iterable

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.client.informer import Informer, Trim, without_managers
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock, within

_Identity = tuple[str, str, str, str | None, str, str, Hashable]

FRESH_S = 1.0
"""For this long after the initial lists, `catch_up` does not repeat them."""
CATCH_UP_S = 30.0
_METADATA_READERS = object()
"""The owner of the informers that have only metadata."""

logger = logging.getLogger(__name__)


class Cache:
    """Holds the informers of a process. Components that ask for the same resource and selectors share one informer."""

    def __init__(
        self, client: Client, clock: Clock, rng: random.Random | None = None, *, trim: Trim | None = None
    ) -> None:
        """Make an empty cache. `trim` returns the part of each object that is kept."""
        self._trim = trim
        self._client = client
        self._clock = clock
        self._rng = rng or random.Random()
        self._informers: dict[_Identity, Informer] = {}
        self._tasks: dict[_Identity, asyncio.Task[None]] = {}
        self._group: asyncio.TaskGroup | None = None
        self._initial: list[_Identity] = []
        """The informers that were declared before `run`, and whose first list has arrived."""
        self._initial_listed_at_s = 0.0
        self.on_drop: list[Callable[[Informer], None]] = []

    def informer(
        self,
        resource: Resource,
        *,
        namespace: str | None = None,
        label_selector: str = "",
        field_selector: str = "",
        owner: Hashable = None,
    ) -> Informer:
        """Return the informer for a resource and its selectors, and create it at the first call.

        If the cache is already running, a new informer starts at once. With an `owner`, the informer is shared only
        among callers with that owner, who can therefore `drop` it without affecting others.
        """
        identity = _identity(resource, namespace, label_selector, field_selector, owner)
        informer = self._informers.get(identity)
        if informer is None:
            informer = Informer(
                self._client,
                self._clock,
                resource,
                namespace=namespace,
                label_selector=label_selector,
                field_selector=field_selector,
                rng=self._rng,
                trim=self._trim,
            )
            self._add(identity, informer)
        return informer

    def metadata_informer(self, resource: Resource) -> Informer:
        """Return an informer for a caller that reads only metadata, and neither annotations nor managedFields.

        If the kind already has an informer of whole objects, that one is shared. Otherwise the server is asked only for
        the metadata.

        :meta private:
        """
        identity = _identity(resource, None, "", "", _METADATA_READERS)
        informer = self._informers.get(identity) or self._informers.get(_identity(resource, None, "", "", None))
        if informer is None:
            informer = Informer(
                self._client, self._clock, resource, rng=self._rng, trim=_without_bulky_metadata, metadata_only=True
            )
            self._add(identity, informer)
        return informer

    def _add(self, identity: _Identity, informer: Informer) -> None:
        self._informers[identity] = informer
        if self._group is not None:
            self._start(self._group, identity, informer)

    def drop(self, informers: Iterable[Informer]) -> None:
        """Stop informers that are no longer needed, such as that of a deleted CustomResourceDefinition's kind."""
        unwanted = set(informers)
        for identity in [i for i, informer in self._informers.items() if informer in unwanted]:
            informer = self._informers.pop(identity)
            for forget in self.on_drop:
                forget(informer)
            if task := self._tasks.pop(identity, None):
                task.cancel()

    async def run(self) -> None:
        """Keep every informer current, until cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                self._group = group
                for identity, informer in self._informers.items():
                    self._start(group, identity, informer)
                    group.create_task(self._note_initial_list(identity, informer))
                await asyncio.get_running_loop().create_future()  # never done: informers may be added later
        finally:
            self._group = None
            self._tasks.clear()
            self._initial.clear()

    async def synced(self) -> None:
        """Wait until every informer declared so far has listed once."""
        for informer in list(self._informers.values()):
            await informer.synced()

    async def catch_up(self) -> None:
        """List again, so that a new leader sees all writes of the previous one, however much its watches lag.

        Informers that were added during `run` are left out: a user's broken custom resource must not delay a failover.
        After `CATCH_UP_S`, it logs the lists that are still missing, and returns.

        :meta private:
        """
        if self._group is None or self._clock.monotonic() - self._initial_listed_at_s < FRESH_S:
            return
        listed: dict[Informer, asyncio.Event] = {}
        for identity in self._initial:
            if informer := self._informers.get(identity):
                self._tasks[identity].cancel()
                listed[informer] = informer.require_list()
                self._start(self._group, identity, informer)
        try:
            await within(self._clock, CATCH_UP_S, asyncio.gather(*(event.wait() for event in listed.values())))
        except TimeoutError:
            late = ", ".join(each.resource.qualified_name for each, event in listed.items() if not event.is_set())
            logger.warning("%s could not be listed within %g s; starting with the cached objects", late, CATCH_UP_S)

    async def _note_initial_list(self, identity: _Identity, informer: Informer) -> None:
        await informer.synced()
        self._initial.append(identity)
        self._initial_listed_at_s = self._clock.monotonic()

    def _start(self, group: asyncio.TaskGroup, identity: _Identity, informer: Informer) -> None:
        self._tasks[identity] = group.create_task(informer.run(), name=f"informer {informer.resource.qualified_name}")


def _without_bulky_metadata(obj: Object) -> Object:
    """Drop managedFields, and the annotations, in which `kubectl apply` keeps a copy of the whole object."""
    obj["metadata"].pop("annotations", None)
    return without_managers(obj)


def _identity(
    resource: Resource, namespace: str | None, label_selector: str, field_selector: str, owner: Hashable
) -> _Identity:
    return resource.group, resource.version, resource.plural, namespace, label_selector, field_selector, owner


__all__ = ["Cache", "Informer"]

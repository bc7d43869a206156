"""A copy of some resources in memory, kept current by list and watch, that reconcilers read from.

`Cache.informer(resource)` declares interest, `run` keeps every informer current, `synced` waits until each has listed
once.
"""

import asyncio
import random
from collections.abc import Callable, Hashable, Iterable

from kajitori.api.resource import Resource
from kajitori.client.informer import Informer, Trim
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock

_Identity = tuple[str, str, str, str | None, str, str, Hashable]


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
            informer = self._informers[identity] = Informer(
                self._client,
                self._clock,
                resource,
                namespace=namespace,
                label_selector=label_selector,
                field_selector=field_selector,
                rng=self._rng,
                trim=self._trim,
            )
            if self._group is not None:
                self._start(self._group, identity, informer)
        return informer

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
                await asyncio.get_running_loop().create_future()  # never done: informers may be added later
        finally:
            self._group = None
            self._tasks.clear()

    async def synced(self) -> None:
        """Wait until every informer declared so far has listed once."""
        for informer in list(self._informers.values()):
            await informer.synced()

    def _start(self, group: asyncio.TaskGroup, identity: _Identity, informer: Informer) -> None:
        self._tasks[identity] = group.create_task(informer.run(), name=f"informer {informer.resource.qualified_name}")


def _identity(
    resource: Resource, namespace: str | None, label_selector: str, field_selector: str, owner: Hashable
) -> _Identity:
    return resource.group, resource.version, resource.plural, namespace, label_selector, field_selector, owner


__all__ = ["Cache", "Informer"]

"""Lists every served kind that can be listed, watched and deleted, for controllers that deal with all of them.

Built-in kinds and those of CustomResourceDefinitions are both found through discovery, and each gets an informer.
`discovery.DiscoveryController` refreshes the list when a CRD changes. It also calls `keep_only_metadata`, so that a
kind that no controller implements costs memory by the number of its objects, and not by their size.
"""

import asyncio
import logging
from collections.abc import Callable, Container, Iterator

from kajitori.api.meta import Object, key_of
from kajitori.api.registry import BUILTIN, GATED, Registry
from kajitori.api.resource import Resource
from kajitori.api.served import served
from kajitori.client.cache import Cache
from kajitori.client.discovery import discover, discover_group
from kajitori.client.informer import Handler, Informer, call_handlers
from kajitori.client.interface import Client, WatchEventType
from kajitori.kit.clock import Clock, within

KindHandler = Callable[[Resource, WatchEventType, Object, Object | None], None]
"""Called with the kind, and with the arguments of an informer's handler."""

log = logging.getLogger("kajitori.controllers")

LISTED_WITHIN_S = 30.0
"""The longest delay that a kind causes for the others when it cannot be listed, as when its conversion webhook is down.
Upstream waits as long.
"""
REPLAYED_AT_ONCE = 250
"""Cached objects that are passed to the handlers before other tasks may run: 150,000 pods take seconds."""
_NEEDED = {"delete", "list", "watch"}
# Events are many and short-lived, and own nothing.
_IGNORED = {("", "events"), ("events.k8s.io", "events")}


class Kinds:
    def __init__(self, client: Client, informer: Callable[[Resource], Informer], cache: Cache, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._informer = informer
        self._cache = cache
        self._builtin = Registry(map(served, (*BUILTIN, *GATED)))
        self._by_group: dict[str, list[Resource]] = {}
        """The served resources, and those still followed while the discovery of their group fails."""
        self._by_kind: dict[tuple[str, str], Resource] = {}
        self._by_group_kind: dict[tuple[str, str], Resource] = {}
        self._watched: dict[tuple[str, str], tuple[Resource, Informer, Callable[[], None]]] = {}
        self._handlers: list[KindHandler] = []
        self._unreplayed: dict[Informer, Handler] = {}
        """Followed kinds whose cached objects the handlers have yet to get."""
        self._whole_groups: Container[str] | None = None
        """The API groups whose objects are read whole; None for all."""
        self._ready = asyncio.Event()
        self.failed: dict[str, str] = {}
        """Group versions whose discovery failed last time, with the reason."""

    def __iter__(self) -> Iterator[Resource]:
        return iter([resource for resource, _, _ in self._watched.values()])

    @property
    def is_ready(self) -> bool:
        return self._ready.is_set()

    async def ready(self) -> None:
        """Wait until discovery has been read once, and every kind that can be listed has been."""
        await self._ready.wait()

    def keep_only_metadata(self, *, except_groups: Container[str]) -> None:
        """Follow kinds with `Cache.metadata_informer` from now on, except those of some API groups.

        :meta private:
        """
        self._whole_groups = except_groups

    def keep_whole_objects(self) -> None:
        """Cancel `keep_only_metadata`.

        :meta private:
        """
        self._whole_groups = None

    def cached(self, resource: Resource) -> Informer | None:
        """The informer of a kind; None for a kind that is not followed (events)."""
        followed = self._watched.get((resource.group, resource.plural))
        return followed[1] if followed else None

    def by_kind(self, api_version: str, kind: str) -> Resource | None:
        """The kind in a certain served version."""
        return self._by_kind.get((api_version, kind))

    def by_group_kind(self, group: str, kind: str) -> Resource | None:
        """The kind in the preferred one of its served versions."""
        return self._by_group_kind.get((group, kind))

    def by_group_plural(self, group: str, plural: str) -> Resource | None:
        """The resource in the preferred one of its served versions."""
        return next(
            (each for each in self._by_group_kind.values() if (each.group, each.plural) == (group, plural)), None
        )

    def subscribe(self, handler: KindHandler) -> None:
        """Call `handler` with every change of every kind, including kinds that appear later."""
        self._handlers.append(handler)

    async def refresh(self) -> None:
        """Read discovery, follow new kinds, and forget those that are gone.

        The first call returns when all kinds have been listed or have proved unavailable; later calls do not wait, so
        that such a kind does not delay the others.
        """
        discovery = await discover(self._client)
        self.failed = discovery.failed
        # Known groups start with an empty list, so that a group that has disappeared loses its kinds.
        groups: dict[str, list[Resource]] = {group: [] for group in self._by_group}
        for resource in discovery.resources:
            groups.setdefault(resource.group, []).append(resource)
        for group, resources in groups.items():
            self._replace_group(group, resources)
        await self._replay()
        if not self._ready.is_set():
            await self._listed()
            self._ready.set()

    async def refresh_group(self, group: str) -> bool:
        """Read the discovery of one API group, and update the watches of its kinds.

        Returns False, and changes nothing, if the group's discovery fails now or failed last time. The caller must then
        call `refresh`.
        """
        discovery = await discover_group(self._client, group)
        if discovery.failed or self._is_failed(group):
            return False
        self._replace_group(group, discovery.resources)
        await self._replay()
        return True

    def _replace_group(self, group: str, discovered: list[Resource]) -> None:
        """Replace the known resources of an API group by the `discovered` ones, and start and stop watches to match."""
        before = self._by_group.pop(group, [])
        for resource in before:
            self._by_kind.pop((resource.api_version, resource.kind), None)
            self._by_group_kind.pop((group, resource.kind), None)
        # For a built-in kind, use the project's own Resource, which has more facts than discovery gives.
        resources = [self._builtin.by_path(group, each.version, each.plural) or each for each in discovered]
        to_watch: dict[tuple[str, str], Resource] = {}
        for resource in resources:
            self._by_kind[resource.api_version, resource.kind] = resource
            # `setdefault` keeps the first version, which is the preferred one.
            self._by_group_kind.setdefault((group, resource.kind), resource)
            if set(resource.verbs) >= _NEEDED and (group, resource.plural) not in _IGNORED:
                to_watch.setdefault((group, resource.plural), resource)
        for plural in dict.fromkeys(resource.plural for resource in before):
            if (group, plural) not in self._watched or (group, plural) in to_watch:
                continue
            if self._is_failed(group):
                # The kind may be missing only because discovery failed, so it stays watched.
                resources.append(self._watched[group, plural][0])
            else:
                self._forget((group, plural))
        if resources:
            self._by_group[group] = resources
        for identity, resource in to_watch.items():
            if self._is_watched_in_another_version(resource):
                self._unfollow(identity)
            if identity not in self._watched:
                self._follow(identity, resource)

    async def _replay(self) -> None:
        """Pass the cached objects of newly watched kinds to the handlers, as ADDED events.

        The kinds with the fewest objects go first, so that most owners are known before their dependents.
        """
        cached = {informer: informer.list() for informer in self._unreplayed}
        for informer in sorted(cached, key=lambda each: len(cached[each])):
            for number, listed in enumerate(cached[informer], 1):
                # Other tasks run during the replay, so the object may have changed or be gone.
                if (obj := informer.get(key_of(listed))) is not None:
                    call_handlers((self._unreplayed[informer],), WatchEventType.ADDED, obj, None)
                if number % REPLAYED_AT_ONCE == 0:
                    await asyncio.sleep(0)
            del self._unreplayed[informer]

    async def _listed(self) -> None:
        """Wait until every watched kind has its initial list.

        After LISTED_WITHIN_S, log those that have not, and go on.
        """
        awaited = [(resource, informer) for resource, informer, _ in self._watched.values() if not informer.has_synced]
        try:
            await within(self._clock, LISTED_WITHIN_S, asyncio.gather(*(i.synced() for _, i in awaited)))
        except TimeoutError:
            if names := ", ".join(resource.qualified_name for resource, i in awaited if not i.has_synced):
                log.warning("excluded from garbage collection until they can be listed: %s", names)

    def _is_failed(self, group: str) -> bool:
        """Whether the last discovery failed for any version of this API group."""
        return any(group_version.rpartition("/")[0] == group for group_version in self.failed)

    def _follow(self, identity: tuple[str, str], resource: Resource) -> None:
        """Start watching a kind, whose `identity` is (group, plural), and pass its changes to the handlers.

        The objects that are cached already are passed later, by `_replay`.
        """
        if self._whole_groups is None or resource.group in self._whole_groups:
            informer = self._informer(resource)
        else:
            informer = self._cache.metadata_informer(resource)

        def handle(kind: WatchEventType, obj: Object, old: Object | None) -> None:
            for handler in self._handlers:
                handler(resource, kind, obj, old)

        self._watched[identity] = (resource, informer, informer.subscribe(handle, existing=False))
        self._unreplayed[informer] = handle

    def _is_watched_in_another_version(self, preferred: Resource) -> bool:
        """Whether the kind's watch must move to the `preferred` version. After a failed discovery, it may only seem so.

        An older version usually needs the conversion webhook, so garbage collection and the deletion of namespaces
        would stop whenever that is down.
        """
        if (followed := self._watched.get((preferred.group, preferred.plural))) is None:
            return False
        watched, _, _ = followed
        is_same = (watched.version, watched.kind) == (preferred.version, preferred.kind)
        return not is_same and not self._is_failed(preferred.group)

    def _forget(self, identity: tuple[str, str]) -> None:
        """Stop watching a kind that is no longer served, and report its objects to the handlers as deleted."""
        resource, informer, _ = self._watched[identity]
        self._unfollow(identity)
        for obj in informer.list():
            for handler in self._handlers:
                handler(resource, WatchEventType.DELETED, obj, obj)

    def _unfollow(self, identity: tuple[str, str]) -> None:
        """Stop watching a kind, given as (group, plural). Its informer is stopped too, unless the kind is built in."""
        resource, informer, unsubscribe = self._watched.pop(identity)
        unsubscribe()
        self._unreplayed.pop(informer, None)
        if self._builtin.by_path(resource.group, resource.version, resource.plural) is None:
            self._cache.drop([informer])

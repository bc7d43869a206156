"""The dependencies of every controller: client, informers, clock, randomness and event recorders."""

import random

from kajitori.api.meta import Object, ObjectKey, controller_uid_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache, Informer
from kajitori.client.events import EventRecorder
from kajitori.client.interface import Client
from kajitori.controllers.kinds import Kinds
from kajitori.controllers.settings import Settings
from kajitori.controllers.writes import Writes
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Metrics

BY_CONTROLLER = "controller uid"


class Context:
    """The things that a controller works with: the `client`, the `clock`, the random generator `rng`, and informers.

    All controllers of a process share one context, so that each kind is listed, watched and indexed only once.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        cache: Cache,
        rng: random.Random | None = None,
        settings: Settings | None = None,
    ) -> None:
        self.settings = settings or Settings()
        self.client = client
        self.clock = clock
        self.cache = cache
        self.rng = rng or random.Random()
        self.asked: set[Informer] = set()
        """The informers requested since this set was last cleared. The manager clears it before it creates each
        controller, and so learns which informers must have synced before that controller starts."""
        self.writes = Writes(client, cache, clock)
        cache.on_drop += [self.asked.discard, self.writes.forget]
        self.metrics = Metrics()
        """The controllers' metrics, with upstream's names."""
        self.kinds = Kinds(client, self.informer, cache, clock)

    def informer(self, resource: Resource) -> Informer:
        """The shared informer of a kind."""
        informer = self.cache.informer(resource)
        self.asked.add(informer)
        self.writes.watch(resource, informer)
        return informer

    def index_by_controller(self, resource: Resource) -> Informer:
        """The informer of a kind, on which `by_index(BY_CONTROLLER, uid)` finds the objects that an owner controls."""
        informer = self.informer(resource)
        informer.add_index(BY_CONTROLLER, _controller_uids)
        return informer

    def recorder(self, component: str) -> EventRecorder:
        """A recorder of Events whose source is this component."""
        return EventRecorder(self.client, self.clock, component, busy=lambda: self.writes.under_way > 0)

    def get(self, resource: Resource, key: ObjectKey) -> Object | None:
        """The cached object, or None. Copy it before you change it."""
        return self.informer(resource).get(key)


def _controller_uids(obj: Object) -> list[str]:
    """Return an object's value in the index BY_CONTROLLER: its controller's uid, or its namespace's `orphans_of`."""
    return [controller_uid_of(obj) or orphans_of(namespace_of(obj))]


def orphans_of(namespace: str) -> str:
    """Return the value under which the index BY_CONTROLLER lists a namespace's objects that have no controller."""
    return f"orphans of {namespace}"

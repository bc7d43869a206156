"""Subscriptions to the kinds that quotas count."""

from collections.abc import Callable

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.meta import Object, name_of
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.plugin import Kind
from kajitori.apiserver.requests.interfaces import Objects, Watcher


class Subscriptions:
    """At most one for each kind. That of a custom kind ends with its CRD."""

    def __init__(self, objects: Objects, on_crd_change: Callable[[Kind], None] = lambda _: None) -> None:
        self._objects = objects
        self._on_crd_change = on_crd_change
        self._by_kind: dict[Kind, Callable[[], None]] = {}
        self._stop_crds = objects.subscribe(CUSTOM_RESOURCE_DEFINITION, self._crd_changed)

    def __contains__(self, kind: Kind) -> bool:
        return kind in self._by_kind

    def add(self, kind: Kind, resource: Resource, watcher: Watcher) -> None:
        if kind not in self._by_kind:
            self._by_kind[kind] = lambda: None  # first, because subscribing calls back immediately
            self._by_kind[kind] = self._objects.subscribe(resource, watcher)

    def stop(self) -> None:
        for unsubscribe in (self._stop_crds, *self._by_kind.values()):
            unsubscribe()

    def _crd_changed(self, event: str, crd: Object) -> None:
        plural, _, group = name_of(crd).partition(".")
        if event == "DELETED" and (unsubscribe := self._by_kind.pop((group, plural), None)):
            unsubscribe()
        self._on_crd_change((group, plural))

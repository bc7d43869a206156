"""Selectors for the pods of one Service or controller. These pods are spread even without constraints of their own."""

from typing import Any

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, ObjectKey, controller_of, key_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector, from_label_selector, from_label_set
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.scheduler.model.cluster import Cluster, Tracker
from kajitori.scheduler.model.pod_view import PodView

_CONTROLLERS = {kind.kind: kind for kind in (core.REPLICATION_CONTROLLER, apps.REPLICA_SET, apps.STATEFUL_SET)}
SELECTORS_MAX = 1024
"""Cached results; pods with equal labels and owner share one. Beyond this number the cache is cleared."""


class DefaultSelectors(Tracker):
    """A result is cached until the selector of a Service or controller changes."""

    watches = (core.SERVICE, *_CONTROLLERS.values())

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._services = SelectorIndex[ObjectKey]()
        self._known: BoundedCache[tuple[Any, ...], LabelSelector | None] = BoundedCache(SELECTORS_MAX)

    def selector(self, pod: PodView) -> LabelSelector | None:
        """Selects the pods that share all of this pod's Services and its controller; None if it has neither."""
        owner = controller_of(pod.document) or {}
        key = (pod.namespace, owner.get("kind"), owner.get("name"), pod.labels_key)
        if not shortcuts.is_on("default-selectors"):
            return self._find(pod, owner)
        if key not in self._known:
            self._known[key] = self._find(pod, owner)
        return self._known[key]

    def _find(self, pod: PodView, owner: Object) -> LabelSelector | None:
        selectors = list(map(self._services.selector, self._services.selecting(pod.namespace, pod.labels)))
        kind = _CONTROLLERS.get(owner.get("kind", ""))
        if kind and (found := self.cluster.objects(kind).get(ObjectKey(pod.namespace, owner.get("name", "")))):
            parse = from_label_set if kind is core.REPLICATION_CONTROLLER else from_label_selector
            selectors.append(parse(found["spec"].get("selector")))
        requirements = tuple(dict.fromkeys(r for selector in selectors for r in selector.requirements))
        return LabelSelector(requirements) if requirements else None

    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> None:
        before, now = (each["spec"].get("selector") if each else None for each in (old, new))
        if before == now:
            return
        self._known.clear()
        if resource is core.SERVICE and (service := new or old):
            if now:
                self._services.put(key_of(service), namespace_of(service), from_label_set(now))
            else:
                self._services.drop(key_of(service))

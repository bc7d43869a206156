"""Selectors for the pods of one Service or controller. These pods are spread even without constraints of their own."""

from typing import override

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, ObjectKey, controller_of, key_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector, from_label_selector, from_label_set
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.scheduler.model.cluster import Cluster, Tracker
from kajitori.scheduler.model.pod_view import PodView

_CONTROLLERS = {kind.kind: kind for kind in (core.REPLICATION_CONTROLLER, apps.REPLICA_SET, apps.STATEFUL_SET)}


class DefaultSelectors(Tracker):
    """Keeps an index of the selectors of Services."""

    watches = (core.SERVICE, *_CONTROLLERS.values())

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._services = SelectorIndex[ObjectKey]()

    def selector(self, pod: PodView) -> LabelSelector | None:
        """Selects the pods that share all of this pod's Services and its controller; None if it has neither."""
        owner = controller_of(pod.document) or {}
        services = self._services.selecting(pod.namespace, pod.labels)
        selectors = [self._services.selector(service) for service in services]
        if kind := _CONTROLLERS.get(owner.get("kind", "")):
            owner_key = ObjectKey(pod.namespace, owner.get("name", ""))
            if controller := self.cluster.objects(kind).get(owner_key):
                parse = from_label_set if kind is core.REPLICATION_CONTROLLER else from_label_selector
                selectors.append(parse(controller["spec"].get("selector")))
        requirements = [requirement for selector in selectors for requirement in selector.requirements]
        distinct = tuple(dict.fromkeys(requirements))
        return LabelSelector(distinct) if distinct else None

    @override
    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> None:
        old_selector = old["spec"].get("selector") if old else None
        new_selector = new["spec"].get("selector") if new else None
        if old_selector == new_selector:
            return
        if resource is core.SERVICE and (service := new or old):
            if new_selector:
                self._services.put(key_of(service), namespace_of(service), from_label_set(new_selector))
            else:
                self._services.drop(key_of(service))

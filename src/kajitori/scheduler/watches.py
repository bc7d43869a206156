"""Turns what the watches report into the cluster for decisions, the queue of pods, and the changes that wake them."""

from collections.abc import Callable, Hashable, Iterator, Mapping

from kajitori.api import core, dynamic_resources, policy, storage
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, labels_of, name_of, uid_of
from kajitori.api.pods import is_terminal, node_name
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache
from kajitori.client.informer import Informer
from kajitori.client.interface import WatchEventType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.scheduler.binding import told_in_the_log
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.default_selectors import Groups
from kajitori.scheduler.framework import Change, Cluster, Event, Filter, Nomination, PreEnqueue, QueueSort
from kajitori.scheduler.match_counts import MatchCounts
from kajitori.scheduler.node_table import NodeTable
from kajitori.scheduler.plugins.capacity import limit_of
from kajitori.scheduler.pod_view import DEFAULT_SCHEDULER, PodView, needs_of
from kajitori.scheduler.queue import SchedulingQueue

NAME = DEFAULT_SCHEDULER


class _Cached(Mapping[ObjectKey, Object]):
    """An informer as a mapping; objects are read only when they are accessed."""

    def __init__(self, informer: Informer) -> None:
        self._informer = informer

    def __getitem__(self, key: ObjectKey) -> Object:
        found = self._informer.get(key)
        if found is None:
            raise KeyError(key)
        return found

    def __iter__(self) -> Iterator[ObjectKey]:
        return (key_of(obj) for obj in self._informer.list())

    def __len__(self) -> int:
        return len(self._informer.list())


class _OnDemand(Mapping[ObjectKey, Object]):
    """Objects of a kind that few clusters use: watched from the first access on, and empty until that watch synced."""

    def __init__(self, cache: Cache, resource: Resource, on_change: Callable[..., None]) -> None:
        self._cache = cache
        self._resource = resource
        self._on_change = on_change
        self._objects: _Cached | None = None
        self._end: Callable[[], None] | None = None

    def _known(self) -> _Cached:
        if self._objects is None:
            informer = self._cache.informer(self._resource)
            self._objects = _Cached(informer)
            self._end = informer.subscribe(self._on_change)
        return self._objects

    def close(self) -> None:
        if self._end is not None:
            self._end()

    def __getitem__(self, key: ObjectKey) -> Object:
        return self._known()[key]

    def __iter__(self) -> Iterator[ObjectKey]:
        return iter(self._known())

    def __len__(self) -> int:
        return len(self._known())


class ClusterView:
    """Keeps `cluster` and `queue` current.

    `on_gone(uid)` is called when a pod without a node is gone. `profiles` maps the schedulers whose pods are handled to
    their profiles.
    """

    def __init__(
        self,
        cache: Cache,
        clock: Clock,
        backoff: Backoff,
        profiles: Mapping[str, Profile],
        on_gone: Callable[[str], None],
    ) -> None:
        self._profiles = profiles
        self._on_gone = on_gone
        self.queue = SchedulingQueue(clock, backoff, self._gate, self._helps, self._rank, self._alike)
        self.assumed: set[str] = set()
        """Pods that are on a node in the table, but not on the server yet."""
        self._namespaces: dict[str, Mapping[str, str]] = {}
        self.pods = cache.informer(core.POD)
        claims = cache.informer(core.PERSISTENT_VOLUME_CLAIM)
        volumes = cache.informer(core.PERSISTENT_VOLUME)
        classes, csi_nodes = cache.informer(storage.STORAGE_CLASS), cache.informer(storage.CSI_NODE)
        drivers, capacities = cache.informer(storage.CSI_DRIVER), cache.informer(storage.CSI_STORAGE_CAPACITY)
        attachments = cache.informer(storage.VOLUME_ATTACHMENT)
        self.nodes = nodes = cache.informer(core.NODE)
        namespaces, groups = cache.informer(core.NAMESPACE), Groups(cache)
        resource_claims = _OnDemand(cache, dynamic_resources.RESOURCE_CLAIM, self._on_devices)
        device_classes = _OnDemand(cache, dynamic_resources.DEVICE_CLASS, self._on_devices)
        budgets = cache.informer(policy.POD_DISRUPTION_BUDGET)
        table = NodeTable()
        self.cluster = Cluster(
            table,
            MatchCounts(table, self._namespaces),
            self._namespaces,
            claims=_Cached(claims),
            volumes=_Cached(volumes),
            storage_classes=_Cached(classes),
            csi_nodes=_Cached(csi_nodes),
            csi_drivers=_Cached(drivers),
            storage_capacities=_Cached(capacities),
            volume_attachments=_Cached(attachments),
            budgets=_Cached(budgets),
            resource_claims=resource_claims,
            device_classes=device_classes,
            default_selector=groups.selector,
        )
        of_storage = (claims, volumes, classes, csi_nodes, drivers, capacities, attachments)
        self.informers = [nodes, namespaces, *of_storage, budgets, *groups.informers, self.pods]
        self._ends = [
            nodes.subscribe(self._on_node),
            namespaces.subscribe(self._on_namespace),
            self.pods.subscribe(self._on_pod),
            claims.subscribe(self._on_claim),
            *(informer.subscribe(self._on_storage) for informer in (volumes, classes, csi_nodes, drivers)),
            capacities.subscribe(self._on_capacity),
            attachments.subscribe(self._on_attachment),
            *(each.close for each in (groups, resource_claims, device_classes)),
        ]

    def close(self) -> None:
        """Stop following changes."""
        for end in self._ends:
            end()
        self.queue.close()

    def promise(self, pod: PodView, node: str) -> None:
        """Reserve room on the node for the pod."""
        self.cluster.nominated[pod.uid] = Nomination(pod, node)
        self.queue.single_out(pod.uid)

    def pod_left(self, uid: str) -> None:
        """Stop counting a pod on the node that it had or that was reserved for it."""
        nominated = self.cluster.nominated.pop(uid, None)
        node = self.cluster.nodes.node_of_pod(uid)
        if node or nominated:
            left = self.cluster.nodes.pod(uid) or (nominated.pod if nominated else None)
            self.cluster.nodes.remove_pod(uid)
            where = node or (nominated.node if nominated else "")
            self.queue.something_changed(Event(Change.POD_LEFT, "AssignedPodDelete", where, left))

    def _rank(self, pod: PodView) -> float:
        for plugin in self._profiles[pod.scheduler].of(QueueSort):
            with told_in_the_log(plugin, pod):
                return plugin.rank(pod)
        return -pod.priority

    def _gate(self, pod: PodView) -> Change | None:
        """The changes that may release a pod that a plugin holds back; None when no plugin does."""
        for plugin in self._profiles[pod.scheduler].of(PreEnqueue):
            with told_in_the_log(plugin, pod):
                if plugin.holds_back(pod, self.cluster):
                    return plugin.wakes_on
        return None

    def _helps(self, pod: PodView, refused_by: tuple[Filter, ...], event: Event) -> bool:
        nomination = self.cluster.nominated.get(pod.uid)
        if nomination and event.node == nomination.node:
            # Either the reserved room is free now, or the reservation must not keep others away any longer.
            return True
        concerned = [plugin for plugin in refused_by if plugin.wakes_on & event.change]
        return not concerned or any(self._is_helped(pod, plugin, event) for plugin in concerned)

    def _is_helped(self, pod: PodView, plugin: Filter, event: Event) -> bool:
        helped = True
        with told_in_the_log(plugin, pod):
            helped = plugin.helped_by(pod, event, self.cluster)
        return helped

    def _alike(self, pod: PodView, refused_by: tuple[Filter, ...]) -> Hashable | None:
        """A key shared by pods that the same events help; None for a pod that must be asked about itself."""
        answers = [(id(plugin), self._likeness(pod, plugin)) for plugin in refused_by]
        # A pod refused by something other than filters, such as a Reserve plugin, need not be like the others.
        alone = not answers or pod.uid in self.cluster.nominated or any(answer is None for _, answer in answers)
        return None if alone else tuple(answers)

    def _likeness(self, pod: PodView, plugin: Filter) -> Hashable | None:
        found = None
        with told_in_the_log(plugin, pod):
            answer = plugin.alike(pod)
            hash(answer)  # a value that cannot be hashed is the plugin's fault and must not reach the queue
            found = answer
        return found

    def _on_pod(self, kind: WatchEventType, pod: Object, old: Object | None) -> None:
        uid = uid_of(pod)
        if kind is WatchEventType.DELETED or is_terminal(pod):
            self.queue.remove(uid)
            self.assumed.discard(uid)
            self._on_gone(uid)
            self.pod_left(uid)
        elif node := node_name(pod):
            self._on_placed(pod, node, old)
        elif uid not in self.assumed and self._is_ours(pod):
            self._on_pending(pod, old)

    def concerns(self, pod: Object) -> bool:
        """Whether the pod takes room on a node, or waits for one of these schedulers to give it a node."""
        if is_terminal(pod):
            return False
        return bool(node_name(pod)) or (self._is_ours(pod) and not is_deleting(pod))

    def _is_ours(self, pod: Object) -> bool:
        return (pod["spec"].get("schedulerName") or NAME) in self._profiles

    def _on_placed(self, pod: Object, node: str, old: Object | None) -> None:
        uid, nodes = uid_of(pod), self.cluster.nodes
        self.queue.remove(uid)
        self.assumed.discard(uid)
        self.cluster.nominated.pop(uid, None)
        if old is None or not node_name(old) or nodes.node_of_pod(uid) != node:
            view = PodView(pod)
            nodes.put_pod(view, node)
            self.queue.something_changed(Event(Change.POD_CAME, "AssignedPodAdd", node, view))
        elif _counts_differently(pod, old):
            nodes.put_pod(PodView(pod), node)
            self.queue.something_changed(Event(Change.POD_CAME | Change.POD_LEFT, "AssignedPodUpdate", node))
        else:
            nodes.renew_pod(uid, pod)

    def _on_pending(self, pod: Object, old: Object | None) -> None:
        uid = uid_of(pod)
        if is_deleting(pod):
            self.queue.remove(uid)
            self.pod_left(uid)
            return
        view = PodView(pod)
        nominated = _nominated_node(pod)
        if nominated != (_nominated_node(old) if old else ""):
            # The nomination was written by a previous scheduler, or by the user.
            if nominated:
                self.promise(view, nominated)
            else:
                self.pod_left(uid)
        self.queue.put(view)

    def _on_node(self, kind: WatchEventType, node: Object, old: Object | None) -> None:
        name = name_of(node)
        if kind is WatchEventType.DELETED:
            self.cluster.nodes.remove_node(name)
            self.queue.something_changed(Event(Change.POD_LEFT, "NodeDelete"))
        elif old is None or _decides(node) != _decides(old):
            self.cluster.nodes.put_node(node)
            event = "NodeAdd" if old is None else "NodeUpdate"
            self.queue.something_changed(Event(Change.NODE, event, name, before=old))
        elif _images(node) != _images(old):
            self.cluster.nodes.put_node(node)

    def _on_namespace(self, kind: WatchEventType, namespace: Object, old: Object | None) -> None:
        if kind is WatchEventType.DELETED:
            self._namespaces.pop(name_of(namespace), None)
        else:
            self._namespaces[name_of(namespace)] = dict(labels_of(namespace))
        if kind is WatchEventType.DELETED or old is None or labels_of(old) != labels_of(namespace):
            self.cluster.counts.forget_namespaces()
            self.queue.something_changed(Event(Change.POD_CAME, "NamespaceUpdate"))

    def _on_claim(self, kind: WatchEventType, claim: Object, _: object) -> None:
        """A deleted claim helps no pod: the pod keeps the reason that was given when the deletion began."""
        if kind is not WatchEventType.DELETED:
            event = Event(Change.STORAGE, "PersistentVolumeClaimUpdate", claim=key_of(claim))
            self.queue.something_changed(event)

    def _on_storage(self, kind: WatchEventType, *_: object) -> None:
        if kind is not WatchEventType.DELETED:
            self._more_storage()

    def _more_storage(self) -> None:
        self.queue.something_changed(Event(Change.STORAGE, "StorageUpdate"))

    def _on_capacity(self, kind: WatchEventType, capacity: Object, old: Object | None) -> None:
        """Drivers report capacity again and again; only more room than before can help a pod."""
        limit, before = limit_of(capacity), limit_of(old) if old else None
        if kind is not WatchEventType.DELETED and limit is not None and (before is None or limit > before):
            self._more_storage()

    def _on_attachment(self, kind: WatchEventType, *_: object) -> None:
        if kind is WatchEventType.DELETED:
            self._more_storage()

    def _on_devices(self, *_: object) -> None:
        self.queue.something_changed(Event(Change.DEVICES, "ResourceClaimUpdate"))


def _nominated_node(pod: Object) -> str:
    return (pod.get("status") or {}).get("nominatedNodeName") or ""


def _counts_differently(pod: Object, old: Object) -> bool:
    if labels_of(pod) != labels_of(old) or pod["spec"] != old["spec"] or is_deleting(pod) != is_deleting(old):
        return True
    return _resources(pod) != _resources(old) and needs_of(pod) != needs_of(old)


def _resources(pod: Object) -> list[object]:
    """The resources that a pod's status reports: they differ from the requested ones during a resize."""
    status = pod.get("status") or {}
    statuses = (*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ()))
    found: list[object] = [(each.get("resources"), each.get("allocatedResources")) for each in statuses]
    infeasible = [c.get("reason") for c in status.get("conditions") or () if c.get("type") == "PodResizePending"]
    return [*found, status.get("resources"), status.get("allocatedResources"), infeasible]


def _decides(node: Object) -> tuple[object, ...]:
    """The fields that matter for decisions: most updates of a node are heartbeats and change none of them."""
    return node.get("spec"), labels_of(node), (node.get("status") or {}).get("allocatable")


def _images(node: Object) -> object:
    return (node.get("status") or {}).get("images")

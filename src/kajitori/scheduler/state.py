"""Applies changes of nodes, pods and other objects to the cluster and the queue."""

from collections.abc import Callable, Iterable, Mapping, MutableMapping

from kajitori.api.kinds import core, policy, storage
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, labels_of, name_of, status_of, uid_of
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.resource import Resource
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.feasibility.default_selectors import DefaultSelectors
from kajitori.scheduler.model.cluster import Change, Cluster, Event, Store, Tracker
from kajitori.scheduler.model.match_counts import MatchCounts
from kajitori.scheduler.model.node_table import NodeTable
from kajitori.scheduler.model.pod_view import DEFAULT_SCHEDULER, PodView
from kajitori.scheduler.model.spec_view import needs_follow_status, needs_of
from kajitori.scheduler.placements import Placements
from kajitori.scheduler.plugins.gangs import PodGroups
from kajitori.scheduler.queueing.queue import BACKOFF, UNSCHEDULABLE_MAX_S, SchedulingQueue
from kajitori.scheduler.queueing.queue_hints import QueueHints
from kajitori.scheduler.queueing.storage_events import StorageEvents
from kajitori.scheduler.results.records import DecisionRecords


class SchedulerState:
    """Keeps the scheduler's view of the cluster and its queue up to date with nodes, pods and other objects.

    `profiles` maps scheduler names to profiles; pending pods of other schedulers are ignored. `store_of(resource)`
    supplies the objects of a kind, whose changes the caller reports to `object_changed`. Without it, objects are added
    with `put_object`. An unschedulable pod is retried after `unschedulable_max_s` even without an event (never if
    infinite). `records=False` turns decision records off. `nodes` are added before the trackers are created.
    """

    def __init__(
        self,
        clock: Clock,
        profiles: Mapping[str, Profile],
        backoff: Backoff = BACKOFF,
        store_of: Callable[[Resource], Store] = lambda _: {},
        *,
        unschedulable_max_s: float = UNSCHEDULABLE_MAX_S,
        records: bool = True,
        nodes: Iterable[Object] = (),
    ) -> None:
        self.clock = clock
        self.profiles = profiles
        self._namespaces: dict[str, Mapping[str, str]] = {}
        trackers: list[type[Tracker]] = [StorageEvents, DefaultSelectors]
        trackers += [kind for profile in profiles.values() for plugin in profile.plugins() for kind in plugin.trackers]
        kinds = [core.NAMESPACE, policy.POD_DISRUPTION_BUDGET, *(kind for each in trackers for kind in each.watches)]
        stores = {kind: store_of(kind) for kind in dict.fromkeys(kinds)}
        table = NodeTable()
        for node in nodes:
            table.put_node(node)
        self.cluster = cluster = Cluster(
            table,
            MatchCounts(table, self._namespaces),
            self._namespaces,
            claims=stores[core.PERSISTENT_VOLUME_CLAIM],
            volumes=stores[core.PERSISTENT_VOLUME],
            storage_classes=stores[storage.STORAGE_CLASS],
            csi_nodes=stores[storage.CSI_NODE],
            csi_drivers=stores[storage.CSI_DRIVER],
            storage_capacities=stores[storage.CSI_STORAGE_CAPACITY],
            volume_attachments=stores[storage.VOLUME_ATTACHMENT],
            budgets=stores[policy.POD_DISRUPTION_BUDGET],
            stores=stores,
            now=clock.now,
        )
        hints = QueueHints(profiles, cluster)
        self.queue = SchedulingQueue(
            clock,
            backoff,
            hints.gate,
            hints.helps,
            hints.rank,
            hints.alike,
            tenant=hints.tenant,
            share=hints.share,
            unschedulable_max_s=unschedulable_max_s,
            keeps_order=hints.has_own_order,
        )
        self.placements = Placements(cluster, self.queue)
        self.records = DecisionRecords()
        self.set_aside: set[str] = set()
        """The UIDs of the pending pods that are kept out of the queue, because they have stalled the process."""
        self._recording = records
        cluster.wake, cluster.retry_after = self.queue.something_changed, self.queue.retry_after
        for kind in trackers:
            cluster.tracker(kind, replay=False)
        self.pod_groups: PodGroups | None = cluster.trackers.get(PodGroups)
        cluster.default_selector = cluster.tracker(DefaultSelectors).selector

    def put_node(self, node: Object, old: Object | None = None) -> None:
        """Add or update a node. With `old`, updates that cannot affect scheduling are skipped."""
        if old is None or _scheduling_fields(node) != _scheduling_fields(old):
            self.cluster.nodes.put_node(node)
            event = "NodeAdd" if old is None else "NodeUpdate"
            self.queue.something_changed(Event(Change.NODE, event, name_of(node), before=old))
        elif _images(node) != _images(old):  # images affect only scores, so no unschedulable pod is requeued
            self.cluster.nodes.put_node(node)

    def remove_node(self, name: str) -> None:
        self.cluster.nodes.remove_node(name)
        self.queue.something_changed(Event(Change.POD_LEFT, "NodeDelete"))

    def put_pod(self, pod: Object, old: Object | None = None) -> None:
        """Add or update a pod: pending, bound or finished."""
        uid = uid_of(pod)
        if self.pod_groups:
            self._note_member(uid, pod if self.concerns(pod) else None)
        if is_terminal(pod):
            self.placements.remove(uid)
        elif node := node_name(pod):
            self._put_bound(pod, node, old)
        elif uid in self.placements.assumed:
            self.placements.assumed[uid] = pod
        elif self._is_ours(pod):
            self._put_pending(pod, old)

    def remove_pod(self, uid: str) -> None:
        self.placements.remove(uid)
        self.records.discard(uid)
        self._note_member(uid, None)

    def put_object(self, resource: Resource, obj: Object) -> None:
        """Add or update an object of any other kind."""
        store = self._own_store(resource)
        key = key_of(obj)
        old = store.get(key)
        store[key] = obj
        self.object_changed(resource, old, obj)

    def remove_object(self, resource: Resource, key: ObjectKey) -> None:
        """Undo `put_object`. Part of the stable API, through `Scheduler.core`."""
        if old := self._own_store(resource).pop(key, None):
            self.object_changed(resource, old, None)

    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> None:
        """Report a change that the kind's store already shows."""
        if resource is core.NAMESPACE:
            self._namespace_changed(old, new)
        self.cluster.object_changed(resource, old, new)

    def concerns(self, pod: Object) -> bool:
        """Whether the pod uses capacity on a node, or waits for one of these profiles."""
        if is_terminal(pod):
            return False
        return bool(node_name(pod)) or (self._is_ours(pod) and not is_deleting(pod))

    def _note_member(self, uid: str, pod: Object | None) -> None:
        """Add a pod to the members of its PodGroup, or remove it from them if `pod` is None."""
        if not self.pod_groups:
            return
        if pod:
            self.pod_groups.join(uid, pod)
        elif key := self.pod_groups.leave(uid):
            # Only one pod of a gang waits for events. It may have been this one, so another one is retried.
            members = self.pod_groups.members.get(key, ())
            queued_member = next((each for each in members if each in self.queue), "")
            self.queue.activate(queued_member, "UnscheduledPodDelete")

    def _own_store(self, resource: Resource) -> MutableMapping[ObjectKey, Object]:
        store = self.cluster.objects(resource)
        if not isinstance(store, MutableMapping):
            raise TypeError(f"{resource.plural} come from a watch and cannot be changed here")
        return store

    def _is_ours(self, pod: Object) -> bool:
        return (pod["spec"].get("schedulerName") or DEFAULT_SCHEDULER) in self.profiles

    def _put_bound(self, pod: Object, node: str, old: Object | None) -> None:
        """Count a pod on the node that it is bound to, and requeue the unschedulable pods that this may help."""
        uid, nodes = uid_of(pod), self.cluster.nodes
        self.placements.bound(uid)
        view = nodes.pod(uid)
        updated = view is not None  # whether a pod that was counted already has changed in a way that matters
        if view is None or nodes.node_of_pod(uid) != node or _counts_differently(pod, view.document):
            view = PodView(pod)
            nodes.put_pod(view, node)
        elif labels_of(pod) != view.labels:  # a binding adds the node's topology labels
            view = nodes.relabel_pod(view, pod)
        else:
            view.renew(pod)
            updated = False
        was_bound = old is not None and bool(node_name(old))
        # Without `old`, it is unknown whether the pod is new on its node or has changed, so both events apply.
        if updated and (was_bound or old is None):
            self.queue.something_changed(Event(Change.POD_CAME | Change.POD_LEFT, "AssignedPodUpdate", node))
        if not was_bound:
            self.queue.something_changed(Event(Change.POD_CAME, "AssignedPodAdd", node, view))

    def _put_pending(self, pod: Object, old: Object | None) -> None:
        """Queue a pod without a node, and take over a change of its `nominatedNodeName`."""
        uid = uid_of(pod)
        if is_deleting(pod):
            self.placements.remove(uid)
            return
        view, nominated = PodView(pod), _nominated_node(pod)
        if nominated != (_nominated_node(old) if old else ""):
            # The nomination may have been written by a previous scheduler, or by the user.
            if nominated:
                self.placements.nominate(view, nominated)
            else:
                self.placements.vacate(uid)
        self.queue.put(view)

    def _namespace_changed(self, old: Object | None, new: Object | None) -> None:
        """Remember a namespace's labels, which the `namespaceSelector` of pod affinity matches, and requeue pods."""
        if new:
            self._namespaces[name_of(new)] = dict(labels_of(new))
        elif old:
            self._namespaces.pop(name_of(old), None)
        if old is None or new is None or labels_of(old) != labels_of(new):
            self.cluster.counts.forget_namespaces()
            self.queue.something_changed(Event(Change.POD_CAME, "NamespaceUpdate"))


def _nominated_node(pod: Object) -> str:
    return status_of(pod).get("nominatedNodeName") or ""


def _counts_differently(pod: Object, old: Object) -> bool:
    """Whether a bound pod has changed in a way that affects its node: its deletion, its spec, or its resources."""
    if is_deleting(pod) != is_deleting(old):
        return True
    # A new `nodeName` alone is no change: the pod has been counted on that node since it was assumed.
    if pod["spec"] is not old["spec"] and pod["spec"] != {**old["spec"], "nodeName": node_name(pod)}:
        return True
    # With an equal spec, only a resize that the status reports can change what the pod needs.
    if not needs_follow_status(pod) and not needs_follow_status(old):
        return False
    return _resources(pod) != _resources(old) and needs_of(pod) != needs_of(old)


def _resources(pod: Object) -> list[object]:
    """The resources that a pod's status reports: they differ from the requested ones during a resize."""
    status = status_of(pod)
    statuses = (*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ()))
    found: list[object] = [(each.get("resources"), each.get("allocatedResources")) for each in statuses]
    infeasible = [c.get("reason") for c in status.get("conditions") or () if c.get("type") == "PodResizePending"]
    return [*found, status.get("resources"), status.get("allocatedResources"), infeasible]


def _scheduling_fields(node: Object) -> tuple[object, ...]:
    """The fields that filters read. Most updates of a node are heartbeats and change none of them."""
    status = status_of(node)
    return node.get("spec"), labels_of(node), status.get("allocatable"), status.get("declaredFeatures")


def _images(node: Object) -> object:
    return status_of(node).get("images")

"""The cluster as plugins see it, the events that change it, and the state that plugins derive from it."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Flag, auto
from typing import Any, ClassVar

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector
from kajitori.scheduler.model.match_counts import MatchCounts
from kajitori.scheduler.model.node_table import NodeTable
from kajitori.scheduler.model.nominations import Nominations
from kajitori.scheduler.model.pod_view import PodView

logger = logging.getLogger("kajitori.scheduler")

Store = Mapping[ObjectKey, Object]


class Change(Flag):
    """A kind of cluster event that may make a rejected pod schedulable."""

    NODE = auto()
    """A node was added, or its labels, taints, allocatable resources or cordon changed."""
    POD_LEFT = auto()
    """An assigned pod finished, was deleted, or requests less."""
    POD_CAME = auto()
    """A pod was assigned to a node, or its labels changed."""
    STORAGE = auto()
    """A claim, a volume, a class, or a node's driver changed."""
    DEVICES = auto()
    """A ResourceClaim, a DeviceClass or a ResourceSlice changed."""
    OTHER = auto()
    """An object of another kind that a Tracker watches changed."""
    ANY = NODE | POD_LEFT | POD_CAME | STORAGE | DEVICES | OTHER


@dataclass(frozen=True, slots=True)
class Event:
    """A change, and where it happened if that is known."""

    change: Change
    name: str = ""
    """Name of the event in metrics."""
    node: str = ""
    pod: PodView | None = None
    claim: ObjectKey | None = None
    before: Object | None = None
    """The node before the change."""


class Tracker:
    """State that plugins derive from the cluster. There is one instance per cluster, shared by all profiles.

    A new tracker's hooks are called with the existing objects, nodes and pods. An exception in a hook is logged.
    """

    watches: ClassVar[tuple[Resource, ...]] = ()
    """Kinds other than nodes and pods. They are synced before the first decision; see `Cluster.objects`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> Event | None:
        """A watched object was added, updated or deleted. `old` is None for an added object, `new` for a deleted one.
        The returned event requeues waiting pods."""
        return None

    def node_changed(self, row: int) -> None:
        """A node was added, updated or removed (see `nodes.alive`). The table may have grown by one row.

        When a node is removed, the last one takes its row: its pods and itself are removed, and added again there.
        """

    def row_removed(self) -> None:
        """The table has lost its last row, which was empty. Shorten your own columns to `nodes.rows`."""

    def pod_added(self, pod: PodView, row: int) -> None:
        """A pod counts on a node: bound, assumed, or on trial during preemption and gang scheduling."""

    def pod_removed(self, pod: PodView, row: int) -> None:
        """A pod no longer counts on a node. After a trial or an update it is added again."""

    def pod_released(self, uid: str) -> None:
        """A pod left its node permanently: it finished, was deleted, or its assumption was undone."""


@dataclass(slots=True)
class Cluster:
    """Everything that a decision may read. The mappings of objects are shared caches: do not modify them."""

    nodes: NodeTable
    counts: MatchCounts
    namespaces: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Labels of each namespace."""
    claims: Store = field(default_factory=dict)
    volumes: Store = field(default_factory=dict)
    storage_classes: Store = field(default_factory=dict)
    csi_nodes: Store = field(default_factory=dict)
    csi_drivers: Store = field(default_factory=dict)
    storage_capacities: Store = field(default_factory=dict)
    volume_attachments: Store = field(default_factory=dict)
    nominated: Nominations = field(init=False)
    """Nominations by pod UID. Only `Placements` changes them."""
    reserved_volumes: dict[str, ObjectKey] = field(default_factory=dict)
    """Volumes chosen for a claim, until the claim is bound."""
    selected_nodes: dict[ObjectKey, str] = field(default_factory=dict)
    """The node where a volume is being provisioned for a claim, until the claim is bound."""
    budgets: Store = field(default_factory=dict)
    """PodDisruptionBudgets."""
    default_selector: Callable[[PodView], LabelSelector | None] = lambda _: None
    """Selects the pods that are spread together with this one by default; None if there are none."""
    stores: dict[Resource, Store] = field(default_factory=dict)
    """The objects of each watched kind."""
    wake: Callable[[Event], None] = lambda _: None
    """Requeues the waiting pods that the event may help."""
    now: Callable[[], float] = lambda: 0.0
    """Seconds since the epoch, on the scheduler's clock."""
    retry_after: Callable[[PodView, float], None] = lambda _pod, _delay_s: None
    """Requeues a waiting pod after that many seconds, for a plugin whose decision depends on the time."""
    trackers: dict[type[Tracker], Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.nominated = Nominations(self.nodes)

    def objects(self, resource: Resource) -> Store:
        """The objects of a kind that a Tracker watches."""
        return self.stores.setdefault(resource, {})

    def tracker[T: Tracker](self, kind: type[T], *, replay: bool = True) -> T:
        """The cluster's instance of a tracker, created on first use. Without `replay`, a watch reports the objects."""
        found: T | None = self.trackers.get(kind)
        if found is None:
            found = self.trackers[kind] = kind(self)
            self._attach(found, found.watches if replay else ())
        return found

    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> None:
        """Notify the trackers that watch the kind."""
        for tracker in list(self.trackers.values()):
            if resource in tracker.watches and (event := _call(tracker.object_changed, resource, old, new)):
                self.wake(event)

    def pod_released(self, uid: str) -> None:
        for tracker in self.trackers.values():
            _call(tracker.pod_released, uid)

    def _attach(self, tracker: Tracker, replayed: tuple[Resource, ...]) -> None:
        """Call a new tracker's hooks with what exists already, and subscribe it to changes of nodes and pods."""
        kind, nodes = type(tracker), self.nodes
        for resource in replayed:
            for obj in self.objects(resource).values():
                _call(tracker.object_changed, resource, None, obj)
        # Only overridden hooks are subscribed, because each one costs a call for every change.
        if kind.node_changed is not Tracker.node_changed:
            nodes.on_node(lambda row: _call(tracker.node_changed, row))
            for row in nodes.alive.nonzero()[0].tolist():
                _call(tracker.node_changed, row)
        if kind.row_removed is not Tracker.row_removed:
            nodes.on_row_removed(lambda: _call(tracker.row_removed))
        if kind.pod_added is not Tracker.pod_added or kind.pod_removed is not Tracker.pod_removed:
            nodes.on_pod(lambda row, pod, sign: _call(tracker.pod_added if sign > 0 else tracker.pod_removed, pod, row))
            for row, pods in enumerate(nodes.pods):
                for pod in pods.values():
                    _call(tracker.pod_added, pod, row)


def _call(hook: Callable[..., Any], *arguments: object) -> Any:
    """The hook's result, or None if it raises: a bug in a plugin must not leave the node table half updated."""
    try:
        return hook(*arguments)
    except Exception:
        logger.exception("plugin hook %s failed", hook.__qualname__)
        return None

"""Watches nodes: missed heartbeats become Ready=Unknown, conditions become taints, and pods of lost nodes become
unready."""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator
from typing import override

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, ObjectKey, condition_of, labels_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import is_ready as is_pod_ready
from kajitori.api.times import timestamp
from kajitori.client.interface import Disconnected, WatchEventType
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, own
from kajitori.controllers.nodes.health import (
    is_evicting,
    is_ready,
    missing_labels,
    silent_status,
    taints_for,
    wants_eviction,
)
from kajitori.controllers.nodes.zones import EvictionQueue, Zone, Zones, zone_of
from kajitori.kit.exposition import Family, Sample
from kajitori.kit.series import Counter

LEASE_NAMESPACE = "kube-node-lease"
# The API server is asked for a node this long before the node is given up, and again at that moment. If the server was
# away in between, it has then been back long enough for a living node to renew its lease, which happens every 10 s.
SUSPICION_S = 12.0
BY_NODE = "node of pod"


def pod_node(pod: Object) -> list[str]:
    name = pod["spec"].get("nodeName")
    return [name] if name else []


class NodeLifecycleController(Controller):
    name = "node-lifecycle-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.nodes = context.informer(NODE)
        self.leases = context.informer(LEASE)
        self.pods = context.informer(POD)
        self.pods.add_index(BY_NODE, pod_node)
        self.events = context.recorder("node-controller")
        self._seen_s: dict[str, float] = {}
        """The time of each node's last sign of life, by this process's own clock: the nodes' clocks do not matter."""
        self._known: dict[str, Object] = {}
        self._zones = Zones(context.settings.eviction_rates)
        self._eviction_queues: dict[str, EvictionQueue] = {}
        self._evictions = Counter("node_collector_evictions_total", "Nodes whose pods were evicted.", "zone")
        context.metrics.register(*metrics(self._zones), self._evictions.family)

    @override
    def sources(self) -> Iterable[Source]:
        return (own(NODE, changed=_matters),)

    @override
    def attach(self) -> None:
        self.nodes.subscribe(self._note_heartbeat)
        self.nodes.subscribe(self._count)
        self.leases.subscribe(self._lease_renewed)
        super().attach()

    @override
    def requeue_all(self) -> None:
        # A node that was deleted meanwhile would stay first in its queue.
        self._eviction_queues.clear()
        super().requeue_all()

    def _count(self, kind: WatchEventType, node: Object, old: Object | None) -> None:
        """Update the health of the node's zone, which decides how fast pods are evicted."""
        before = self._zones.policy()
        if kind is WatchEventType.DELETED:
            self._zones.forget(name_of(node))
        elif old is None or is_ready(node) != is_ready(old) or labels_of(node) != labels_of(old):
            self._zones.observe(node)
        else:
            return
        if self._zones.policy() != before:
            # The speed at which other nodes' pods are evicted has changed.
            for other in self.nodes.list():
                if not is_ready(other):
                    self.queue.add(ObjectKey("", name_of(other)))

    def _lease_renewed(self, kind: WatchEventType, lease: Object, old: Object | None) -> None:
        if namespace_of(lease) != LEASE_NAMESPACE:
            return
        if kind is not WatchEventType.DELETED and (old is None or lease.get("spec") != old.get("spec")):
            self._sign_of_life(name_of(lease))

    def _note_heartbeat(self, kind: WatchEventType, node: Object, old: Object | None) -> None:
        if kind is WatchEventType.DELETED:
            self._seen_s.pop(name_of(node), None)
        elif old is None or _heartbeats(node) != _heartbeats(old):
            self._sign_of_life(name_of(node))

    def _sign_of_life(self, name: str) -> None:
        self._seen_s[name] = self.clock.monotonic()

    @override
    async def reconcile(self, key: ObjectKey) -> float | None:
        """Mark a node as Unknown if its heartbeats have stopped, and update its taints and its pods' readiness.

        Returns the seconds until its heartbeat or its eviction must be checked again.
        """
        node = self.nodes.get(key)
        self._report_registration(key.name, node)
        if node is None:
            return None
        now_s, grace_s = self.clock.monotonic(), self._grace_s(node)
        # A node that is seen for the first time gets a full grace period.
        silence_s = now_s - self._seen_s.setdefault(key.name, now_s)
        probe_after_s = max(0.0, grace_s - SUSPICION_S)
        if silence_s >= probe_after_s:
            # This raises if the API server is down, so that its outage is not taken for one of the node.
            await self._check_api_server(key.name)
        if silence_s >= grace_s:
            node = await self._declare_silent(node)
        eviction_delay_s = self._eviction_delay_s(node)
        is_eviction_due = eviction_delay_s == 0
        await self._update_taints_and_labels(node, evicting=is_eviction_due)
        if not is_ready(node):
            await self._unready_pods(node)
        if silence_s < probe_after_s:
            check_in_s = probe_after_s - silence_s
        elif silence_s < grace_s:
            check_in_s = grace_s - silence_s
        else:
            check_in_s = math.inf  # a silent node needs no timer: its next report is an event
        again_s = check_in_s if is_eviction_due else min(check_in_s, eviction_delay_s)
        return None if again_s == math.inf else again_s

    def _report_registration(self, name: str, node: Object | None) -> None:
        """Record an event if the node is new or was deleted. `node` is None after its deletion."""
        known = self._known.pop(name, None)
        if node is not None:
            self._known[name] = node
            if known is None:
                message = f"Node {name} event: Registered Node {name} in Controller"
                self.events.event(node, "Normal", "RegisteredNode", message)
        elif known is not None:
            self._leave_eviction_queues(name)
            message = f"Node {name} event: Removing Node {name} from Controller"
            self.events.event(known, "Normal", "RemovingNode", message)

    def _grace_s(self, node: Object) -> float:
        """Return how long the node may go without a heartbeat.

        Before its first status, the startup grace period applies.
        """
        settings = self.context.settings
        return settings.node_grace_s if condition_of(node, "Ready") else settings.node_startup_grace_s

    def _eviction_delay_s(self, node: Object) -> float:
        """Return the seconds until the node may get the NoExecute taint that evicts its pods.

        Unhealthy nodes wait in a rate-limited queue for each zone. The delay is 0 if the node may be tainted now or is
        tainted already, and infinite if it is healthy, is not first in its queue, or evictions are suspended.
        """
        zone, name = zone_of(node), name_of(node)
        if self._zones.all_down or not wants_eviction(node):
            self._leave_eviction_queues(name)
            return math.inf
        if is_evicting(node):
            self._leave_eviction_queues(name)
            return 0.0
        self._leave_eviction_queues(name, but=zone)
        queue = self._eviction_queues.setdefault(
            zone, EvictionQueue(lambda first: self.queue.add(ObjectKey("", first)))
        )
        wait_s = queue.ask(name, self._zones.rate(zone), self.clock.monotonic())
        if wait_s == 0:
            self._evictions.add(zone)
        return wait_s

    def _leave_eviction_queues(self, name: str, *, but: str | None = None) -> None:
        """Remove the node from the eviction queues of all zones, except from that of the zone `but`."""
        for zone, queue in self._eviction_queues.items():
            if zone != but:
                queue.leave(name)

    async def _update_taints_and_labels(self, node: Object, *, evicting: bool) -> None:
        """Update the node's taints and labels according to its conditions."""
        taints = taints_for(node, evicting=evicting, now_s=self.clock.now())
        meta: Object = {"resourceVersion": node["metadata"]["resourceVersion"]}
        if labels := missing_labels(node):
            meta["labels"] = labels
        if labels or taints != (node["spec"].get("taints") or []):
            await self.writes.patch(NODE, node, {"metadata": meta, "spec": {"taints": taints or None}})

    async def _check_api_server(self, name: str) -> None:
        """Request the node, to check that the API server responds.

        If it does not, no node can send heartbeats. Then the grace periods of all nodes start again, and the error is
        raised.
        """
        try:
            await self.client.get(NODE, name)
        except NotFound:
            return
        except StatusError, Disconnected:
            self._seen_s = dict.fromkeys(self._seen_s, self.clock.monotonic())
            raise

    async def _declare_silent(self, node: Object) -> Object:
        """Set the node's conditions to Unknown. Returns the new node."""
        was_ready = is_ready(node)
        node = await self.writes.update_status(NODE, node, silent_status(node, self.clock.now()))
        if was_ready:
            message = f"Node {name_of(node)} status is now: NodeNotReady"
            self.events.event(node, "Normal", "NodeNotReady", message)
        return node

    async def _unready_pods(self, node: Object) -> None:
        """Mark a silent node's pods as not ready, so that no endpoints point there; its kubelet reverts that."""
        if (condition_of(node, "Ready") or {}).get("status") != "Unknown":
            return
        ready = [pod for pod in self.pods.by_index(BY_NODE, name_of(node)) if is_pod_ready(pod)]
        await asyncio.gather(*(self._unready_pod(pod) for pod in ready))

    async def _unready_pod(self, pod: Object) -> None:
        now = timestamp(self.clock.now())
        conditions = [
            {**c, "status": "False", "lastTransitionTime": now} if c["type"] == "Ready" else c
            for c in pod["status"]["conditions"]
        ]
        meta = {"resourceVersion": pod["metadata"]["resourceVersion"]}
        patch = {"metadata": meta, "status": {"conditions": conditions}}
        await self.writes.patch(POD, pod, patch, subresource="status")
        self.events.event(pod, "Warning", "NodeNotReady", "Node is not ready")


def _matters(new: Object, old: Object) -> bool:
    return new["spec"] != old["spec"] or _statuses(new) != _statuses(old) or labels_of(new) != labels_of(old)


def _statuses(node: Object) -> list[tuple[str, str]]:
    return [(c["type"], c["status"]) for c in status_of(node).get("conditions") or ()]


def _heartbeats(node: Object) -> list[str | None]:
    return [c.get("lastHeartbeatTime") for c in status_of(node).get("conditions") or ()]


def metrics(zones: Zones) -> Iterator[Family]:
    """Metrics node_collector_*: the health of the zones, with upstream's names."""

    def each(value: Callable[[Zone], float]) -> Callable[[], list[Sample]]:
        """Return a gauge's collector, which reads `value` from every zone at each scrape."""
        return lambda: [({"zone": name}, value(zone)) for name, zone in zones]

    yield Family("node_collector_zone_size", "gauge", "Nodes by zone.", each(lambda zone: zone.nodes))
    yield Family(
        "node_collector_unhealthy_nodes_in_zone", "gauge", "Nodes that are not ready.", each(lambda zone: zone.unready)
    )
    yield Family(
        "node_collector_zone_health",
        "gauge",
        "Percentage of the nodes that are ready.",
        each(lambda zone: 100 * (zone.nodes - zone.unready) // zone.nodes),
    )

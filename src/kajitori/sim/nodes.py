"""Runs simulated nodes: registers or adopts them, renews their leases, lets them fail and return, and reads the rules
for their pods."""

import asyncio
import logging
import math
from collections import OrderedDict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from kajitori.api.errors import AlreadyExists, Conflict, NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import CONFIG_MAP, NODE, POD
from kajitori.api.meta import Object, ObjectKey, annotations_of, condition_is, key_of, labels_of, name_of, uid_of
from kajitori.api.objects.csi import MANAGED_ANNOTATION
from kajitori.api.objects.machines import ADOPT, SIMULATED, is_adoptable
from kajitori.api.times import micro_timestamp
from kajitori.client.cache import Cache
from kajitori.client.events import QUEUE_MAX, WARNING, EventRecorder
from kajitori.client.interface import Client, Disconnected, PatchType, WatchEventType
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.activity import working_on
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.workqueue import WorkQueue
from kajitori.sim.adoption import NUMBER_MAX, NodeNumbers, metadata_patch, missing_status
from kajitori.sim.behaviour import NAME, NAMESPACE, ignored, read_rules
from kajitori.sim.containers import Event
from kajitori.sim.devices import SimulatedDevices
from kajitori.sim.groups import NAME_PREFIX, NodeShape, shapes_of
from kajitori.sim.node import (
    FAILURE,
    FAILURES,
    LEASE_NAMESPACE,
    SHAPE,
    UNREACHABLE,
    changed_allocatable,
    changed_conditions,
    failure_of,
    lease_every_s,
    new_lease,
    new_node,
    node_status,
)
from kajitori.sim.running import Neighbour, SimulatedPods
from kajitori.sim.volumes import SimulatedVolumes

logger = logging.getLogger(__name__)

WORKERS_OF_PROCESS = 96
"""For a simulator with a process of its own: three full batches of statuses."""
REGISTERED_AT_ONCE = 16
RENEWED_AT_ONCE = 32
"""Leases that are renewed together share a transaction of the store, and cost half."""
LATE_GROUPS_MAX = 16
RETRY = Backoff(initial_s=0.2, max_s=10.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class SimConfig:
    """`tainted` keeps pods that do not tolerate the taint off the simulated nodes."""

    nodes: int | Sequence[NodeShape]
    """A number of nodes of the default shape, or the shape of each node."""
    tainted: bool = False
    adopts: bool = True
    """Whether Nodes with kwok's annotation are simulated too."""
    workers: int = 16
    heartbeat_s: float = 0.0
    """The interval between renewals of a node's lease; 0 for a kubelet's, infinity for no renewals."""
    in_test_cluster: bool = False
    """Whether the API server serves the logs, commands and metrics that rules describe."""
    fewest_writes: bool = False
    """For measurements of a control plane: pods get no events, and deleted ones no last status."""
    owns_cache: bool = False
    """Whether no other component reads the cache. Then only pods that have a node are watched."""
    neighbour: Neighbour | None = None


class SimulatedNodes:
    """All nodes share one client and one copy of the pods, so that a thousand cost little more than one."""

    def __init__(self, config: SimConfig, client: Client, cache: Cache, clock: Clock) -> None:
        self._config = config
        self._client = client
        self._clock = clock
        self._shapes = shapes_of(config.nodes) if isinstance(config.nodes, int) else config.nodes
        self._declared = {shape.name: number for number, shape in enumerate(self._shapes, 1)}
        self._numbers = NodeNumbers(self._declared)
        self._renewals = OrderedDict.fromkeys(self._declared)
        """All nodes, in the order in which their leases are due."""
        self._nodes = cache.informer(NODE)
        self._settings = cache.informer(CONFIG_MAP, namespace=NAMESPACE, field_selector=f"metadata.name={NAME}")
        # Keys of pods, and without a namespace of nodes. Bounded by their number, because a key is held once.
        self._queue: WorkQueue[ObjectKey] = WorkQueue(clock, RETRY, "simulated nodes")
        self._events = EventRecorder(client, clock, "kubelet", busy=lambda: len(self._queue) > 0, series_max=QUEUE_MAX)
        self._devices = SimulatedDevices(client)
        record = None if config.fewest_writes else self._record
        pods = cache.informer(POD, field_selector="spec.nodeName!=" if config.owns_cache else "")
        self._volumes = SimulatedVolumes(self._numbers, client, cache, pods, clock)
        self._pods = SimulatedPods(
            self._numbers, client, self._nodes, pods, clock, self._queue, record, self._volumes, config.neighbour
        )
        self._capacities: dict[str, Mapping[str, str]] = {shape.name: shape.capacity for shape in self._shapes}
        """The capacity that each node had at its last step."""
        self._renewal_failed = False
        self.ready = asyncio.Event()
        """Set when every node is registered."""

    async def run(self) -> None:
        """Runs until cancelled; nodes and pods then stay as they are."""
        await self._nodes.synced()
        await self._remove_extra()
        numbers = iter(self._declared.values())
        at_once = min(self._config.workers, REGISTERED_AT_ONCE)
        await asyncio.gather(*(self._register_each(numbers) for _ in range(at_once)))
        await self._pods.informer.synced()
        await self._settings.synced()
        await self._volumes.synced()
        unsubscribe = [
            self._settings.subscribe(self._on_rules),
            self._pods.informer.subscribe(self._pods.on_pod),
            self._nodes.subscribe(self._on_node),
        ]
        self.ready.set()
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._renew())
                group.create_task(self._volumes.run())
                for _ in range(self._queue.share_workers(self._config.workers, lambda key: key.namespace)):
                    group.create_task(self._work())
        finally:
            for end in unsubscribe:
                end()
            self._queue.close()
            await self._events.close()

    def _record(self, node: str, obj: Object, event: Event) -> None:
        self._events.event(obj, event.type, event.reason, event.message, field_path=event.field_path, host=node)

    async def _remove_extra(self) -> None:
        """Delete the simulated nodes of an earlier run that had more of them."""
        for node in self._nodes.list():
            was_declared = SIMULATED in labels_of(node) and name_of(node).startswith(NAME_PREFIX)
            if was_declared and name_of(node) not in self._declared and ADOPT not in annotations_of(node):
                try:
                    await self._client.delete(NODE, name_of(node), uid=uid_of(node))
                except (Conflict, NotFound, Disconnected) as error:
                    logger.info("cannot remove node %s: %s", name_of(node), error)

    async def _register_each(self, numbers: Iterator[int]) -> None:
        """Register nodes until none is left; several of these calls share the numbers."""
        for number in numbers:
            failures = 0
            while not await self._is_registered(number):
                failures += 1
                await self._clock.sleep(RETRY.delay_s(failures))

    async def _is_registered(self, number: int) -> bool:
        try:
            await self._register(number)
        except (StatusError, Disconnected) as error:
            logger.warning("cannot register node %s: %s; retrying", self._shapes[number - 1].name, error)
            return False
        return True

    async def _register(self, number: int) -> None:
        shape = self._shapes[number - 1]
        wanted = new_node(number, tainted=self._config.tainted, shape=shape)
        try:
            node = await self._client.create(NODE, wanted)
        except AlreadyExists:
            node = await self._client.get(NODE, shape.name)
            if annotations_of(node).get(SHAPE) != annotations_of(wanted).get(SHAPE):
                await self._client.delete(NODE, shape.name, uid=uid_of(node))
                node = await self._client.create(NODE, wanted)
            elif MANAGED_ANNOTATION not in annotations_of(node):
                await self._client.patch(NODE, shape.name, {"metadata": {"annotations": {MANAGED_ANNOTATION: "true"}}})
        if shape.csi_drivers:
            await self._volumes.register(node, shape.csi_drivers)
        await self._devices.publish(node, shape.devices)
        # Write the lease first: a node that reports ready without one would count as lost at once.
        await self._renew_lease(node)
        await self._report(name_of(node), node_status(number, self._clock.now(), failure_of(node), shape))

    async def _report(self, name: str, status: Object) -> None:
        await self._client.patch(NODE, name, {"status": status}, patch_type=PatchType.STRATEGIC, subresource="status")

    async def _renew(self) -> None:
        """Renew the leases, a few together, spread evenly over the interval. The schedule does not depend on the
        server's latency: a slow server gets more renewals at once, instead of fewer in all."""
        done_s, owed = self._clock.monotonic(), 0
        while self._config.heartbeat_s != math.inf:
            nodes = len(self._renewals)
            groups = max(1, math.ceil(nodes / RENEWED_AT_ONCE))
            pause_s = (self._config.heartbeat_s or lease_every_s(nodes)) / groups
            await self._clock.sleep(max(0.0, done_s + pause_s - self._clock.monotonic()))
            now_s = self._clock.monotonic()
            done_s = max(done_s, now_s - pause_s * groups)  # one round makes up for any delay
            due = min(max(1, int((now_s - done_s) / pause_s)), LATE_GROUPS_MAX)
            done_s += due * pause_s
            count, owed = divmod(owed + due * len(self._renewals), groups)
            names = list(islice(self._renewals, count))
            for name in names:
                self._renewals.move_to_end(name)
            await asyncio.gather(*map(self._renew_node, names))

    async def _renew_node(self, name: str) -> None:
        node = self._nodes.get(ObjectKey("", name))
        # A deleted node stays away, as if its machine had been removed.
        if node is None or failure_of(node) == UNREACHABLE:
            return
        try:
            await self._renew_lease(node)
            self._renewal_failed = False
            if not condition_is(node, "Ready"):  # a kubelet corrects that with its next heartbeat
                self._queue.add(key_of(node))
        except (StatusError, Disconnected) as error:
            # Without an API server, thousands of renewals fail in a row.
            level = logging.DEBUG if self._renewal_failed else logging.WARNING
            logger.log(level, "cannot renew the lease of node %s: %s", name, error)
            self._renewal_failed = True

    async def _renew_lease(self, node: Object) -> None:
        now_s = self._clock.now()
        patch = {"spec": {"renewTime": micro_timestamp(now_s)}}
        try:
            await self._client.patch(LEASE, name_of(node), patch, LEASE_NAMESPACE, minimal=True)
        except NotFound:
            await self._client.create(LEASE, new_lease(node, now_s), LEASE_NAMESPACE)

    def _on_rules(self, kind: WatchEventType, config_map: Object, _old: Object | None) -> None:
        """Invalid rules leave the previous ones in effect."""
        if kind is WatchEventType.DELETED:
            self._pods.follow(())
            return
        try:
            rules = read_rules(config_map)
        except BadConfiguration as error:
            self._warn(config_map, "InvalidRules", f"The previous rules remain in effect: {error}")
            return
        for message in ignored(config_map, rules, in_test_cluster=self._config.in_test_cluster):
            self._warn(config_map, "IgnoredRule", message)
        self._pods.follow(rules)

    def _warn(self, obj: Object, reason: str, message: str) -> None:
        logger.warning("%s %s: %s", obj["kind"], name_of(obj), message)
        self._record("", obj, Event(WARNING, reason, message))

    def _on_node(self, kind: WatchEventType, node: Object, old: Object | None) -> None:
        name = name_of(node)
        if name not in self._declared:
            self._adopt_or_release(node, is_deleted=kind is WatchEventType.DELETED)
        if name not in self._numbers:
            return
        if kind is WatchEventType.DELETED:
            self._pods.revisit(name)
            return
        failure, failed = (annotations_of(each).get(FAILURE) for each in (node, old or {"metadata": {}}))
        if failure != failed and failure is not None and not failure_of(node):
            self._warn(node, "IgnoredAnnotation", f"{FAILURE}={failure} is ignored: use {' or '.join(FAILURES)}")
        is_resized = node.get("status", {}).get("capacity") != self._capacities[name]
        if is_resized or failure != failed or (failure_of(node) and changed_conditions(node, self._clock.now())):
            self._queue.add(key_of(node))
        if old is not None and (failure != failed or condition_is(node, "Ready") != condition_is(old, "Ready")):
            self._pods.revisit(name)

    def _adopt_or_release(self, node: Object, *, is_deleted: bool) -> None:
        name, is_wanted = name_of(node), self._config.adopts and not is_deleted and is_adoptable(node)
        if is_wanted == (name in self._numbers):
            return
        if not is_wanted:
            self._numbers.remove(name)
            del self._renewals[name], self._capacities[name]
        elif self._numbers.add(node):
            self._renewals[name], self._capacities[name] = None, {}
            self._queue.add(key_of(node))
            self._pods.take_over(name)
        else:
            self._warn(node, "NotAdopted", f"there are already {NUMBER_MAX} simulated nodes: delete some")

    async def _complete(self, node: Object) -> Object:
        """Give an adopted node what a registered one has from the start."""
        name = name_of(node)
        status, metadata = missing_status(node, self._numbers[name]), metadata_patch(node)
        if metadata:
            node = await self._client.patch(NODE, name, metadata)
        return await self._client.patch(NODE, name, {"status": status}, subresource="status") if status else node

    async def _step_node(self, key: ObjectKey) -> None:
        if (node := self._nodes.get(key)) is None or key.name not in self._numbers:
            return
        before = self._capacities[key.name]
        if key.name not in self._declared:
            node = await self._complete(node)
        conditions = changed_conditions(node, self._clock.now())
        allocatable = changed_allocatable(node, before)
        if conditions and failure_of(node) != UNREACHABLE:
            await self._renew_lease(node)
        if status := {name: part for name, part in (("conditions", conditions), ("allocatable", allocatable)) if part}:
            await self._report(key.name, status)
        if key.name in self._numbers:
            self._capacities[key.name] = node.get("status", {}).get("capacity") or {}

    async def _work(self) -> None:
        while True:
            key = await self._queue.get()
            try:
                step = self._pods.step(key) if key.namespace else self._step_node(key)
                await working_on("pod" if key.namespace else "node", key, step)
                self._queue.forget(key)
            except NotFound, Conflict:
                self._queue.forget(key)
            except (StatusError, Disconnected) as error:
                logger.warning("cannot update %s: %s; retrying", key, error)
                self._queue.add_failed(key)
            except Exception:
                logger.exception("unexpected error while updating %s; retrying", key)
                self._queue.add_failed(key)
            finally:
                self._queue.done(key)

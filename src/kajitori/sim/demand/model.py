"""Follows the pods, nodes and loads of a cluster, and integrates their usage and queues over time."""

import math
from collections import defaultdict, deque
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from kajitori.api.meta import Object, ObjectKey, is_deleting, labels_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_ready, node_name, phase
from kajitori.api.selectors import from_label_selector
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.sim.demand.containers import Containers, serving_container, size_of
from kajitori.sim.demand.intervals import Interval, Members, Totals, totals_of
from kajitori.sim.demand.latency import QueueStates
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.queues import advance_queues, share_cpu
from kajitori.sim.demand.series import Floats
from kajitori.sim.resizing import allocated

WINDOW_S = 10.0
"""Metrics are averages over this time, as the resource metrics API states."""
DETECTION_S = 50.0
"""The pods of a lost node stay endpoints this long: the default of the node controller's grace period."""
STEP_MIN_S, STEP_S = 1.0, 15.0
_EXACT_S = 600.0
"""If nobody records the steps, only this much time before a query is integrated in small ones. A query after a quiet
month is then cheap."""
_STALLED = 1e-6
"""The capacity of a container that gets no CPU, which keeps quotients finite."""


@dataclass(slots=True)
class RunningPod:
    document: Object
    slots: list[int]
    """One for each of its containers."""
    loads: list[ObjectKey] = field(default_factory=list)
    is_endpoint: bool = False


class Usage(NamedTuple):
    """For each slot, the mean cores during the window, and the bytes now."""

    cpu: Floats
    memory: Floats


class _Layout(NamedTuple):
    """The values that stay the same until a pod, node or load changes. Arrays have an entry for each slot."""

    members: dict[ObjectKey, Members]
    is_reachable: Floats
    guaranteed: Floats
    """The cores that a container gets however busy its node is."""
    residual_s: Floats
    timeout_s: Floats


class Demand:
    """The model advances to the present before each change and query. `on_interval` is called with each step."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now, self.time_s = now, now()
        self.on_interval: Callable[[Interval], None] | None = None
        self.loads: dict[ObjectKey, Load] = {}
        self.pods: dict[str, RunningPod] = {}
        """The running pods, by UID."""
        self.node_numbers: dict[str, int] = {}
        """Each node's index in `Interval.node_cpu`. Index 0 stands for no node."""
        self.published: dict[ObjectKey, float] = {}
        """External metrics that are set from outside, by namespace and name."""
        self._containers, self._selectors = Containers(), SelectorIndex[ObjectKey]()
        self._cores: list[float] = [0.0]
        self._free_numbers: list[int] = []
        self._deleted_nodes: set[str] = set()
        """Nodes that are forgotten when their last pod has gone."""
        self.lost_s: dict[str, float] = {}
        """When each unreachable node was lost."""
        self._on_node: defaultdict[str, dict[str, RunningPod]] = defaultdict(dict)
        self._of_load: dict[ObjectKey, dict[str, tuple[RunningPod, int]]] = {}
        """The pods of each load by UID, each with the slot of its serving container."""
        self._members: dict[ObjectKey, Members] = {}
        """Lacks the loads whose pods have changed."""
        self._layout: _Layout | None = None
        self._usage: Usage | None = None
        self._recent: deque[Interval] = deque()

    def put_node(self, name: str, cores: float, *, is_lost: bool = False) -> None:
        self._deleted_nodes.discard(name)
        number = self._node_number(name)
        if self._cores[number] == cores and is_lost == (name in self.lost_s):
            return
        self._begin_change()
        self._cores[number] = cores
        if is_lost:
            self.lost_s.setdefault(name, self.time_s)
        else:
            self.lost_s.pop(name, None)
        self._update_endpoints(name)

    def remove_node(self, name: str) -> None:
        """The node is lost, and is forgotten when no pod runs on it."""
        self.put_node(name, self._cores[self._node_number(name)], is_lost=True)
        self._deleted_nodes.add(name)
        self._forget_if_unused(name)

    def _forget_if_unused(self, node: str) -> None:
        # A meter of the intervals keeps sums by a node's number, which another node must then not take over.
        if node in self._deleted_nodes and not self._on_node.get(node) and self.on_interval is None:
            self._deleted_nodes.remove(node)
            self._on_node.pop(node, None)
            del self.lost_s[node]
            self._free_numbers.append(self.node_numbers.pop(node))

    def put_load(self, key: ObjectKey, load: Load | None) -> None:
        """None removes it."""
        self._begin_change()
        for pod, _ in self._of_load.pop(key, {}).values():
            pod.loads.remove(key)
        self._selectors.drop(key)
        self._members.pop(key, None)
        if load is None:
            self.loads.pop(key, None)
            return
        self.loads[key], self._of_load[key] = load, {}
        if not load.selector:  # a Service without a selector has no pods
            return
        self._selectors.put(key, load.namespace, from_label_selector({"matchLabels": dict(load.selector)}))
        for pod in self.pods.values():
            document = pod.document
            if namespace_of(document) == load.namespace and load.selector.items() <= labels_of(document).items():
                self._join(key, pod)

    def put_pod(self, document: Object, base_cpu: float = 0.0, base_memory: float = 0.0) -> None:
        """Add or update a pod. Its containers evenly share the base usage, in cores and bytes."""
        uid, node = uid_of(document), node_name(document)
        if phase(document) != "Running" or not node:
            self.remove_pod(uid)
            return
        self._begin_change()
        spec, containers = allocated(document)["spec"], self._containers
        if (pod := self.pods.get(uid)) is None:
            slots = [containers.add(self._node_number(node), self.time_s) for _ in spec["containers"]]
            pod = self.pods[uid] = self._on_node[node][uid] = RunningPod(document, slots)
        self._leave_loads(pod)
        pod.document = document
        pod.is_endpoint = self._is_endpoint(pod)
        for slot, container in zip(pod.slots, spec["containers"], strict=True):
            containers.resize(slot, size_of(container, spec))
            containers.base_cpu[slot] = base_cpu / len(pod.slots)
            containers.base_memory[slot] = base_memory / len(pod.slots)
        for key in self._selectors.selecting(namespace_of(document), labels_of(document)):
            self._join(key, pod)

    def remove_pod(self, uid: str) -> None:
        if uid not in self.pods:
            return
        self._begin_change()
        pod = self.pods.pop(uid)
        self._leave_loads(pod)
        del self._on_node[node_name(pod.document)][uid]
        for slot in pod.slots:
            self._containers.remove(slot)
        self._forget_if_unused(node_name(pod.document))

    def pods_on(self, node: str) -> Collection[RunningPod]:
        return self._on_node.get(node, {}).values()

    def by_node(self, amounts: Floats) -> Floats:
        """The sums of the containers' amounts, by the numbers of their nodes."""
        return np.bincount(self._containers.node, amounts, len(self._cores)).astype(float)

    def usage(self) -> Usage:
        """A container that is younger than the window is averaged over its life."""
        self.advance()
        if self._usage is None:
            containers, since_s = self._containers, self.time_s - WINDOW_S
            used_s = np.zeros(len(containers))
            for interval in self._recent:
                count = len(interval.cpu)
                was_running = containers.started_s[:count] <= interval.from_s  # a slot may have had another container
                used_s[:count] += interval.cpu * was_running * (interval.until_s - max(interval.from_s, since_s))
            age_s = np.minimum(self.time_s - containers.started_s, WINDOW_S)
            cpu = np.minimum(containers.base_cpu, containers.cpu_limit)
            memory = np.minimum(self._memory(self.time_s, self.time_s), containers.memory_limit)
            self._usage = Usage(np.divide(used_s, age_s, out=cpu, where=age_s > 0), memory)
        return self._usage

    def cpu_of(self, uid: str) -> float:
        """The mean cores that a pod has used during the window; 0 if it does not run."""
        return float(self.usage().cpu[self.pods[uid].slots].sum()) if uid in self.pods else 0.0

    def recent(self) -> Collection[Interval]:
        """The steps that overlap the window."""
        self.advance()
        return self._recent

    def totals(self, key: ObjectKey) -> Totals:
        """The sums for a load during the window."""
        return totals_of(key, self.recent(), self.time_s - WINDOW_S)

    def advance(self) -> None:
        now_s = self._now()
        while (left_s := now_s - self.time_s) > 0:
            if left_s > _EXACT_S and not self.on_interval:
                until_s = self.time_s + left_s / 2
            else:
                until_s = min(now_s, self.time_s + STEP_S, max(self._next_change_s(), self.time_s + STEP_MIN_S))
            self._recent.append(interval := self._step(until_s))
            self.time_s, self._usage = until_s, None
            while self._recent[0].until_s <= until_s - WINDOW_S:
                self._recent.popleft()
            for node, lost_s in self.lost_s.items():
                if interval.from_s < lost_s + DETECTION_S <= until_s:
                    self._update_endpoints(node)
            if self.on_interval:
                self.on_interval(interval)

    def _next_change_s(self) -> float:
        changes_s = [load.next_change_s(self.time_s) for load in self.loads.values()]
        changes_s += [lost_s + DETECTION_S for lost_s in self.lost_s.values() if lost_s + DETECTION_S > self.time_s]
        return min(changes_s, default=math.inf)

    def _step(self, until_s: float) -> Interval:
        containers, layout, span_s = self._containers, self._current_layout(), until_s - self.time_s
        rates, offered, base = self._offered(until_s)
        offered *= layout.is_reachable
        backlog = containers.backlog * layout.is_reachable
        wanted = np.minimum(base * layout.is_reachable + offered + backlog / span_s, containers.cpu_limit)
        cores = np.array(self._cores)
        cpu, idle = share_cpu(wanted, containers.weight, containers.node, cores)
        available = np.maximum(cpu + idle[containers.node], layout.guaranteed)
        capacity = np.maximum(np.minimum(available, containers.cpu_limit) - base, _STALLED)
        speed, unlimited_speed = np.minimum(capacity, 1), np.minimum(np.maximum(available - base, _STALLED), 1)
        after = advance_queues(backlog, containers.work, offered, capacity, layout.residual_s, layout.timeout_s, span_s)
        containers.backlog, containers.work = after.backlog.copy(), after.work
        dropped_share = np.minimum(after.dropped / (offered * span_s + 1e-12), 1)
        states = QueueStates(
            served=(1 - dropped_share) * layout.is_reachable * (capacity > _STALLED),
            first_delay_s=backlog / capacity,
            last_delay_s=after.unbounded_backlog / capacity,
            random_wait_s=(after.work - after.backlog) / capacity,
            busy_share=after.busy_share,
            speed=speed,
            quota_share=speed / unlimited_speed,
        )
        memory = self._memory(self.time_s, until_s)
        return Interval(
            self.time_s, until_s, layout.members, rates, cpu, memory, np.array(states), after.backlog, cores - idle
        )

    def _offered(self, until_s: float) -> tuple[dict[ObjectKey, float], Floats, Floats]:
        """The requests per second of each load, the cores that they need in each container, and its other cores."""
        containers, rates = self._containers, {}
        offered, base = np.zeros(len(containers)), containers.base_cpu.copy()
        for key, members in self._current_layout().members.items():
            load = members.load
            if self.time_s < load.start_s:
                continue
            span_s = self.time_s - load.start_s, until_s - load.start_s
            if load.requests:
                rates[key] = load.requests.mean(*span_s)
                offered[members.endpoints] += rates[key] * load.cost.mean_s / max(1, len(members.endpoints))
            if load.cpu:
                base[members.serving] += load.cpu.mean(*span_s)
            if load.utilization:
                base[members.slots] += load.utilization.mean(*span_s) * containers.cpu_request[members.slots]
            if series := load.utilization_by_age:
                starts_s = containers.started_s[members.slots].tolist()
                factors = [series.mean(self.time_s - start_s, until_s - start_s) for start_s in starts_s]
                base[members.slots] += factors * containers.cpu_request[members.slots]
        return rates, offered, base

    def _memory(self, from_s: float, until_s: float) -> Floats:
        memory = self._containers.base_memory.copy()
        for members in self._current_layout().members.values():
            if (load := members.load).memory and from_s >= load.start_s:
                memory[members.serving] += load.memory.mean(from_s - load.start_s, until_s - load.start_s)
        return memory

    def _current_layout(self) -> _Layout:
        if self._layout is None:
            containers, cores = self._containers, np.array(self._cores)
            is_up = np.ones(len(cores))
            is_up[[0, *map(self.node_numbers.__getitem__, self.lost_s)]] = 0
            weights = np.maximum(np.bincount(containers.node, containers.weight, len(cores)), _STALLED)
            guaranteed = containers.weight * (cores / weights)[containers.node]
            residual_s, timeout_s = np.zeros(len(containers)), np.zeros(len(containers))
            for key, load in self.loads.items():
                if key not in self._members:
                    self._members[key] = self._collect_members(key)
                if load.requests:
                    serving = self._members[key].serving
                    residual_s[serving], timeout_s[serving] = load.cost.residual_s, load.timeout_s
            self._layout = _Layout(dict(self._members), is_up[containers.node], guaranteed, residual_s, timeout_s)
        return self._layout

    def _collect_members(self, key: ObjectKey) -> Members:
        pods, containers = self._of_load[key].values(), self._containers
        slots = np.array([slot for pod, _ in pods for slot in pod.slots], np.intp)
        serving = np.array([slot for _, slot in pods], np.intp)
        return Members(
            load=self.loads[key],
            slots=slots,
            serving=serving,
            endpoints=np.array([slot for pod, slot in pods if pod.is_endpoint], np.intp),
            cpu_requested=float(containers.cpu_request[slots].sum()),
            memory_requested=float(containers.memory_request[slots].sum()),
            memory_limits=containers.memory_limit[serving],
        )

    def _is_endpoint(self, pod: RunningPod) -> bool:
        """A simulated node reports its own loss at once. A real control plane would not know yet."""
        if (lost_s := self.lost_s.get(node_name(pod.document))) is not None:
            return pod.is_endpoint and self.time_s < lost_s + DETECTION_S
        return is_ready(pod.document)

    def _update_endpoints(self, node: str) -> None:
        self._layout = None
        for pod in self.pods_on(node):
            pod.is_endpoint = self._is_endpoint(pod)
            for key in pod.loads:
                self._members.pop(key, None)

    def _join(self, key: ObjectKey, pod: RunningPod) -> None:
        if is_deleting(pod.document):  # on a lost node it may stay for long, but it has left its Service
            return
        number = serving_container(pod.document["spec"]["containers"], self.loads[key].port)
        self._of_load[key][uid_of(pod.document)] = pod, pod.slots[number]
        self._members.pop(key, None)
        pod.loads.append(key)

    def _leave_loads(self, pod: RunningPod) -> None:
        for key in pod.loads:
            del self._of_load[key][uid_of(pod.document)]
            self._members.pop(key, None)
        pod.loads.clear()

    def _node_number(self, name: str) -> int:
        """A node that is not known has no cores."""
        if name not in self.node_numbers:
            self._begin_change()
            if not self._free_numbers:
                self._free_numbers.append(len(self._cores))
                self._cores.append(0.0)
            self.node_numbers[name] = self._free_numbers.pop()
            self._cores[self.node_numbers[name]] = 0.0
        return self.node_numbers[name]

    def _begin_change(self) -> None:
        self.advance()
        self._layout = self._usage = None

"""Follows the nodes, pods and loads of a cluster: which pod gets the requests of which load."""

from collections import defaultdict
from collections.abc import Collection

import numpy as np

from kajitori.api.meta import Object, ObjectKey, is_deleting, labels_of, namespace_of, uid_of
from kajitori.api.objects.pods import is_ready, node_name, phase
from kajitori.api.selectors import from_label_selector
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.sim.demand.containers import Containers, lasting_containers, serving_container, size_of
from kajitori.sim.demand.layout import Engine, Layout, Members, RunningPod
from kajitori.sim.demand.load import Load
from kajitori.sim.resizing import allocated

DETECTION_S = 50.0
"""The pods of a lost node stay endpoints this long: the default of the node controller's grace period."""
GRACE_S = 30.0
"""The default of a pod's terminationGracePeriodSeconds."""


class Inventory:
    """The state of the cluster at `time_s`. `Demand` adds the passing of time."""

    def __init__(self, time_s: float, engine: Engine) -> None:
        self.time_s = time_s
        self.engine = engine
        """It can be replaced until the first request is sent."""
        self.loads: dict[ObjectKey, Load] = {}
        self.pods: dict[str, RunningPod] = {}
        """The running pods, by UID."""
        self.node_numbers: dict[str, int] = {}
        """Each node's index in arrays by node. Index 0 stands for no node."""
        self.lost_s: dict[str, float] = {}
        """When each unreachable node was lost."""
        self._containers = Containers()
        self._selectors = SelectorIndex[ObjectKey]()
        self._cores: list[float] = [0.0]
        self._zones: dict[str, str] = {}
        self._free_numbers: list[int] = []
        self._deleted_nodes: set[str] = set()
        """Nodes that are forgotten when their last pod has gone."""
        self._on_node: defaultdict[str, dict[str, RunningPod]] = defaultdict(dict)
        self._of_load: dict[ObjectKey, dict[RunningPod, int]] = {}
        """The pods of each load, each with the slot of its serving container."""
        self._draining: dict[RunningPod, None] = {}
        """The deleted pods that still finish their requests, in the order of their deletion."""
        self._members: dict[ObjectKey, Members] = {}
        """A cache, which lacks the loads whose pods have changed."""
        self._layout: Layout | None = None

    def put_node(self, name: str, cores: float, *, is_lost: bool = False, zone: str = "") -> None:
        """Add or update a node. When a node is lost, the requests on it fail."""
        self._deleted_nodes.discard(name)
        number = self._node_number(name)
        self._zones[name] = zone
        was_lost = name in self.lost_s
        if self._cores[number] == cores and is_lost == was_lost:
            return
        self._begin_change()
        self._cores[number] = cores
        if not is_lost:
            self.lost_s.pop(name, None)
        elif not was_lost:
            self.lost_s[name] = self.time_s
            for pod in self.pods_on(name):
                self.engine.fail_requests(pod, is_lost=True)
            self._stop_drained_pods()
        self._update_endpoints(name)

    def remove_node(self, name: str) -> None:
        """Treat a node as lost, and forget it when no pod runs on it."""
        number = self._node_number(name)
        self.put_node(name, self._cores[number], is_lost=True)
        self._deleted_nodes.add(name)
        self._forget_if_unused(name)

    def put_load(self, key: ObjectKey, load: Load | None) -> None:
        """Add or replace a load. None removes it."""
        self._begin_change()
        for pod in self._of_load.pop(key, {}):
            pod.loads.remove(key)
        self._selectors.drop(key)
        self._members.pop(key, None)
        if load is None:
            self.loads.pop(key, None)
            return
        self.loads[key] = load
        self._of_load[key] = {}
        if not load.selector:  # a Service without a selector has no pods
            return
        self._selectors.put(key, load.namespace, from_label_selector({"matchLabels": dict(load.selector)}))
        for pod in self.pods.values():
            document = pod.document
            has_labels = load.selector.items() <= labels_of(document).items()
            if has_labels and namespace_of(document) == load.namespace and not is_deleting(document):
                self._join(key, pod)

    def put_pod(self, document: Object, base_cpu: float = 0.0, base_memory: float = 0.0) -> None:
        """Add or update a pod. Its containers evenly share the base usage, in cores and bytes."""
        uid = uid_of(document)
        if phase(document) != "Running" or not node_name(document):
            self.remove_pod(uid)
            return
        self._begin_change()
        pod = self.pods.get(uid) or self._add_pod(document)
        pod.document = document
        spec = allocated(document)["spec"]
        for slot, container in zip(pod.slots, lasting_containers(spec), strict=True):
            self._containers.resize(slot, size_of(container, spec))
            self._containers.base_cpu[slot] = base_cpu / len(pod.slots)
            self._containers.base_memory[slot] = base_memory / len(pod.slots)
        if is_deleting(document):
            self._drain(pod)
            return
        self._leave_loads(pod)
        pod.is_endpoint = self._is_endpoint(pod)
        for key in self._selectors.selecting(namespace_of(document), labels_of(document)):
            self._join(key, pod)

    def remove_pod(self, uid: str) -> None:
        """Remove a pod. It keeps its CPU until it has finished its requests, or its grace period ends."""
        if uid not in self.pods:
            return
        self._begin_change()
        pod = self.pods.pop(uid)
        node = node_name(pod.document)
        del self._on_node[node][uid]
        self._drain(pod)
        self._forget_if_unused(node)

    def pods_on(self, node: str) -> Collection[RunningPod]:
        """Return the running pods of a node."""
        return self._on_node.get(node, {}).values()

    def _begin_change(self) -> None:
        """Prepare for a change of a pod, node or load."""
        self._layout = None

    def _add_pod(self, document: Object) -> RunningPod:
        """Give each container of a new pod a slot."""
        node = node_name(document)
        number = self._node_number(node)
        slots = [self._containers.add(number, self.time_s) for _ in lasting_containers(document["spec"])]
        pod = RunningPod(document, slots, self.time_s)
        self.pods[uid_of(document)] = pod
        self._on_node[node][uid_of(document)] = pod
        return pod

    def _drain(self, pod: RunningPod) -> None:
        """Send a deleted pod no further requests, and start its grace period."""
        grace_s = pod.document["spec"].get("terminationGracePeriodSeconds", GRACE_S)
        pod.killed_s = min(pod.killed_s, self.time_s + grace_s)
        self._set_endpoint(pod, is_endpoint=False)
        self._draining[pod] = None
        self._stop_if_drained(pod)

    def _stop_drained_pods(self) -> None:
        """Stop each deleted pod that has no more work or time."""
        for pod in list(self._draining):
            self._stop_if_drained(pod)

    def _stop_if_drained(self, pod: RunningPod) -> None:
        """Stop a deleted pod, unless it has requests and can still work on them."""
        is_lost = node_name(pod.document) in self.lost_s
        can_work = self.time_s < pod.killed_s and not is_lost
        if can_work and self.engine.is_busy(pod):
            return
        del self._draining[pod]
        self.engine.fail_requests(pod, is_lost=is_lost)
        self._leave_loads(pod)
        self._layout = None
        is_removed = self.pods.get(uid_of(pod.document)) is not pod
        if is_removed:
            for slot in pod.slots:
                self._containers.remove(slot)

    def _is_endpoint(self, pod: RunningPod) -> bool:
        """Return whether the pod gets new requests."""
        lost_s = self.lost_s.get(node_name(pod.document))
        if lost_s is None:
            return is_ready(pod.document) and not is_deleting(pod.document)
        # A simulated node reports its own loss at once. A real control plane would not know yet.
        return pod.is_endpoint and self.time_s < lost_s + DETECTION_S

    def _update_endpoints(self, node: str) -> None:
        """Decide again which pods of a node get new requests."""
        self._layout = None
        for pod in self.pods_on(node):
            self._set_endpoint(pod, is_endpoint=self._is_endpoint(pod))

    def _set_endpoint(self, pod: RunningPod, *, is_endpoint: bool) -> None:
        """Record whether the pod gets new requests."""
        pod.is_endpoint = is_endpoint
        for key in pod.loads:
            self._members.pop(key, None)

    def _join(self, key: ObjectKey, pod: RunningPod) -> None:
        """Make the pod a member of a load."""
        number = serving_container(pod.document["spec"]["containers"], self.loads[key].port)
        self._of_load[key][pod] = pod.slots[number]
        self._members.pop(key, None)
        pod.loads.append(key)

    def _leave_loads(self, pod: RunningPod) -> None:
        """Take the pod out of all its loads."""
        for key in pod.loads:
            del self._of_load[key][pod]
            self._members.pop(key, None)
        pod.loads.clear()

    def _node_number(self, name: str) -> int:
        """Return a node's number. An unknown node is added, without cores."""
        if name not in self.node_numbers:
            self._begin_change()
            if not self._free_numbers:
                self._free_numbers.append(len(self._cores))
                self._cores.append(0.0)
            number = self._free_numbers.pop()
            self.node_numbers[name] = number
            self._cores[number] = 0.0
        return self.node_numbers[name]

    def _forget_if_unused(self, node: str) -> None:
        """Free the number of a deleted node that has no pods."""
        if node in self._deleted_nodes and not self._on_node.get(node):
            self._deleted_nodes.remove(node)
            self._on_node.pop(node, None)
            del self.lost_s[node]
            del self._zones[node]
            self._free_numbers.append(self.node_numbers.pop(node))

    def _current_layout(self) -> Layout:
        """Return the layout, which is built again after a change."""
        if self._layout is None:
            lost = [self.node_numbers[name] for name in self.lost_s]
            is_up = np.ones(len(self._cores))
            is_up[[0, *lost]] = 0
            for key in self.loads:
                if key not in self._members:
                    self._members[key] = self._collect_members(key)
            self._layout = Layout(
                containers=self._containers,
                members=dict(self._members),
                cores=np.array(self._cores),
                zones=self._zones,
                is_reachable=is_up[self._containers.node],
            )
        return self._layout

    def _collect_members(self, key: ObjectKey) -> Members:
        """Return the pods of a load, with their slots as arrays."""
        pods = self._of_load[key]
        slots = np.array([slot for pod in pods for slot in pod.slots], np.intp)
        serving = np.array(list(pods.values()), np.intp)
        return Members(
            load=self.loads[key],
            pods=list(pods),
            slots=slots,
            serving=serving,
            endpoints=np.array([slot for pod, slot in pods.items() if pod.is_endpoint], np.intp),
            cpu_requested=float(self._containers.cpu_request[slots].sum()),
            cpu_limit=float(self._containers.cpu_limit[slots].sum()),
            memory_requested=float(self._containers.memory_request[slots].sum()),
            memory_limits=self._containers.memory_limit[serving],
        )

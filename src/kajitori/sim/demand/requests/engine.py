"""Connects the simulation of single requests to the pods and nodes of the model."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import numpy as np

from kajitori.api.meta import ObjectKey, name_of
from kajitori.api.objects.pods import node_name
from kajitori.sim.demand.containers import QUOTA_PERIOD_S
from kajitori.sim.demand.flows import Flow
from kajitori.sim.demand.formulas import Formulas
from kajitori.sim.demand.layout import Activity, Layout, Members, RunningPod
from kajitori.sim.demand.load import Load
from kajitori.sim.demand.queues import share_cpu
from kajitori.sim.demand.requests.balancing import Endpoint
from kajitori.sim.demand.requests.cpu import Claim, Node
from kajitori.sim.demand.requests.serving import Server, Service
from kajitori.sim.demand.requests.settings import Degradation, Network, Traffic
from kajitori.sim.demand.requests.tallies import take_flows
from kajitori.sim.demand.requests.waking import WakingServer
from kajitori.sim.demand.requests.wiring import Wired, Wiring
from kajitori.sim.demand.series import Floats

STEP_S = 5.0
"""Steps end at multiples of this time, as the windows of an HPA's metrics do."""
UNFINISHED_MAX = 1_000_000
"""More requests than this in one service end the simulation, before they fill the memory."""


class TooManyRequests(Exception):
    """A service has more than UNFINISHED_MAX unfinished requests."""


class _Deployment(NamedTuple):
    """A service with its pods."""

    wired: Wired
    servers: dict[RunningPod, Server]


class RequestEngine:
    """Simulates each request of the `loads`, whose `traffic` is given by name. Other loads follow the formulas.

    `period_s` has the start and the end of the run on the model's clock. Inside, and in `loads`, times count from that
    start: a float with the seconds since 1970 would be too coarse.
    """

    def __init__(
        self,
        loads: Mapping[ObjectKey, Load],
        traffic: Mapping[str, Traffic],
        network: Network,
        period_s: tuple[float, float],
        seed: int,
        degradations: Iterable[Degradation] = (),
    ) -> None:
        self._origin_s, end_s = period_s
        by_name = {key.name: load for key, load in loads.items()}
        wiring = Wiring(by_name, traffic, network, end_s - self._origin_s, seed)
        for degradation in degradations:
            wiring.plan(degradation)
        self.warnings = wiring.warnings
        self._events = wiring.events
        self._others = Formulas(excluded=loads.keys())
        self._phases = wiring.random("phases")
        self._nodes: defaultdict[int, Node] = defaultdict(Node)
        self._layout: Layout | None = None
        self._steady: Floats = np.zeros(0)
        """The layout, and the usage besides requests, for which the servers and nodes are set up."""
        self._deployments = {key: _Deployment(wiring.services[key.name], {}) for key in loads}

    def step_end_s(self, from_s: float) -> float:
        """Return the latest end of a step that begins at this time."""
        steps = (from_s - self._origin_s) // STEP_S
        return self._origin_s + (steps + 1) * STEP_S

    def is_busy(self, pod: RunningPod) -> bool:
        """Return whether the pod has unfinished requests."""
        return self._others.is_busy(pod) or any(server.active for server in self._servers_of(pod))

    def fail_requests(self, pod: RunningPod, *, is_lost: bool) -> None:
        """Fail the pod's unfinished requests."""
        self._others.fail_requests(pod, is_lost=is_lost)
        for server in self._servers_of(pod):
            server.fail_all(is_lost=is_lost)

    def step(self, layout: Layout, base: Floats, from_s: float, until_s: float) -> Activity:
        """Advance by one step. Raises TooManyRequests."""
        activity = self._others.step(layout, base, from_s, until_s)
        steady = activity.cpu
        if layout is not self._layout or not np.array_equal(steady, self._steady):
            self._set_up(layout, steady)

        self._events.run_until(until_s - self._origin_s)

        used_s = np.zeros(len(steady))
        for key, deployment in self._deployments.items():
            activity.flows[key] = _take_flows(key.name, deployment, self._events.now_s)
            _read_servers(deployment, layout.members[key], activity, used_s)
        cpu = used_s / (until_s - from_s)
        # On a full node, the other work has got only the cores that the requests have left.
        containers = layout.containers
        left = layout.cores - np.bincount(containers.node, cpu, len(layout.cores))
        granted, _ = share_cpu(steady, containers.weight, containers.node, np.maximum(left, 0))
        return activity._replace(cpu=cpu + granted)

    def _servers_of(self, pod: RunningPod) -> Iterator[Server]:
        """Yield the server of a pod, if it has one."""
        for key in pod.loads:
            if key in self._deployments and pod in self._deployments[key].servers:
                yield self._deployments[key].servers[pod]

    def _set_up(self, layout: Layout, steady: Floats) -> None:
        """Make the servers and nodes match the cluster. `steady` is each container's usage besides requests."""
        self._layout = layout
        self._steady = steady
        for key, deployment in self._deployments.items():
            members = layout.members[key]
            service = deployment.wired.service
            _remove_stopped(deployment, members)
            for pod, slot in zip(members.pods, members.serving.tolist(), strict=True):
                if pod not in deployment.servers:
                    deployment.servers[pod] = self._new_server(service, pod, slot, layout)
                server = deployment.servers[pod]
                server.is_endpoint = pod.is_endpoint
                _resize(server, slot, layout, steady.item(slot), service.traffic.threads)
                server.set_lost(is_lost=not layout.is_reachable[slot])
            service.endpoints = tuple(each for each in deployment.servers.values() if each.is_endpoint)
        containers = layout.containers
        claims = defaultdict(list)
        for slot in np.flatnonzero(steady).tolist():
            claims[containers.node.item(slot)].append(Claim(steady.item(slot), containers.weight.item(slot)))
        for number, node in self._nodes.items():
            node.configure(layout.cores.item(number), claims[number])

    def _new_server(self, service: Service, pod: RunningPod, slot: int, layout: Layout) -> Server:
        """Return the server for a new pod, on its node."""
        name = node_name(pod.document)
        place = Endpoint(name_of(pod.document), name, layout.zones.get(name, ""))
        node = self._nodes[layout.containers.node.item(slot)]
        kind = WakingServer if service.wakeup_s else Server
        server = kind(place, service, self._events, node, self._phases.uniform(0, QUOTA_PERIOD_S))
        node.processors.append(server.processor)
        return server


def _remove_stopped(deployment: _Deployment, members: Members) -> None:
    """Stop the servers whose pods have gone, and forget them once no request is on its way to them."""
    present = set(members.pods)
    for pod, server in list(deployment.servers.items()):
        if pod in present:
            continue
        server.is_endpoint = False
        server.set_threads(0)
        if not server.active:
            server.processor.node.processors.remove(server.processor)
            del deployment.servers[pod]


def _resize(server: Server, slot: int, layout: Layout, steady: float, stated_threads: int) -> None:
    """Give a server its container's weight and quota, and its threads: by default, one per core that it may use."""
    containers = layout.containers
    limit = containers.cpu_limit.item(slot)
    node_cores = layout.cores.item(containers.node.item(slot))
    threads = stated_threads or math.ceil(min(limit, node_cores))
    for_requests = max(0.0, limit - steady)
    server.processor.weight = containers.weight.item(slot)
    # A quota that all threads together cannot use up would only cost events.
    server.processor.set_limit(for_requests if for_requests < max(threads, len(server.processor.jobs)) else math.inf)
    server.set_threads(threads)


def _read_servers(deployment: _Deployment, members: Members, activity: Activity, used_s: Floats) -> None:
    """Move the counters of a service's pods into `activity` and `used_s`, by slot."""
    for pod, slot in zip(members.pods, members.serving.tolist(), strict=True):
        server = deployment.servers[pod]
        server.processor.account()
        used_s[slot] = server.processor.used_s
        activity.received[slot] += server.received
        activity.backlog[slot] += server.backlog
        server.processor.used_s = 0.0
        server.received = 0


def _take_flows(name: str, deployment: _Deployment, now_s: float) -> Flow:
    """Return the record of a service for the step that has ended. Raises TooManyRequests."""
    wired = deployment.wired
    flow = take_flows({operation: each.tally for operation, each in wired.handlers.items()}, now_s)
    flow.backlog = sum(server.backlog for server in deployment.servers.values())
    flow.by_pod = {server.name: server.received for server in wired.service.endpoints}
    flow.clients = take_flows(wired.clients, now_s)
    flow.calls = {target: take_flows(tallies, now_s) for target, tallies in wired.calls.items()}
    if max(flow.unfinished, flow.clients.unfinished) > UNFINISHED_MAX:
        raise TooManyRequests(
            f"the service {name} has over {UNFINISHED_MAX:,} unfinished requests: "
            "lower the load or the `timeout`, or set a `queueLimit`"
        )
    return flow

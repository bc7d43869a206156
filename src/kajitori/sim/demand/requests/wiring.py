"""Builds the services of a run from their settings: their operations, calls, clients and degradations."""

import math
from bisect import bisect
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import accumulate, repeat
from random import Random
from typing import NamedTuple

import numpy as np

from kajitori.sim.demand.load import Draw, Load
from kajitori.sim.demand.requests.calling import Edge, Route
from kajitori.sim.demand.requests.clients import Arrivals, Crowd, poisson_times_s
from kajitori.sim.demand.requests.dispatching import Dispatcher
from kajitori.sim.demand.requests.events import Events
from kajitori.sim.demand.requests.serving import Effect, Handler, Server, Service
from kajitori.sim.demand.requests.settings import Call, Degradation, Network, Operation, Traffic
from kajitori.sim.demand.requests.tallies import Tally

_DRAWN_AT_ONCE = 1024


@dataclass(slots=True)
class Wired:
    """A service with its operations, and the records of its clients and calls. Tallies are by operation."""

    service: Service
    slo_s: float
    dispatcher: Dispatcher
    handlers: dict[str, Handler]
    clients: dict[str, Tally] = field(default_factory=dict)
    calls: dict[str, dict[str, Tally]] = field(default_factory=dict)
    """By the service that is called."""


class _Degraded(NamedTuple):
    """The pods that have an effect for a time."""

    servers: list[Server]
    effect: Effect


class Wiring:
    """The services of `loads`, by name, until `end_s`. They have no pods yet."""

    def __init__(
        self, loads: Mapping[str, Load], traffic: Mapping[str, Traffic], network: Network, end_s: float, seed: int
    ) -> None:
        self.events = Events()
        self.warnings: list[str] = []
        self._network = network
        self._seed = seed
        self.services = {name: self._new_service(name, load, traffic[name]) for name, load in loads.items()}
        for name, load in loads.items():
            self._connect(name)
            self._start_clients(name, load, end_s - load.start_s)

    def random(self, *purpose: object) -> Random:
        """Return a generator for one purpose. With one for each, all policies get the same requests."""
        return Random(repr((self._seed, *purpose)))

    def plan(self, degradation: Degradation) -> None:
        """Make some pods slow or failing for a time."""
        self.events.at(degradation.at_s, self._degrade, degradation)

    def _degrade(self, degradation: Degradation) -> None:
        """Give the effect to the oldest ready pods, those without another degradation first."""
        ready = self.services[degradation.service].service.endpoints
        servers = sorted(ready, key=lambda server: len(server.effects))[: degradation.pods]
        if len(servers) < degradation.pods:
            self.warnings.append(
                f"{degradation.place}: {degradation.service} had {len(servers)} ready pods at {degradation.at_s:g} s, "
                f"so fewer than {degradation.pods} were degraded: lower `pods`, or change `at`"
            )
        effect = self._effect(degradation, degradation.cpu_factor, degradation.place)
        for server in servers:
            server.effects.append(effect)
        self.events.at(degradation.until_s, _restore, _Degraded(servers, effect))

    def _sampler(self, draw: Draw, *purpose: str) -> Callable[[], float]:
        """Return a function that gives one value of a distribution at a time."""
        generator = np.random.default_rng(self.random(*purpose).getrandbits(64))

        def values() -> Iterator[float]:
            while True:
                yield from draw(generator, _DRAWN_AT_ONCE).tolist()

        return values().__next__

    def _effect(self, given: Operation | Degradation, cpu_factor: float, *purpose: str) -> Effect:
        """Return the wait and the errors of an operation or a degradation, with generators of their own."""
        draw_wait_s = self._sampler(given.draw_waits_s, *purpose, "waits") if given.draw_waits_s else lambda: 0.0
        random = self.random(*purpose, "errors")
        return Effect(cpu_factor, draw_wait_s, lambda: random.random() < given.error_rate)

    def _new_service(self, name: str, load: Load, traffic: Traffic) -> Wired:
        """Return a service without calls."""
        handlers = {}
        for operation_name, operation in traffic.operations.items():
            purpose = (name, operation_name) if operation_name else (name,)
            draw_costs_s = operation.draw_costs_s or load.draw_costs_s
            assert draw_costs_s is not None
            has_effect = operation.draw_waits_s or operation.error_rate
            handlers[operation_name] = Handler(
                name=operation_name,
                draw_cost_s=self._sampler(draw_costs_s, *purpose, "costs"),
                effects=[self._effect(operation, 1.0, *purpose)] if has_effect else [],
                tally=Tally(load.slo_s),
            )
        service = Service(traffic, load.timeout_s, load.wakeup_s)
        return Wired(service, load.slo_s, Dispatcher(service, self.events, self.random(name, "balancer")), handlers)

    def _connect(self, name: str) -> None:
        """Give a service a route for each of its calls. Equal calls share one, and so their retry budget."""
        wired = self.services[name]
        traffic = wired.service.traffic
        routes = {
            call: self._route(call, wired.calls.setdefault(call.service, {}), name, "call", number)
            for number, call in enumerate(dict.fromkeys(traffic.calls))
        }
        for operation_name, operation in traffic.operations.items():
            wired.handlers[operation_name].stages = [[routes[call] for call in stage] for stage in operation.stages]

    def _route(self, call: Call, tallies: dict[str, Tally], *purpose: object) -> Route:
        """Return the route of a call, and add to `tallies` the operations that it can reach."""
        target = self.services[call.service]
        shares = target.service.traffic.shares(call.operation)
        edges = [Edge(target.handlers[name], tallies.setdefault(name, Tally(target.slo_s))) for name in shares]
        bounds = [*list(accumulate(shares.values()))[:-1], math.inf]
        random = self.random(*purpose, "mix")

        def draw_edge() -> Edge:
            return edges[bisect(bounds, random.random())]

        next_edge = draw_edge if len(edges) > 1 else repeat(edges[0]).__next__
        return Route(call, next_edge, target.dispatcher, self.events, self._network, self.random(*purpose))

    def _start_clients(self, name: str, load: Load, length_s: float) -> None:
        """Plan the requests that a service gets from outside the cluster."""
        wired = self.services[name]
        route = self._route(Call(name, retry=wired.service.traffic.client), wired.clients, name, "clients")
        random = self.random(name, "arrivals")
        if load.replay:
            Arrivals(route, self.events, load.start_s, load.replay())
        elif load.requests:
            Arrivals(route, self.events, load.start_s, poisson_times_s(load.requests, length_s, random))
        if load.users and load.draw_think_s:
            crowd = Crowd(route, self.events, self._sampler(load.draw_think_s, name, "think"), random)
            for from_s, _, count in load.users.pieces(length_s):
                self.events.at(load.start_s + from_s, crowd.resize, round(count))


def _restore(degraded: _Degraded) -> None:
    """End a degradation."""
    for server in degraded.servers:
        server.effects.remove(degraded.effect)

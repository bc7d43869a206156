"""The caller's side of a call: the network, the timeout and the retries."""

import math
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from kajitori.sim.demand.requests.dispatching import Dispatcher
from kajitori.sim.demand.requests.events import Events
from kajitori.sim.demand.requests.serving import Caller, Handler, Request, Server
from kajitori.sim.demand.requests.settings import Call, Network
from kajitori.sim.demand.requests.tallies import Tally

SAVED_RETRIES_MAX = 10.0
"""A retry budget begins with this many retries, and saves up no more."""


@dataclass(frozen=True, slots=True)
class Edge:
    """An operation, and the record of the calls that one service or the clients make to it."""

    operation: Handler
    tally: Tally


class Route:
    """Makes one of the calls of a service, or those of its clients. `next_edge` gives the operation of each."""

    def __init__(
        self,
        call: Call,
        next_edge: Callable[[], Edge],
        dispatcher: Dispatcher,
        events: Events,
        network: Network,
        random: Random,
    ) -> None:
        self._probability = call.probability
        self._is_optional = call.is_optional
        self._retry = call.retry
        self._next_edge = next_edge
        self._dispatcher = dispatcher
        self._target = dispatcher.target
        self._needs_results = dispatcher.needs_results
        self._events = events
        self._network = network
        self._random = random
        self._saved_retries = SAVED_RETRIES_MAX
        self._has_timeout = call.retry.timeout_s < math.inf
        self._deadlines_s: OrderedDict[Request, float] = OrderedDict()
        """When each awaited request times out, the earliest first."""
        self._has_alarm = False

    def call(self, caller: Caller) -> bool:
        """Start a call, or skip it by its probability. Return whether it was started."""
        if self._probability < 1.0 and self._random.random() >= self._probability:
            return False
        now_s = self._events.now_s
        edge = self._next_edge()
        calls = edge.tally
        request = Request(self, caller, edge.operation, calls, now_s)
        calls.flow.sent += 1.0
        calls.open_since_s[request] = now_s
        if self._saved_retries < SAVED_RETRIES_MAX:
            self._saved_retries = min(self._saved_retries + self._retry.budget, SAVED_RETRIES_MAX)
        if self._needs_results and not self._dispatcher.admits(caller, 0):
            calls.flow.rejected += 1
            # An event, because the caller is still in the middle of making the call.
            self._events.at(now_s, self._fail, request)
        else:
            self._send(request)
        return True

    def on_response(self, request: Request) -> None:
        """Take the response to a request. After the timeout, it is ignored: the pod has worked in vain."""
        if not request.is_awaited:
            return
        request.is_awaited = False
        if self._has_timeout:
            del self._deadlines_s[request]
        if self._needs_results:
            self._dispatcher.report(request, is_timeout=False)
        if request.has_failed:
            self._retry_or_fail(request)
        else:
            calls = request.calls
            called_s = calls.open_since_s.pop(request.first or request)
            calls.flow.latencies_s.append(self._events.now_s - called_s)
            request.caller.on_result(True)

    def _send(self, request: Request) -> None:
        """Send a request to a pod of the target. Without a ready pod, it fails at once."""
        now_s = request.sent_s
        request.cost_s = request.operation.draw_cost_s()
        tally = request.operation.tally
        tally.flow.sent += 1.0
        if not self._target.endpoints:
            tally.flow.failed += 1
            self._events.at(now_s, self._retry_or_fail, request)
            return

        tally.open_since_s[request] = now_s
        if self._has_timeout:
            self._deadlines_s[request] = now_s + self._retry.timeout_s
            if not self._has_alarm:
                self._set_alarm()
        source = request.caller.server
        if balancer := self._dispatcher.plain:
            balancer.now_s = now_s
            server = balancer.choose(self._target.endpoints, source)
            assert isinstance(server, Server)
        else:
            server = self._dispatcher.dispatch(request.caller)
        request.server = server
        server.active += 1
        server.received += 1

        if source is not None:
            request.travel_s = self._travel_s(source, server)
        request.arrived_s = now_s + request.travel_s
        if request.travel_s:
            self._events.at(request.arrived_s, server.accept, request)
        else:
            server.accept(request)

    def _travel_s(self, source: Server, target: Server) -> float:
        """Return the time in the network between two pods."""
        if source.node == target.node:
            return self._network.same_node_s
        if source.zone == target.zone:
            return self._network.across_nodes_s
        return self._network.across_zones_s

    def _retry_or_fail(self, request: Request) -> None:
        """Plan another attempt after a failed one, or else fail the call."""
        retry = self._retry
        if request.attempt == retry.retries or self._saved_retries < 1 or request.caller.has_ended:
            self._fail(request)
            return
        if retry.budget < math.inf:
            self._saved_retries -= 1
        # The jitter keeps callers that have failed together from returning together.
        jitter = self._random.uniform(0.5, 1.5)
        pause_s = retry.backoff_s * 2**request.attempt * jitter
        self._events.at(self._events.now_s + pause_s, self._send_again, request)

    def _send_again(self, failed: Request) -> None:
        """Make the next attempt, unless the caller has gone during the pause, or its load balancer objects."""
        caller = failed.caller
        attempt = failed.attempt + 1
        if caller.has_ended or (self._needs_results and not self._dispatcher.admits(caller, attempt)):
            self._fail(failed)
            return
        failed.calls.flow.retries += 1
        now_s = self._events.now_s
        self._send(Request(self, caller, failed.operation, failed.calls, now_s, attempt, failed.first or failed))

    def _fail(self, last: Request) -> None:
        """Count a call as failed after its last attempt. Its caller fails too, unless the call is optional."""
        last.calls.flow.failed += 1
        del last.calls.open_since_s[last.first or last]
        last.caller.on_result(self._is_optional)

    def _set_alarm(self) -> None:
        """Plan the timeout of the oldest awaited request. The others are due later, so one alarm is enough."""
        self._has_alarm = bool(self._deadlines_s)
        if self._has_alarm:
            oldest = next(iter(self._deadlines_s))
            self._events.at(self._deadlines_s[oldest], self._give_up, oldest)

    def _give_up(self, request: Request) -> None:
        """Stop waiting for the request, if its response has not come."""
        if request.is_awaited:
            request.is_awaited = False
            del self._deadlines_s[request]
            request.calls.flow.timeouts += 1
            if self._needs_results:
                self._dispatcher.report(request, is_timeout=True)
            self._retry_or_fail(request)
        self._set_alarm()

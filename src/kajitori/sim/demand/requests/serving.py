"""The life of a request in a pod: it queues, computes, waits without CPU, makes its calls, and ends."""

import math
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from kajitori.sim.demand.requests.balancing import Endpoint
from kajitori.sim.demand.requests.cpu import Node, Processor
from kajitori.sim.demand.requests.events import Events
from kajitori.sim.demand.requests.settings import Traffic
from kajitori.sim.demand.requests.tallies import Tally

SILENCE_MAX_S = 120.0
"""A connection to a lost node fails after this time, about when Linux gives up opening one."""


class Caller(Protocol):
    """Whoever waits for the result of a call: a request in another service, or a client."""

    @property
    def server(self) -> Server | None:
        """The calling pod; None outside the cluster."""

    @property
    def has_ended(self) -> bool:
        """Whether nobody waits any longer."""

    def on_result(self, is_served: bool) -> None:
        """Take the result of a call, after all its attempts. An optional call always counts as served."""


class Link(Protocol):
    """The way to a service; see `calling.Route`."""

    def call(self, caller: Caller) -> bool:
        """Start a call, or skip it by its probability. Return whether it was started."""

    def on_response(self, request: Request) -> None:
        """Take the response to a request."""


class Effect(NamedTuple):
    """What an operation or a degraded pod adds to a request."""

    cpu_factor: float
    draw_wait_s: Callable[[], float]
    draw_has_failed: Callable[[], bool]


@dataclass(slots=True, eq=False)
class Handler:
    """What the requests of one operation have in common."""

    name: str
    draw_cost_s: Callable[[], float]
    """Returns the CPU time of the next request."""
    effects: list[Effect]
    tally: Tally
    stages: Sequence[Sequence[Link]] = ()


@dataclass(slots=True, eq=False)
class Service:
    """What the pods of a service have in common."""

    traffic: Traffic
    timeout_s: float
    """The longest wait in a queue."""
    wakeup_s: float = 0.0
    """The further CPU time of a request or a response that finds its pod idle."""
    endpoints: Sequence[Server] = ()
    """The pods that get new requests."""


@dataclass(slots=True, eq=False)
class Request:
    """One attempt of a call. A retry is a new request, with the next number in `attempt`."""

    link: Link
    caller: Caller
    operation: Handler
    calls: Tally
    """The caller's record."""
    sent_s: float
    attempt: int = 0
    first: Request | None = None
    """For a retry, the first attempt. That stands for the whole call in `calls`."""
    travel_s: float = 0.0
    """The time in the network, for each direction."""
    waited_s: float = 0.0
    """Its wait without CPU."""
    stage: int = 0
    """The index of its next stage of calls."""
    open_calls: int = 0
    has_failed: bool = False
    has_ended: bool = False
    is_awaited: bool = True
    """False once its caller has the response, or has given up."""
    cost_s: float = field(init=False)
    server: Server = field(init=False)
    arrived_s: float = field(init=False)
    begun_s: float = field(init=False)
    computed_s: float = field(init=False)

    def on_result(self, is_served: bool) -> None:
        """Take the result of one of its own calls."""
        if self.has_ended:  # its pod has gone meanwhile
            return
        if not is_served:
            self.has_failed = True
        self.server.on_call_ended(self)


class Server(Endpoint):
    """A pod. It begins its requests in the order of their arrival."""

    def __init__(self, place: Endpoint, service: Service, events: Events, node: Node, phase_s: float) -> None:
        super().__init__(place.name, place.node, place.zone)
        self._service = service
        self._events = events
        self.processor: Processor[Any] = Processor(events, node, phase_s, self._on_computed)
        self.is_endpoint = False
        self.received = 0
        """The requests that were sent to it in the present step."""
        self.queue: deque[Request] = deque()
        self.effects: list[Effect] = []
        """Its present degradations."""
        self._in_progress: dict[Request, None] = {}
        """The requests that have left the queue. Unlike a set, a dictionary has a repeatable order."""
        self._is_lost = False
        self._unanswered: dict[Request, None] = {}
        """The requests that it had when its node was lost, and those that were sent to it since."""
        self._threads = 0
        self._concurrency = service.traffic.concurrency
        self._has_alarm = False

    @property
    def backlog(self) -> int:
        """The requests that wait for it."""
        return len(self.queue) + len(self._unanswered)

    def set_threads(self, threads: int) -> None:
        """Set how many requests can compute at once."""
        self._threads = threads
        self._begin_waiting()

    def accept(self, request: Request) -> None:
        """Begin a request that arrives, or queue it, or reject it if the queue is full."""
        if self._is_lost:
            self._leave_unanswered(request)
        elif not self.queue and self._can_begin():
            self._begin(request)
        elif len(self.queue) < self._service.traffic.queue_limit:
            self.queue.append(request)
            if not self._has_alarm:
                self._set_alarm()
        else:
            self._fail(request)

    def on_call_ended(self, request: Request) -> None:
        """Let a request continue if this was the last call of its stage."""
        request.open_calls -= 1
        if not request.open_calls:
            self.proceed(request)

    def proceed(self, request: Request) -> None:
        """Start the request's next stage of calls. End the request if there is none, or if a call has failed."""
        stages = request.operation.stages
        while request.stage < len(stages) and not request.has_failed:
            for link in stages[request.stage]:
                if link.call(request):
                    request.open_calls += 1
            request.stage += 1
            if request.open_calls:
                return
        del self._in_progress[request]
        if self.queue and self._concurrency < math.inf:
            self._begin_waiting()
        if request.has_failed:
            self._fail(request)
        else:
            self._respond(request)

    def fail_all(self, *, is_lost: bool) -> None:
        """Fail every request in the pod, because it was killed or its node is lost. A lost node sends no errors."""
        self._is_lost |= is_lost
        self.processor.abort()
        for request in (*self._in_progress, *self.queue):
            if self._is_lost:
                request.has_ended = True
                self._leave_unanswered(request)
            else:
                self._fail(request)
        self._in_progress.clear()
        self.queue.clear()

    def set_lost(self, *, is_lost: bool) -> None:
        """Set whether its node is lost. When that returns, the pod gets the requests that were sent meanwhile."""
        self._is_lost = is_lost
        if is_lost:
            return
        for request in self._unanswered:
            if request.has_ended or request.arrived_s + self._service.timeout_s <= self._events.now_s:
                self._fail(request)
            else:
                self.accept(request)
        self._unanswered.clear()

    def _leave_unanswered(self, request: Request) -> None:
        """Send nothing, so that the caller waits for its own timeout, or until its connection fails."""
        self._unanswered[request] = None
        self._events.at(self._events.now_s + SILENCE_MAX_S, self._disconnect, request)

    def _disconnect(self, request: Request) -> None:
        """Fail the request if it is still unanswered."""
        if request in self._unanswered:
            del self._unanswered[request]
            self._fail(request)

    def _can_begin(self) -> bool:
        """Return whether a thread is free, and the concurrency allows a further request."""
        return len(self.processor.jobs) < self._threads and len(self._in_progress) < self._concurrency

    def _begin(self, request: Request) -> None:
        """Let a request compute."""
        request.begun_s = self._events.now_s
        self._in_progress[request] = None
        if self.effects:
            request.cost_s *= math.prod(effect.cpu_factor for effect in self.effects)
        self.processor.start(request, request.cost_s)

    def _begin_waiting(self) -> None:
        """Begin as many requests of the queue as possible."""
        while self.queue and self._can_begin():
            self._begin(self.queue.popleft())

    def _on_computed(self, request: Request) -> None:
        """Pass the thread on, and let the request wait or make its calls."""
        request.computed_s = self._events.now_s
        if self.queue:
            self._begin_waiting()
        if self.effects or request.operation.effects:
            for effect in (*request.operation.effects, *self.effects):
                request.waited_s += effect.draw_wait_s()
                request.has_failed |= effect.draw_has_failed()
            self._events.at(request.computed_s + request.waited_s, self._on_waited, request)
        else:
            self.proceed(request)

    def _on_waited(self, request: Request) -> None:
        """Let the request go on, unless its pod has gone meanwhile."""
        if not request.has_ended:
            self.proceed(request)

    def _respond(self, request: Request) -> None:
        """Count a request as served, and send its response."""
        now_s = self._events.now_s
        request.has_ended = True
        self.active -= 1
        self.latency_s = now_s - request.arrived_s
        tally = request.operation.tally
        del tally.open_since_s[request]
        flow = tally.flow
        flow.latencies_s.append(self.latency_s)
        flow.queued_s += request.begun_s - request.arrived_s
        flow.computing_s += request.computed_s - request.begun_s
        flow.waited_s += request.waited_s
        if request.travel_s:
            self._events.at(now_s + request.travel_s, request.link.on_response, request)
        else:
            request.link.on_response(request)

    def _fail(self, request: Request) -> None:
        """Count a request as failed, and send an error."""
        request.has_ended = True
        request.has_failed = True
        self.active -= 1
        request.operation.tally.flow.failed += 1
        del request.operation.tally.open_since_s[request]
        # Always an event: the caller of a rejected request is still in the middle of sending it.
        self._events.at(self._events.now_s + request.travel_s, request.link.on_response, request)

    def _set_alarm(self) -> None:
        """Plan the timeout of the oldest waiting request. The others are due later, so one alarm is enough."""
        self._has_alarm = bool(self.queue)
        if self._has_alarm:
            oldest = self.queue[0]
            self._events.at(oldest.arrived_s + self._service.timeout_s, self._expire, oldest)

    def _expire(self, request: Request) -> None:
        """Fail the request if it still waits."""
        if self.queue and self.queue[0] is request:
            self._fail(self.queue.popleft())
        self._set_alarm()

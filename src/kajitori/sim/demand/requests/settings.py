"""What an experiment states about the operations, calls, limits and load balancing of its services."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from kajitori.sim.demand.load import Draw
from kajitori.sim.demand.requests.balancing import SHARED, Balancer, RandomChoice
from kajitori.sim.demand.requests.tallies import UNNAMED


@dataclass(frozen=True, slots=True)
class Retry:
    """When a caller gives up an attempt, and whether it makes another."""

    timeout_s: float = math.inf
    """The longest wait for the response to one attempt. The pod does not notice it, and keeps working."""
    retries: int = 0
    """The most attempts after the first."""
    backoff_s: float = 0.0
    """The mean pause before the first retry. It doubles with each further one."""
    budget: float = math.inf
    """The most retries per call in the long run, such as 0.1."""


@dataclass(frozen=True, slots=True)
class Call:
    """A call that a request makes to another service, with this probability."""

    service: str
    probability: float = 1.0
    retry: Retry = Retry()
    operation: str = ""
    """If it is empty, each call draws one from the service's mix."""
    is_optional: bool = False
    """Whether the request goes on after this call has failed."""


@dataclass(frozen=True, slots=True)
class Operation:
    """One kind of request. It computes, waits without CPU, fails by chance, and otherwise makes its calls."""

    stages: Sequence[Sequence[Call]] = ()
    """Its calls. The stages follow each other, and the calls of one stage are parallel."""
    weight: float = 1.0
    """Its part in the service's mix."""
    draw_costs_s: Draw | None = None
    """The distribution of its CPU time, if that is not the load's."""
    draw_waits_s: Draw | None = None
    error_rate: float = 0.0

    @property
    def calls(self) -> list[Call]:
        """The calls of all stages."""
        return [call for stage in self.stages for call in stage]


@dataclass(frozen=True, slots=True, kw_only=True)
class Degradation:
    """Some pods of a service are slow or failing from `at_s` until `until_s`."""

    place: str
    """Its place in the experiment."""
    service: str
    at_s: float
    until_s: float
    pods: int = 1
    cpu_factor: float = 1.0
    """Multiplies the CPU time of their requests."""
    draw_waits_s: Draw | None = None
    """The distribution of a further wait without CPU."""
    error_rate: float = 0.0


@dataclass(frozen=True, slots=True)
class Balance:
    """How the requests to a service are spread over its pods."""

    make_balancer: Callable[[], Balancer] = RandomChoice
    connections: int = 0
    """The connections that each caller keeps open. With 0, a pod is chosen for each request."""
    max_age_s: float = math.inf
    """A connection is replaced at this age."""
    scope: str = SHARED
    learns: bool = False
    """Whether the balancer defines any method besides `choose`."""
    name: str = "random"


@dataclass(frozen=True, slots=True)
class Traffic:
    """How a service gets and handles its requests."""

    operations: Mapping[str, Operation] = field(default_factory=lambda: {UNNAMED: Operation()})
    threads: int = 0
    """The most requests that a pod computes at once. With 0, it has a thread for each core that it may use."""
    concurrency: float = math.inf
    """The most requests that a pod has in progress, with those that wait for their calls."""
    queue_limit: float = math.inf
    """The most requests that wait in a pod. It rejects further ones."""
    balance: Balance = Balance()
    client: Retry = Retry()
    """The behavior of its clients outside the cluster."""

    @property
    def calls(self) -> list[Call]:
        """The calls of all operations."""
        return [call for operation in self.operations.values() for call in operation.calls]

    def shares(self, operation: str = "") -> dict[str, float]:
        """Return the probability of each operation that a call for this one can reach. Without one, that is the mix."""
        if operation:
            return {operation: 1.0}
        total = sum(each.weight for each in self.operations.values())
        return {name: each.weight / total for name, each in self.operations.items() if each.weight}


@dataclass(frozen=True, slots=True)
class Network:
    """The time that a call or its response takes from one pod to another."""

    same_node_s: float = 0.0
    across_nodes_s: float = 0.00025
    across_zones_s: float = 0.001

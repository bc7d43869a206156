"""The scheduling laboratory: compares scheduling policies on the real scheduler, in virtual time.

    from kajitori import lab

    results = lab.run("experiment.yaml", policies=["default", MyScore], seeds=[1, 2, 3])

`inputs` reads an experiment, `engine` runs one policy with one seed, `output` measures and reports, and `plugins` has
the policies that come with the laboratory. `queues` has the policies that decide when jobs start. `services`
runs services with their autoscalers, and `real` runs them in real containers.
"""

from kajitori.configuration.section import BadConfiguration
from kajitori.lab.demand import run_time_s, tenant_of
from kajitori.lab.engine.node_autoscaler import NodeAutoscaler
from kajitori.lab.engine.stepping import ClusterControl, Step
from kajitori.lab.inputs.experiment import Experiment, load
from kajitori.lab.jobs import Job
from kajitori.lab.learning import environment
from kajitori.lab.plugins import Gpus, Prepared
from kajitori.lab.plugins.usage import Usage
from kajitori.lab.queues.built_in import Drf, Easy, Fifo, Las, Sjf, Srtf
from kajitori.lab.queues.queue import Queue, QueuePolicy
from kajitori.lab.results import Results
from kajitori.lab.runner import run
from kajitori.lab.services.agents import PlacementAgent, QueueAgent, ReplicaAgent
from kajitori.lab.services.autoscaler import Autoscaler, Scale, ServiceState
from kajitori.lab.sweep_results import SweepResults
from kajitori.scheduler.framework import Filter, QueueSort, Score, scaled
from kajitori.sim.demand.requests.balancing import (
    Balancer,
    CallResult,
    Endpoint,
    LeastRequest,
    RandomChoice,
    RoundRobin,
)
from kajitori.sim.demand.requests.mesh import CircuitBreaker, Ewma, OutlierEjection

__all__ = [
    "Autoscaler",
    "BadConfiguration",
    "Balancer",
    "CallResult",
    "CircuitBreaker",
    "ClusterControl",
    "Drf",
    "Easy",
    "Endpoint",
    "Ewma",
    "Experiment",
    "Fifo",
    "Filter",
    "Gpus",
    "Job",
    "Las",
    "LeastRequest",
    "NodeAutoscaler",
    "OutlierEjection",
    "PlacementAgent",
    "Prepared",
    "Queue",
    "QueueAgent",
    "QueuePolicy",
    "QueueSort",
    "RandomChoice",
    "ReplicaAgent",
    "Results",
    "RoundRobin",
    "Scale",
    "Score",
    "ServiceState",
    "Sjf",
    "Srtf",
    "Step",
    "SweepResults",
    "Usage",
    "environment",
    "load",
    "run",
    "run_time_s",
    "scaled",
    "tenant_of",
]

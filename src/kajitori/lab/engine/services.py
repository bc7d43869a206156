"""Connects the model of demand and the services to the backend of a run in virtual time."""

import math
from dataclasses import replace
from typing import TYPE_CHECKING

from kajitori.kit.clock import VirtualClock
from kajitori.lab.engine.backend import START_S
from kajitori.lab.engine.fast import FastBackend
from kajitori.lab.engine.ledger import Ledger
from kajitori.lab.inputs.arrivals import Workload
from kajitori.lab.inputs.engines import REQUESTS, range_warnings
from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.policies import Policy
from kajitori.lab.output.run_result import RunResult
from kajitori.lab.plugins.usage import Usage
from kajitori.lab.services.api_deployments import ApiDeployments
from kajitori.lab.services.fast_deployments import FastDeployments
from kajitori.lab.services.meter import ModelMeter
from kajitori.lab.services.recorder import Recorder
from kajitori.lab.services.runner import HPA_PERIOD_S, Deployments, ServiceRunner
from kajitori.sim.demand.model import Demand
from kajitori.sim.demand.requests.engine import RequestEngine

if TYPE_CHECKING:
    from kajitori.lab.engine.full import FullBackend


class ModelledServices:
    """The driver calls `tick` at every instant, and makes `next_s` an instant."""

    def __init__(
        self,
        experiment: Experiment,
        policy: Policy,
        workload: Workload,
        backend: FastBackend | FullBackend,
        clock: VirtualClock,
        ledger: Ledger,
        seed: int,
    ) -> None:
        self._ledger, self._fast = ledger, None
        deployments: Deployments
        if isinstance(backend, FastBackend):
            demand = Demand(clock.monotonic)
            deployments = self._fast = FastDeployments(backend, clock, ledger, demand)
        else:
            demand = backend.demand.model
            deployments = ApiDeployments(backend.client, backend.settle, demand.published)
        self.demand = demand
        _configure(demand, experiment, policy, workload, seed)
        self._warnings = [] if experiment.engine == REQUESTS else range_warnings(experiment.services)
        for key, load in workload.loads.items():
            demand.put_load(key, replace(load, start_s=START_S + load.start_s))
        if usage := backend.core.cluster.trackers.get(Usage):
            usage.demand = demand
        services, window_s = workload.services, experiment.window_s
        self.meter = ModelMeter(demand, window_s, experiment.scrape_interval_s)
        self._recorder = None
        if services:
            is_measured = experiment.engine == REQUESTS
            self._recorder = Recorder(services, self.meter, experiment.duration_s, window_s, is_measured=is_measured)
        scalers = policy.autoscalers.assign(experiment.services)
        self._runner = ServiceRunner(services, scalers, experiment.rollouts, deployments, self.meter, window_s)

    @property
    def next_s(self) -> float:
        if self._fast and self._fast.has_lost_pods:
            return self._ledger.now_s()
        return min(self._runner.next_s, self._recorder.next_s if self._recorder else math.inf)

    def advance_to(self, now_s: float) -> None:
        if isinstance(self.demand.engine, RequestEngine):
            self.demand.advance_to(START_S + now_s)

    async def tick(self, now_s: float) -> None:
        if self._fast and self._fast.has_lost_pods:
            await self._fast.replace_lost_pods()
        if self._runner.next_s <= now_s:
            await self._runner.tick(now_s)
        if self._recorder is None:
            self.meter.forget(now_s)
        elif self._recorder.next_s <= now_s:
            self._recorder.record_until(now_s)
            self.meter.forget(min(now_s, self._runner.oldest_needed_s))

    def add_results(self, run: RunResult) -> None:
        if self._recorder:
            self._recorder.add_results(run, self._runner.scalings)
        if self._fast:
            run.warnings += self._fast.lasting_failures()
        if isinstance(self.demand.engine, RequestEngine):
            run.warnings += self.demand.engine.warnings
        run.warnings += self._warnings


def _configure(demand: Demand, experiment: Experiment, policy: Policy, workload: Workload, seed: int) -> None:
    """Gives the model the experiment's engine and scrape interval."""
    demand.advance()
    if interval_s := experiment.scrape_interval_s:
        # Scrapes fall between the periods of the HPA, so that its metrics have their mean age.
        demand.scrape_every(interval_s, START_S + min(interval_s, HPA_PERIOD_S) / 2)
    if experiment.engine == REQUESTS:
        loads = {service.key: service.load for service in workload.services}
        period_s = START_S, START_S + experiment.duration_s
        traffic = policy.traffic(experiment.services)
        demand.engine = RequestEngine(loads, traffic, experiment.network, period_s, seed, experiment.degradations)

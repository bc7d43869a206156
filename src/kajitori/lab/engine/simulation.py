"""One run: a policy and a seed."""

import asyncio
import logging
import math
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext

from kajitori.api.errors import StatusError
from kajitori.api.objects.gpus import WHOLE
from kajitori.kit.clock import VirtualClock
from kajitori.lab.engine.backend import START_S, Backend
from kajitori.lab.engine.driver import Driver, NodeEvent
from kajitori.lab.engine.fast import FastBackend
from kajitori.lab.engine.ledger import Ledger
from kajitori.lab.inputs.arrivals import Workload
from kajitori.lab.inputs.experiment import FAST, Experiment
from kajitori.lab.inputs.policies import Policy, described
from kajitori.lab.output.metrics import measure
from kajitori.lab.output.run_result import RunResult
from kajitori.lab.plugins import Gpus, GpuShare, Prepared
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import PluginError
from kajitori.scheduler.model.tie_break import TieBreak


class RunFailed(Exception):
    """The message names the plugin or the object, and the reason."""


class _SchedulerErrors(logging.Handler):
    """A scheduler logs a plugin's error and carries on. An experiment must not: its results would be wrong."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.first = ""

    def emit(self, record: logging.LogRecord) -> None:
        error = record.exc_info[1] if record.exc_info else None
        what = record.getMessage()
        if isinstance(error, PluginError) and error.__cause__:
            what, error = f"{what}: {str(error).partition(': ')[0]}", error.__cause__
        self.first = self.first or (f"{what}: {described(error)}" if error else what)


def simulate(experiment: Experiment, policy: Policy, seed: int, on_progress: Callable[[float], None]) -> RunResult:
    """`on_progress` is called after each instant with the finished share of the run. Raises RunFailed."""
    errors, logger = _SchedulerErrors(), logging.getLogger("kajitori.scheduler")
    logger.addHandler(errors)
    propagated, logger.propagate = logger.propagate, False
    try:
        return asyncio.run(_simulate(experiment, policy, seed, errors, on_progress))
    except StatusError as error:
        raise RunFailed(f"the API server rejected the workload: {error}") from None
    finally:
        logger.removeHandler(errors)
        logger.propagate = propagated


async def _simulate(
    experiment: Experiment, policy: Policy, seed: int, errors: _SchedulerErrors, on_progress: Callable[[float], None]
) -> RunResult:
    nodes, workload = experiment.nodes_of(seed), experiment.workload_of(seed)
    profile = _profile(policy, workload, TieBreak(experiment.tie_break, seed))
    cluster: AbstractAsyncContextManager[Backend]
    if experiment.mode == FAST:
        clock = VirtualClock(START_S)
        ledger = Ledger(clock, START_S)
        cluster = nullcontext(FastBackend(nodes, profile, clock, ledger))
    else:
        from kajitori.lab.engine.full import STARTUP_S, full_backend  # the API server takes a second to import

        clock = VirtualClock(START_S - STARTUP_S)
        ledger = Ledger(clock, START_S)
        cluster = full_backend(nodes, profile, clock, ledger, seed)

    def on_instant() -> None:
        if errors.first:
            raise RunFailed(errors.first)
        ended = 1 - len(ledger.open) / max(1, len(ledger.records))
        on_progress(driver.arrived / max(1, len(workload.arrivals)) * (0.9 + 0.1 * ended))

    async with cluster as backend:
        driver = Driver(backend, clock, ledger, on_instant)
        end_s = await driver.run(workload, _node_events(experiment, seed), experiment.duration_s)
    return measure(policy.name, seed, ledger.records, nodes, workload.mix, driver.last_arrival_s, end_s)


def _profile(policy: Policy, workload: Workload, tie_break: TieBreak) -> Profile:
    """Every policy gets the plugins without which the workload would be placed wrongly."""
    profile = policy.profile().with_tie_break(tie_break)
    plugins = list({id(plugin): plugin for plugin in profile.plugins()}.values())
    has_fractions = any(request.gpu_milli % WHOLE for request in workload.mix)
    needs_devices = has_fractions or any(Gpus in plugin.trackers for plugin in plugins)
    if needs_devices and not any(isinstance(plugin, GpuShare) for plugin in profile.filters):
        profile = profile.with_plugins(GpuShare())
    for plugin in plugins:
        if isinstance(plugin, Prepared):
            try:
                plugin.prepare(tie_break.seed, workload.mix)
            except Exception as error:
                raise RunFailed(f'preparing plugin "{plugin.name}": {described(error)}') from None
    return profile


def _node_events(experiment: Experiment, seed: int) -> list[NodeEvent]:
    return [
        (time_s, change, node)
        for number, failure in enumerate(experiment.failures)
        for node in failure.nodes(seed, number)
        for time_s, change in ((failure.at_s, 1), (failure.until_s, -1))
        if time_s < math.inf
    ]

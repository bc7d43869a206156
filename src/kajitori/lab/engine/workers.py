"""Runs each policy and seed in a process of its own, so that no plugin can affect another run.

Each process gets a copy of the experiment: a plugin that a notebook defines needs no module, and every run starts
from the same state.
"""

import gc
import signal
import sys
import time
from collections import deque
from collections.abc import Callable, Generator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from pickle import PicklingError

from kajitori.kit.interpreter import YOUNG_MAX
from kajitori.kit.system.signals import cpu_alarm
from kajitori.kit.system.workers import Connection, start_worker
from kajitori.lab.engine.simulation import RunFailed, simulate
from kajitori.lab.inputs.experiment import Experiment
from kajitori.lab.inputs.policies import Policy, described
from kajitori.lab.output.run_result import RunFailure, RunResult

REPORT_EVERY_S = 0.25
STALL_S = 900.0
"""A run fails if one instant of virtual time takes this much CPU time, as it does in a plugin's endless loop."""


@dataclass(slots=True)
class _Worker:
    point: int
    policy: Policy
    seed: int
    process: BaseProcess
    share: float = 0.0


def run_all(
    experiment: Experiment, jobs: int, on_progress: Callable[[float], None]
) -> Generator[tuple[int, RunResult | RunFailure]]:
    """Yields runs as they finish, each with the index of its point in the sweep, or 0.

    All policies run with one seed before the next, so a partial result compares them.
    `on_progress` is called with the finished share of all runs. Closing the iterator ends the remaining processes.
    """
    points = experiment.points or [experiment]
    waiting = deque(
        (at, policy, seed) for at, each in enumerate(points) for seed in each.seeds for policy in each.policies
    )
    total = len(waiting)
    workers: dict[Connection, _Worker] = {}
    try:
        while waiting or workers:
            while waiting and len(workers) < jobs:
                point, policy, seed = waiting.popleft()
                try:
                    process, receiver = start_worker(
                        _work, (points[point], policy, seed), others=workers, modules=policy.modules
                    )
                except PicklingError as error:
                    why = f"it cannot be copied to a process ({error}){_suspects(policy)}"
                    yield point, RunFailure(policy.name, seed, why)
                else:
                    workers[receiver] = _Worker(point, policy, seed, process)
            for ready in _ready(workers):
                message = _receive(ready, workers[ready])
                if isinstance(message, float):
                    workers[ready].share = message
                else:
                    worker = workers.pop(ready)
                    _end(ready, worker)
                    yield worker.point, message
            started = total - len(waiting)
            unfinished = sum(1 - each.share for each in workers.values())
            on_progress((started - unfinished) / total)
    finally:
        for connection, worker in workers.items():
            _end(connection, worker)


def _ready(workers: Mapping[Connection, _Worker]) -> list[Connection]:
    """Wait until workers have sent a message or exited, and return their connections."""
    # The pipes are not enough: on Windows, that of a process that fails during its start stays open.
    sentinels = {connection: worker.process.sentinel for connection, worker in workers.items()}
    ready = wait([*sentinels, *sentinels.values()]) if workers else []
    return [connection for connection, sentinel in sentinels.items() if connection in ready or sentinel in ready]


def _end(connection: Connection, worker: _Worker) -> None:
    worker.process.kill()
    worker.process.join()
    connection.close()


def _receive(connection: Connection, worker: _Worker) -> float | RunResult | RunFailure:
    """The worker's next message: its finished share or its result. A RunFailure if it has exited without one."""
    with suppress(EOFError, OSError):
        if connection.poll():
            message: float | RunResult | RunFailure = connection.recv()
            return message
    worker.process.join()
    code = worker.process.exitcode or 0
    how = f"was killed by signal {-code}, perhaps for lack of memory" if code < 0 else f"exited with code {code}"
    return RunFailure(worker.policy.name, worker.seed, f"its process {how}{_suspects(worker.policy)}")


def _suspects(policy: Policy) -> str:
    """The end of an error message that names the user's own plugins; empty if the policy has none."""
    plugins = policy.profile().plugins()
    own = dict.fromkeys(plugin.name for plugin in plugins if not type(plugin).__module__.startswith("kajitori."))
    return f"; check what these plugins do and return: {', '.join(own)}" if own else ""


def _runner_of(policy: Policy) -> Callable[[Experiment, Policy, int, Callable[[float], None]], RunResult]:
    if not policy.is_real:
        return simulate
    from kajitori.lab.real.run import run_real  # other runs need no HTTP client

    return run_real


def _stalled() -> None:
    raise TimeoutError(f"virtual time has not advanced for {STALL_S:g} s of CPU time")


def _work(sender: Connection, experiment: Experiment, policy: Policy, seed: int) -> None:
    """The main function of a worker: do one run, and send its progress and then its result."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent handles Ctrl-C, and ends its workers
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    restart_alarm = cpu_alarm(STALL_S, _stalled)
    gc.freeze()  # garbage collections need not scan the modules and the experiment
    gc.set_threshold(YOUNG_MAX, 20, 100)
    gc.enable()
    reported_s = time.monotonic()

    def report(share: float) -> None:
        nonlocal reported_s
        if time.monotonic() - reported_s > REPORT_EVERY_S:
            reported_s = time.monotonic()
            restart_alarm()
            sender.send(share)

    result: RunResult | RunFailure
    try:
        result = _runner_of(policy)(experiment, policy, seed, report)
        result.cpu_s = time.process_time()
    except RunFailed as error:
        result = RunFailure(policy.name, seed, str(error))
    except (Exception, SystemExit) as error:
        result = RunFailure(policy.name, seed, described(error) + _suspects(policy))
    with suppress(OSError, ValueError):
        sys.stdout.flush()  # what a plugin has printed
    with suppress(OSError):
        sender.send(result)

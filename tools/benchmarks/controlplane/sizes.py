"""Measures whether a pod costs each process as much in a large application as in one of a tenth of its size.

Every component is a process of its own, with its default settings. This process simulates the nodes.
"""

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path

import uvloop

from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.api.objects import local_path
from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.informer import without_managers
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock
from kajitori.sim.groups import NodeShape
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tools.benchmarks.controlplane import watchers
from tools.benchmarks.controlplane.application import Application, nodes_for
from tools.benchmarks.controlplane.workloads import end
from tools.harness.measured_cluster import running, spent_s

Costs = dict[str, dict[str, float]]
"""Milliseconds of CPU time for each pod, by step and process."""
PROCESSES = ("controllers", "scheduler", "API server", *watchers.NAMES)
EVICTIONS = 50
_WARM_UP_PODS = 10
_SETTLE_S = 1.5
"""For the writes that follow a step: combined Endpoints, events, and the rules of the nodes."""
_ISOLATED = "KAJITORI_BENCH_ISOLATED"


def isolate(command: Sequence[str]) -> None:
    """Run the command again in place of this process, with its own network and processes, unless that has happened.

    The rules and ports of the network components then stay off the host, and the detached Envoy ends with the command.
    """
    if os.environ.get(_ISOLATED):
        subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
        return
    as_root = ["--map-root-user"] if os.geteuid() else []
    unshare = ["unshare", *as_root, "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    os.execvpe("unshare", [*unshare, *command], os.environ | {_ISOLATED: "1"})


@contextmanager
def _processes(node: str) -> Iterator[tuple[Path, dict[str, int]]]:
    """The kubeconfig of a new cluster without nodes, and the pids of its PROCESSES."""
    kajitori = (sys.executable, "-m", "kajitori")
    with ExitStack() as stack:
        cluster, _ = stack.enter_context(running(("--nodes=0", "--store=memory", "--disable=scheduler,controllers")))
        kubeconfig, directory = cluster.data_dir / "kubeconfig", stack.enter_context(tempfile.TemporaryDirectory())
        common = (f"--kubeconfig={kubeconfig}", "--leader-elect=false", "--secure-port=0", "--log-level=error")
        commands = {
            # The nodes send no heartbeats, whose cost follows the duration of a step and not its pods.
            "controllers": (*kajitori, "controllers", *common, "--disable=scheduler", "--node-monitor-grace-period=9h"),
            "scheduler": (*kajitori, "scheduler", *common),
        }
        for name in watchers.NAMES:
            commands[name] = (sys.executable, "-m", watchers.__name__, name, str(kubeconfig), node, directory)
        started = {}
        for name, command in commands.items():
            started[name] = stack.enter_context(subprocess.Popen(command))
            stack.callback(started[name].kill)
        yield (
            kubeconfig,
            {"API server": cluster.pid_of("apiserver")} | {name: each.pid for name, each in started.items()},
        )
        if ended := [name for name, each in started.items() if each.poll() is not None]:
            sys.exit(f"bench: {', '.join(ended)} ended during the measurement")


@asynccontextmanager
async def _simulated(kubeconfig: Path, nodes: Sequence[NodeShape]) -> AsyncIterator[HttpClient]:
    clock = SystemClock()
    client = DirectClient(read_kubeconfig(kubeconfig), clock, settings=TransportSettings(connections=32))
    cache = Cache(client, clock, trim=without_managers)
    simulated = SimulatedNodes(SimConfig(nodes=nodes, heartbeat_s=float("inf")), client, cache, clock)
    parts = [asyncio.ensure_future(part.run()) for part in (cache, simulated)]
    try:
        await simulated.ready.wait()
        yield client
    finally:
        await end(parts)
        await client.close()


async def _cost(step: Callable[[], Awaitable[int]], pids: Mapping[str, int]) -> dict[str, float]:
    before_s = {name: spent_s(pid) for name, pid in pids.items()}
    pods = await step()
    await asyncio.sleep(_SETTLE_S)
    return {name: (spent_s(pid) - before_s[name]) / pods * 1e3 for name, pid in pids.items()}


async def _measure(kubeconfig: Path, pids: Mapping[str, int], workload: str, size: int, service_type: str) -> Costs:
    async with _simulated(kubeconfig, nodes_for(workload, size)) as client:
        # A cluster without real nodes has no default class.
        await client.create(STORAGE_CLASS, local_path.storage_class("standard", is_default=True))
        # Otherwise the small application would pay for the imports, and so flatter the large one.
        first = Application(client, asyncio.sleep, "deployment", _WARM_UP_PODS, "warm-up")
        await first.install()
        for step in (first.start, first.roll_out, partial(first.drain, 1), first.delete):
            await step()
        application = Application(client, asyncio.sleep, workload, size, "shop")
        await application.install(service_type)
        await asyncio.sleep(2 * _SETTLE_S)
        steps: dict[str, Callable[[], Awaitable[int]]] = {
            "start": application.start,
            "rollout": application.roll_out,
            "drain": partial(application.drain, EVICTIONS),
            "deletion": application.delete,
        }
        return {name: await _cost(step, pids) for name, step in steps.items()}


def measure(workload: str, size: int, service_type: str) -> Costs:
    """The costs of one application's life, on a new cluster. Call `isolate` first."""
    with _processes(node="node-0") as (kubeconfig, pids):
        return uvloop.run(_measure(kubeconfig, pids, workload, size, service_type))


def _cell(cost_ms: float, among_few_ms: float) -> str:
    """A cost with its ratio. A process that slept through the small application's step has no ratio."""
    return f"{cost_ms:.2f} ({cost_ms / among_few_ms:.1f})" if among_few_ms else f"{cost_ms:.2f}"


def show(workloads: Sequence[str], size: int, service_type: str) -> None:
    """Print the table. A cell has the milliseconds for a pod of the large application, and the ratio to the small."""
    print(f"| {size:,} pods | {' | '.join(PROCESSES)} | all |\n|---|{'--:|' * (len(PROCESSES) + 1)}", flush=True)
    for workload in workloads:
        small, large = measure(workload, size // 10, service_type), measure(workload, size, service_type)
        for step, costs in large.items():
            pairs = [(costs[name], small[step][name]) for name in PROCESSES]
            pairs.append((sum(costs.values()), sum(small[step].values())))
            cells = (_cell(cost, among_few) for cost, among_few in pairs)
            print(f"| {workload}: {step} | {' | '.join(cells)} |", flush=True)

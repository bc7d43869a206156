"""Fills a cluster of upstream's largest supported size, then lists its pods and kills its components.

    ./run bench scale [--pods N] [--nodes N] [--upstream FOLDER] [--limit SECONDS] [--observe SECONDS]

Deployments of 100 replicas roll out, ten at a time, on simulated nodes. A component has recovered from SIGKILL when a
new Deployment is ready. FOLDER has upstream's etcd, kube-apiserver, kube-controller-manager and kube-scheduler, which
then get the same load on the same simulated nodes, without the restarts.
"""

import argparse
import asyncio
import logging
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import uvloop

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.gc_pauses import LOGGED_FROM_S, PAUSE_MESSAGE
from tools.benchmarks.controlplane.scale_load import REPLICAS, Load, load_on, say
from tools.benchmarks.controlplane.workloads import end
from tools.harness import control_planes
from tools.harness.connection import Target
from tools.harness.measured_cluster import Cluster, cpu_s, peak_mb, running
from tools.harness.ports import free_port

COMPONENTS = ("apiserver", "controllers", "simulator")
PODS_PER_NODE_MAX = 100
PREPARED_WITHIN_S = 600.0
RECOVERED_WITHIN_S = 120.0
_PAUSE = re.compile(PAUSE_MESSAGE.replace("%.0f", r"(\d+)"))


def row(name: str, value: str) -> None:
    print(f"| {name} | {value} |", flush=True)


def _parts(values: Mapping[str, float], form: str, unit: str) -> str:
    each = ", ".join(f"{name} {value:{form}}" for name, value in values.items())
    return f"{sum(values.values()):{form}} {unit} ({each})"


def _cpu_s(pids: Mapping[str, int]) -> dict[str, float]:
    if ended := [name for name, pid in pids.items() if not Path(f"/proc/{pid}").exists()]:
        sys.exit(f"bench: {', '.join(ended)} exited during the measurement")
    return {name: cpu_s(pid) for name, pid in pids.items()}


async def fill(load: Load, pids: Mapping[str, int], options: argparse.Namespace, limit_s: float) -> bool:
    """Returns whether all pods were ready within the limit."""
    try:
        await asyncio.wait_for(load.prepare(options.nodes), PREPARED_WITHIN_S)
    except TimeoutError:
        sys.exit(f"bench: no pod ran after {PREPARED_WITHIN_S:g} s, with {len(load.ready_nodes):,} ready nodes")
    revision = await load.revision()
    before, began_s = _cpu_s(pids), time.perf_counter()
    async with load.probed() as latencies_s:
        with suppress(TimeoutError):
            await asyncio.wait_for(load.roll_out(options.pods), limit_s)
        took_s, pods = time.perf_counter() - began_s, load.ready_pods
        spent_ms = {name: (now_s - before[name]) * 1e3 / max(pods, 1) for name, now_s in _cpu_s(pids).items()}
    writes = await load.revision() - revision
    row("ready pods", f"{pods:,} of {options.pods:,} after {took_s:.0f} s ({pods / took_s:,.0f} pods/s)")
    row("CPU per pod", _parts(spent_ms, ".2f", "ms"))
    row("writes per pod", f"{writes / max(pods, 1):.2f}")
    row("peak memory", _parts({name: peak_mb(pid) for name, pid in pids.items()}, ",.0f", "MB"))
    row("p99 latency of single-object calls", f"{sorted(latencies_s)[int(len(latencies_s) * 0.99)]:.3f} s")
    row("nodes lost", f"{len(load.lost_nodes):,} of {options.nodes:,}")
    return bool(pods >= options.pods)


async def list_all(load: Load) -> None:
    async with load.probed(every_s=0.005) as latencies_s:
        took_s, size = await load.list_pods()
    row("LIST of all pods", f"{size / 2**20:,.0f} MB in {took_s:.1f} s")
    row("slowest other request meanwhile", f"{max(latencies_s) * 1e3:.0f} ms")


async def restart(load: Load, component: str, pid: int, watching: asyncio.Future[None], observe_s: float) -> None:
    say(f"killing the {component}, then observing pods and nodes for {observe_s:g} s")
    load.disturbed.clear()
    lost, began_s = len(load.lost_nodes), time.perf_counter()
    os.kill(pid, signal.SIGKILL)
    try:
        await asyncio.wait_for(load.canary(f"after-{component}"), RECOVERED_WITHIN_S)
        recovery = f"recovered in {time.perf_counter() - began_s:.1f} s"
    except TimeoutError:
        recovery = f"not recovered in {RECOVERED_WITHIN_S:g} s"
    await asyncio.sleep(observe_s)
    pods = "unknown (the watch expired)" if watching.done() else f"{len(load.disturbed):,}"
    harm = f"{pods} pods evicted, duplicated or not ready, {len(load.lost_nodes) - lost:,} nodes lost"
    row(f"SIGKILL of the {component}", f"{recovery}; {harm}")


def _longest_pause(log: Path) -> str:
    pauses = [(int(wall), int(cpu)) for wall, cpu in _PAUSE.findall(log.read_text())]
    if not pauses:
        return f"under {LOGGED_FROM_S * 1e3:.0f} ms"
    return f"{max(wall for wall, _ in pauses)} ms ({max(cpu for _, cpu in pauses)} ms of CPU)"


async def measure_own(cluster: Cluster, target: Target, options: argparse.Namespace) -> None:
    pids = {name: cluster.pid_of(name) for name in COMPONENTS}
    async with load_on(target) as load:
        if not await fill(load, pids, options, 3 * options.limit):
            return
        watching = asyncio.ensure_future(load.watch_pods())
        try:
            await list_all(load)
            peaks = {}
            for name in ("apiserver", "controllers"):
                peaks[name] = peak_mb(pids[name])
                await restart(load, name, pids[name], watching, options.observe)
        finally:
            await end([watching])
    peaks = {name: max(peaks.get(name, 0), peak_mb(cluster.pid_of(name))) for name in COMPONENTS}
    row("peak memory, with the LIST and the restarts", _parts(peaks, ",.0f", "MB"))
    for name in COMPONENTS:
        row(f"longest garbage collection pause of the {name}", _longest_pause(Layout(cluster.data_dir).log(name)))


async def measure_other(target: Target, pids: Mapping[str, int], options: argparse.Namespace) -> None:
    async with load_on(target) as load:
        await fill(load, pids, options, options.limit)


def own(options: argparse.Namespace) -> None:
    say(f"starting Kajitori with {options.nodes:,} simulated nodes")
    with running(("--nodes=0", f"--simulated-nodes={options.nodes}", f"--port={free_port()}")) as (cluster, _):
        print("| Kajitori | result |\n|---|---|", flush=True)
        uvloop.run(measure_own(cluster, cluster.target(), options))


def upstream(options: argparse.Namespace) -> None:
    say(f"starting upstream with {options.nodes:,} simulated nodes")
    with control_planes.upstream(options.upstream, schedules=True) as plane:
        command = [
            sys.executable,
            "-m",
            "tools.benchmarks.controlplane.scale_nodes",
            str(plane.kubeconfig),
            str(options.nodes),
        ]
        with subprocess.Popen(command) as simulator:
            try:
                print("\n| upstream | result |\n|---|---|", flush=True)
                uvloop.run(measure_other(plane.target, {**plane.pids, "simulator": simulator.pid}, options))
            finally:
                simulator.kill()


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench scale", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--pods", type=int, default=150_000, help=f"a multiple of {REPLICAS} (default 150000)")
    add("--nodes", type=int, default=5000, help="simulated nodes (default 5000)")
    add("--upstream", type=Path, metavar="FOLDER", help="also measure upstream's programs")
    add("--limit", type=float, default=300, help="seconds for upstream's rollout; ours ends after three times as long")
    add("--observe", type=float, default=60, help="seconds after each recovery (default 60; a node is lost after 50)")
    options = parser.parse_args()
    folder = options.upstream
    if missing := [name for name in control_planes.PROGRAMS if folder and not (folder / name).is_file()]:
        parser.error(f"{folder} lacks {', '.join(missing)}: put the programs there, or links to them")
    if options.pods < REPLICAS or options.pods % REPLICAS:
        parser.error(f"--pods must be a positive multiple of {REPLICAS}")
    if options.pods > options.nodes * PODS_PER_NODE_MAX:
        parser.error(f"{options.pods:,} pods need --nodes {options.pods // PODS_PER_NODE_MAX} or more")
    if options.limit <= 0 or options.observe < 0:
        parser.error("--limit must be positive, and --observe must not be negative")
    logging.getLogger("kajitori.client").setLevel(logging.ERROR)  # watches fail during the restarts
    own(options)
    if folder:
        upstream(options)


if __name__ == "__main__":
    main()

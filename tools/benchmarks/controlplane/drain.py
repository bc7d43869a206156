"""Measures how fast a scheduler binds a backlog of pending pods, through its API server.

    ./run bench drain [--upstream FOLDER] [--case NAME] [--scale FRACTION] [--rounds N]

FOLDER has upstream's etcd, kube-apiserver and kube-scheduler; the two sides then run in turns. The cases follow
upstream's scheduler_perf. Each gets a new control plane without controllers, and the scheduler starts when all pods
exist. The time runs from its first write to its last binding. CPU is counted over the same time.
"""

import argparse
import asyncio
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median

import orjson
import uvloop

from kajitori.api.kinds import core, scheduling
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.pods import node_name
from kajitori.client.http import DirectClient
from kajitori.client.interface import WatchEventType
from kajitori.kit.clock import SystemClock
from tools.benchmarks.controlplane.deployments import create_all
from tools.benchmarks.controlplane.scheduler import HOSTNAME, ZONE, affinity, spread
from tools.harness import control_planes
from tools.harness.control_planes import ControlPlane
from tools.harness.measured_cluster import cpu_s, resident_mb

TIMEOUT_S = 900


@dataclass(frozen=True, slots=True)
class Case:
    """`bound` pods are on the nodes beforehand. `goal` is the wanted ratio to upstream."""

    nodes: int
    bound: int
    pending: int
    goal: float
    spec: Object = field(default_factory=dict)
    bound_spec: Object = field(default_factory=dict)
    cpu: tuple[str, str] = ("100m", "100m")
    """The requests of the bound and of the pending pods."""
    zones: int = 3
    """The number of Services for other pods."""


_TOGETHER, _APART = affinity("podAffinity", ZONE), affinity("podAntiAffinity", HOSTNAME)
CASES = {
    "basic": Case(5000, 0, 10_000, 8),
    "spreading": Case(5000, 5000, 5000, 5, spread()),
    "affinity": Case(5000, 5000, 5000, 5, _TOGETHER, _TOGETHER, zones=1),
    "anti-affinity": Case(5000, 1000, 2000, 5, _APART, _APART),
    "preemption": Case(1000, 4000, 1000, 5, {"priorityClassName": "high"}, cpu=("900m", "3")),
}


@dataclass(frozen=True, slots=True)
class Result:
    pods_per_s: float
    scheduler_ms: float
    server_ms: float
    """CPU time per pod; the server's includes its datastore."""
    scheduler_mb: float


def _node(number: int, zones: int) -> Object:
    name, resources = f"node-{number}", {"cpu": "4", "memory": "32Gi", "pods": "110"}
    metadata = {"name": name, "labels": {HOSTNAME: name, ZONE: f"zone-{number % zones}"}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": {"capacity": resources}}


def _pod(name: str, cpu: str, spec: Object) -> Object:
    container = {"name": "pause", "image": "pause:3.10", "resources": {"requests": {"cpu": cpu, "memory": "500Mi"}}}
    labels = {"app": "bench" if spec.keys() - {"nodeName"} else "other", "role": name.partition("-")[0]}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": labels}, "spec": spec}


async def measure(plane: ControlPlane, scheduler: Sequence[str], case: Case, scale: float) -> Result:
    nodes, bound, pending = (round(count * scale) for count in (case.nodes, case.bound, case.pending))
    client = DirectClient(plane.target.access, SystemClock())
    await client.create(scheduling.PRIORITY_CLASS, {"metadata": {"name": "high"}, "value": 10})
    await create_all(plane.target, "/api/v1/nodes", [orjson.dumps(_node(n, case.zones)) for n in range(nodes)])
    pods = [_pod(f"bound-{n}", case.cpu[0], {**case.bound_spec, "nodeName": f"node-{n % nodes}"}) for n in range(bound)]
    pods += [_pod(f"pending-{n}", case.cpu[1], case.spec) for n in range(pending)]
    await create_all(plane.target, "/api/v1/namespaces/default/pods", [orjson.dumps(pod) for pod in pods])
    revision = (await client.list(core.POD, limit=1)).resource_version
    placed: set[str] = set()
    began: list[float] = []
    try:
        with _running(scheduler) as process:
            pid = process.pid

            def meters() -> list[float]:
                return [time.perf_counter(), cpu_s(pid), sum(map(cpu_s, plane.pids.values()))]

            async with asyncio.timeout(TIMEOUT_S):
                while len(placed) < pending:
                    if process.poll() is not None:
                        sys.exit(f"bench: {' '.join(scheduler)} exited with code {process.returncode}")
                    watch = client.watch(
                        core.POD, resource_version=revision, label_selector="role=pending", timeout_s=20
                    )
                    async for event in watch:
                        revision = event.object["metadata"]["resourceVersion"]
                        if event.type is not WatchEventType.BOOKMARK:
                            began = began or meters()
                            placed.update([name_of(event.object)] if node_name(event.object) else ())
                        if len(placed) == pending:
                            break
            took_s, own_s, server_s = (now - then for now, then in zip(meters(), began, strict=True))
            return Result(pending / took_s, own_s / pending * 1e3, server_s / pending * 1e3, resident_mb(pid))
    finally:
        await client.close()


@contextmanager
def _running(command: Sequence[str]) -> Iterator[subprocess.Popen[bytes]]:
    with tempfile.TemporaryFile() as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            yield process
        except BaseException:
            log.seek(0)
            print(f"the log of {command[0]} ends:\n{log.read()[-1500:].decode(errors='replace')}", file=sys.stderr)
            raise
        finally:
            process.kill()


def run_side(upstream: Path | None, case: Case, scale: float) -> Result:
    starting: AbstractContextManager[ControlPlane] = (
        control_planes.upstream(upstream, schedules=False, controls=False) if upstream else control_planes.own_server()
    )
    with starting as plane:
        program = [str(Path(sys.executable).with_name("kajitori")), "scheduler"]
        if upstream:
            program = [str(upstream / "kube-scheduler"), "--kube-api-qps=10000", "--kube-api-burst=10000"]
        command = [*program, f"--kubeconfig={plane.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        return uvloop.run(measure(plane, command, case, scale))


def _cells(rounds: Sequence[Result]) -> list[str]:
    return [
        f"{median(each.pods_per_s for each in rounds):,.0f}",
        f"{median(each.scheduler_ms for each in rounds):.2f} + {median(each.server_ms for each in rounds):.2f}",
        f"{median(each.scheduler_mb for each in rounds):.0f}",
    ]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench drain", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--upstream", type=Path, metavar="FOLDER", help="also measure upstream's programs")
    parser.add_argument("--case", choices=CASES, action="append", help="may be repeated (default: all)")
    parser.add_argument("--scale", type=float, default=1.0, help="factor for the numbers of nodes and pods")
    parser.add_argument("--rounds", type=int, default=1, help="measurements of each case (default 1)")
    arguments = parser.parse_args()
    folder = arguments.upstream
    if missing := [
        name for name in ("etcd", "kube-apiserver", "kube-scheduler") if folder and not (folder / name).is_file()
    ]:
        parser.error(f"{folder} lacks {', '.join(missing)}: put the programs there, or links to them")
    if arguments.rounds < 1 or arguments.scale < 0.01:
        parser.error("give at least one round, and a scale of at least 0.01")
    sides = [None, folder] if folder else [None]
    header = ["pods/s", "CPU ms per pod: scheduler + server", "scheduler MB"]
    header = ["case", *header, *([f"upstream: {header[0]}", "CPU ms", "MB", "ratio"] if folder else ())]
    print(f"| {' | '.join(header)} |\n|---|{'--:|' * (len(header) - 1)}", flush=True)
    for name in arguments.case or CASES:
        case = CASES[name]
        rounds = [[run_side(side, case, arguments.scale) for side in sides] for _ in range(arguments.rounds)]
        cells = [name, *(cell for side in zip(*rounds, strict=True) for cell in _cells(side))]
        if folder:
            ratio = median(ours.pods_per_s / theirs.pods_per_s for ours, theirs in rounds)
            cells.append(f"{ratio:.1f}{'' if ratio >= case.goal else f' (goal {case.goal:g}: missed)'}")
        print(f"| {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()

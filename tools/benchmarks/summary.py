"""Measures the main figures in one run of about 15 minutes, and prints their table. Needs root and an idle machine.

FOLDER has upstream's etcd, kube-apiserver and kube-scheduler. PROGRAM is client-go-bench of tools/go/.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import override

from tools.benchmarks import why
from tools.benchmarks.apiserver import client_go
from tools.benchmarks.controlplane import drain, test_clusters
from tools.benchmarks.node.latency import measure_pods
from tools.benchmarks.node.rootless import command_of_ordinary_user, memory_by_program
from tools.harness.measured_cluster import running

ROUNDS = 3
IDLE_S = 60
_TIMED_PODS = 10
_SCHEDULER_SCALE = 0.2
_CLIENT_WORKLOADS = ("get a pod", "list all pods", "create a pod", "a burst of 100 gets")


@dataclass(frozen=True, slots=True)
class Row:
    """A cost in each round. `upstream` is empty if it has no counterpart."""

    name: str
    unit: str
    own: Sequence[float]
    upstream: Sequence[float] = ()

    @override
    def __str__(self) -> str:
        start = f"| {self.name} | {self._format_median(self.own)} |"
        if not self.upstream:
            return f"{start} | |"
        ratios = [theirs / ours for ours, theirs in zip(self.own, self.upstream, strict=True)]
        spread = f"{min(ratios):.2f}\N{EN DASH}{max(ratios):.2f}"
        return f"{start} {self._format_median(self.upstream)} | {median(ratios):.2f} ({spread}) |"

    def _format_median(self, values: Sequence[float]) -> str:
        value = median(values)
        return f"{value:,.{2 if value < 10 else 0}f} {self.unit}"


def _print_rootless_figures() -> None:
    """Runs as an ordinary user, on an isolated machine."""
    starts_s = []
    for _ in range(ROUNDS):
        with running(()) as (_cluster, ready_s):
            starts_s.append(ready_s["node-1"])
    with running(()) as (cluster, _ready_s):
        time.sleep(IDLE_S)
        memory_mb = memory_by_program(cluster).total()
        median_pod, _slowest = measure_pods(cluster, _TIMED_PODS)
    print(json.dumps({"starts_s": starts_s, "memory_mb": memory_mb, "pod_s": median_pod.value}))


def _measure_node() -> Iterator[Row]:
    with command_of_ordinary_user(__name__) as command:
        figures = json.loads(subprocess.check_output(command))
    yield Row("rootless `up`, until a real node is Ready", "s", figures["starts_s"])
    yield Row("a pod, from its creation until it runs", "s", [figures["pod_s"]])
    yield Row("memory of an idle rootless cluster", "MB", [figures["memory_mb"]])


def _measure_test_clusters(upstream: Path) -> Iterator[Row]:
    first_s, further_s = zip(*(test_clusters.time_first_and_further() for _ in range(ROUNDS)), strict=True)
    yield Row("first test cluster of a run", "s", first_s)
    yield Row("each further test with its own cluster", "s", further_s)
    sides = (test_clusters.write_own_assets(), upstream)
    rounds = [[test_clusters.time_envtest_start(assets) for assets in sides] for _ in range(ROUNDS)]
    yield Row("start of `envtest`", "s", *zip(*rounds, strict=True))


def _measure_api_server(upstream: Path, program: Path) -> Iterator[Row]:
    rounds = [client_go.measure_round(program, upstream, client_go.PODS) for _ in range(ROUNDS)]
    for name in _CLIENT_WORKLOADS:
        pairs = [(ours, theirs) for timings, _ in rounds for theirs, ours in timings if ours.name == name]
        if not pairs:
            sys.exit(f"bench: {program} has no workload {name!r}: build it again from tools/go/")
        own_ms = [ours.wall_ms for ours, _ in pairs]
        upstream_ms = [theirs.wall_ms for _, theirs in pairs]
        yield Row(f"client-go: {name}", "ms", own_ms, upstream_ms)
    upstream_mb, own_mb = zip(*(memory_mb for _, memory_mb in rounds), strict=True)
    yield Row("memory of the API server and its datastore after those requests", "MB", own_mb, upstream_mb)


def _measure_scheduler(upstream: Path) -> Iterator[Row]:
    case = drain.CASES["basic"]
    pods = round(case.pending * _SCHEDULER_SCALE)
    nodes = round(case.nodes * _SCHEDULER_SCALE)
    sides = (None, upstream)
    rounds = [[pods / drain.run_side(side, case, _SCHEDULER_SCALE).pods_per_s for side in sides] for _ in range(ROUNDS)]
    yield Row(f"schedule {pods:,} pods on {nodes:,} nodes", "s", *zip(*rounds, strict=True))


def _measure_why() -> Iterator[Row]:
    yield Row(f"`kajitori why` on {why.PODS:,} pods", "s", [why.time_scan(why.PODS)])


def main() -> None:
    parser = argparse.ArgumentParser(prog="./run bench summary", description=__doc__)
    parser.add_argument("--upstream", type=Path, metavar="FOLDER", required=True)
    parser.add_argument("--client-go", type=Path, metavar="PROGRAM", required=True)
    arguments = parser.parse_args()
    upstream = arguments.upstream
    programs = [upstream / name for name in ("etcd", "kube-apiserver", "kube-scheduler")]
    for program in (*programs, arguments.client_go):
        if not program.is_file():
            parser.error(f"{program} does not exist")
    if os.geteuid() != 0:
        parser.error("an isolated machine needs root")
    print("| measurement | Kajitori | upstream | ratio |\n|---|--:|--:|--:|", flush=True)
    for rows in (
        _measure_node(),
        _measure_test_clusters(upstream),
        _measure_api_server(upstream, arguments.client_go),
        _measure_scheduler(upstream),
        _measure_why(),
    ):
        for row in rows:
            print(row, flush=True)


if __name__ == "__main__":
    _print_rootless_figures()

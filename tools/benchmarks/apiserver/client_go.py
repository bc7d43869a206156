"""Measures the API server as client-go sees it with its default settings, beside upstream's if it is given."""

import os
import subprocess
import sys
import time
from collections.abc import Collection, Generator, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import NamedTuple

from tools.harness import control_planes
from tools.harness.measured_cluster import cpu_s, proportional_mb

PODS = 3000
_IDLE_SHARE, _IDLE_FOR_S, _BUSY_MAX_S = 0.2, 0.3, 60.0


class Timing(NamedTuple):
    """The wall time and the CPU times of a workload, divided by its number of operations."""

    name: str
    wall_ms: float
    server_ms: float
    client_ms: float


def wait_until_idle(pids: Collection[int]) -> None:
    """Waits for a server's background work, so that it counts for the workload that caused it and disturbs no other."""
    for _ in range(int(_BUSY_MAX_S / _IDLE_FOR_S)):
        before_s = sum(map(cpu_s, pids))
        time.sleep(_IDLE_FOR_S)
        if sum(map(cpu_s, pids)) - before_s < _IDLE_SHARE * _IDLE_FOR_S:
            return
    sys.exit(f"bench: a server is still busy {_BUSY_MAX_S:g} s after its last request")


def run_workloads(
    program: Path, urls: Sequence[str], token: str, pids: Collection[int], pods: int
) -> Generator[Timing]:
    """Runs each workload when its result is asked for. `program` is `client-go-bench` of tools/go/."""
    environment = os.environ | {"KAJITORI_BENCH_TOKEN": token}
    command = [str(program.resolve()), ",".join(urls), str(pods)]
    with subprocess.Popen(command, bufsize=0, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        assert client.stdin is not None and client.stdout is not None
        while True:
            before_s = sum(map(cpu_s, pids))
            client.stdin.write(b"\n")
            if not (line := client.stdout.readline().decode()):
                break
            wait_until_idle(pids)
            server_s = sum(map(cpu_s, pids)) - before_s
            name, count, wall_s, client_s = line.split("\t")
            yield Timing(name, *(1000 * float(each) / int(count) for each in (wall_s, server_s, client_s)))
    if client.returncode:
        sys.exit(f"bench: {program.name} failed (its own message stands above)")


def measure_round(program: Path, upstream: Path | None, pods: int) -> tuple[list[tuple[Timing, ...]], list[float]]:
    """Each workload's timings, and the servers' memory afterwards; ours come last.

    The servers take turns, so that the machine's speed affects both alike.
    """
    with ExitStack() as stack:
        starts = [control_planes.upstream(upstream, schedules=False, controls=False)] if upstream else []
        planes = [stack.enter_context(each) for each in (*starts, control_planes.own_server())]
        sides = [(plane.target.access, plane.pids.values()) for plane in planes]
        runs = (run_workloads(program, [access.server], access.token or "", pids, pods) for access, pids in sides)
        return list(zip(*runs, strict=True)), [sum(map(proportional_mb, pids)) for _, pids in sides]


def _format_median(times_ms: Sequence[float]) -> str:
    time_ms = median(times_ms)
    return f"{time_ms:,.{2 if time_ms < 10 else 0}f} ms"


def show(program: Path, upstream: Path | None, rounds: int, pods: int) -> None:
    """Prints the medians of the rounds, each of which has new servers."""
    measured = []
    for number in range(rounds):
        print(f"client-go: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
        measured.append(measure_round(program, upstream, pods))
    timings, memory_mb = zip(*measured, strict=True)
    titles = ["upstream", "Kajitori", "ratio", "upstream's CPU"] if upstream else ["Kajitori"]
    print(f"| client-go, {pods:,} pods | {' | '.join(titles)} | Kajitori's CPU |\n|---|{'--:|' * (len(titles) + 1)}")
    for runs in zip(*timings, strict=True):
        sides = list(zip(*runs, strict=True))
        cells = [_format_median([each.wall_ms for each in side]) for side in sides]
        if upstream:
            ratios = [theirs.wall_ms / ours.wall_ms for theirs, ours in runs]
            cells.append(f"{median(ratios):.2f} ({min(ratios):.2f}\N{EN DASH}{max(ratios):.2f})")
        cells += [_format_median([each.server_ms for each in side]) for side in sides]
        print(f"| {runs[0][0].name} | {' | '.join(cells)} |", flush=True)
    cells = [f"{median(side):,.0f} MB" for side in zip(*memory_mb, strict=True)]
    print(f"| memory afterwards (PSS, with the datastore) | {' | '.join(cells)} |", flush=True)

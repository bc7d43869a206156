"""The client of the `servers` benchmark: the same load on each set of servers in turn. Reads its task as JSON."""

import asyncio
import json
import statistics
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import orjson
import uvloop

from tools.benchmarks.apiserver.client_go import run_workloads
from tools.benchmarks.apiserver.load import NAMESPACE, configmap
from tools.harness.connection import Clients, Target, fetch
from tools.harness.measured_cluster import cpu_s

_MAPS = f"{NAMESPACE}/configmaps"


@dataclass(frozen=True, slots=True)
class Side:
    """Servers of one kind: their URLs, a token of an administrator, and the pids of their processes on this machine."""

    name: str
    urls: Sequence[str]
    token: str
    pids: Sequence[int]


@dataclass(frozen=True, slots=True)
class Result:
    a_second: float
    p99_ms: float
    server_us: float
    """CPU time of all three API servers for each request."""
    etcd_us: float
    """The same of etcd's three members."""


async def _measure(task: Mapping[str, Any]) -> None:
    sides, found = [Side(**side) for side in task["sides"]], dict[tuple[str, str], list[Result]]()
    targets = {side.name: [Target(url, side.token) for url in side.urls] for side in sides}
    for first, *_ in targets.values():
        body = orjson.dumps({**configmap(0), "metadata": {"name": "one"}})
        await fetch(first, "POST", _MAPS, body)
    for _ in range(task["rounds"]):
        for name, method, path, body in (
            ("get a ConfigMap", "GET", f"{_MAPS}/one", b""),
            ("create ConfigMaps", "POST", _MAPS, orjson.dumps(configmap(0))),
        ):
            for side in sides:
                pids = (side.pids, task["etcd"])
                result = await _load(targets[side.name], (method, path, body), pids, task)
                found.setdefault((name, side.name), []).append(result)
    for (name, servers), results in found.items():
        a_second, p99_ms, server_us, etcd_us = (
            statistics.median(getattr(result, field) for result in results) for field in Result.__slots__
        )
        _print_row(name, servers, a_second, server_us, etcd_us, f"  p99 {p99_ms:6.1f} ms")


async def _load(
    targets: Sequence[Target],
    request: tuple[str, str, bytes],
    pids: tuple[Sequence[int], Sequence[int]],
    task: Mapping[str, Any],
) -> Result:
    """The same request again and again until the time is over. The measurement begins after the TLS handshakes."""
    loop = asyncio.get_running_loop()
    clients = [Clients(target, max(1, task["connections"] // len(targets))) for target in targets]
    is_over = False

    def repeat(text: bytes) -> Callable[[], bytes | None]:
        return lambda: None if is_over else text

    pairs = zip(clients, targets, strict=True)
    running = asyncio.gather(*(each.run(repeat(target.request(*request))) for each, target in pairs))
    while not running.done() and not all(each.latencies_s and not each.connecting for each in clients):
        await asyncio.wait([running], timeout=0.1)
    for each in clients:
        each.latencies_s.clear()
    spent, began_s = [sum(map(cpu_s, group)) for group in pids], loop.time()
    await asyncio.wait([running], timeout=task["seconds"])
    is_over = True
    await running
    # A write is not complete before each server's cache has it, for which a consistent list waits.
    for target in targets:
        await fetch(target, "GET", f"{_MAPS}?limit=1")
    took_s = loop.time() - began_s
    statuses = {status for each in clients for status in each.statuses}
    if not statuses <= {200, 201}:
        sys.exit(f"bench: {request[0]} {request[1]} was answered with {sorted(statuses)}")
    latencies_s = [latency for each in clients for latency in each.latencies_s]
    server_s, etcd_s = (sum(map(cpu_s, group)) - before for group, before in zip(pids, spent, strict=True))
    done = len(latencies_s)
    p99_ms = statistics.quantiles(latencies_s, n=100)[98] * 1e3
    return Result(done / took_s, p99_ms, server_s * 1e6 / done, etcd_s * 1e6 / done)


def _create_pods(task: Mapping[str, Any], side: Side) -> tuple[float, float, float]:
    """Runs client-go's first workload. Returns its rate, and the CPU time per pod of the servers and of etcd in us."""
    began_s = sum(map(cpu_s, task["etcd"]))
    with closing(run_workloads(Path(task["client_go"]), side.urls, side.token, side.pids, task["pods"])) as timings:
        timing = next(timings)
    etcd_s = sum(map(cpu_s, task["etcd"])) - began_s
    return 1000 / timing.wall_ms, timing.server_ms * 1000, etcd_s * 1e6 / task["pods"]


def _measure_with_client_go(task: Mapping[str, Any]) -> None:
    sides = [Side(**side) for side in task["sides"]]
    rounds = [[_create_pods(task, side) for side in sides] for _ in range(task["rounds"])]
    for side, results in zip(sides, zip(*rounds, strict=True), strict=True):
        a_second, server_us, etcd_us = map(statistics.median, zip(*results, strict=True))
        _print_row("create pods", side.name, a_second, server_us, etcd_us)


def _print_row(name: str, servers: str, a_second: float, server_us: float, etcd_us: float, more: str = "") -> None:
    rate = f"{name:20} 3 x {servers:10} {a_second:8,.0f} /s{more}"
    print(f"{rate}  CPU per request: servers {server_us:6.0f} us, etcd {etcd_us:6.0f} us", flush=True)


if __name__ == "__main__":
    if (given := json.load(sys.stdin))["client_go"]:
        _measure_with_client_go(given)
    else:
        uvloop.run(_measure(given))

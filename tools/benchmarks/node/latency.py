"""Measures the waiting times of a user with one machine: the start, a pod; and the costs of an idle cluster."""

import asyncio
import statistics
import time

from kajitori.api.kinds.core import POD
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock
from tools.harness.measured_cluster import Cluster, Measurement, cpu_s, proportional_mb, running

CPU_S = 30.0
POD_LIMIT_S = 60.0
SPEC = {
    "terminationGracePeriodSeconds": 0,
    "containers": [{"name": "main", "image": "kajitori/pause:1", "imagePullPolicy": "Never"}],
}


def measure_start(rounds: int) -> list[Measurement]:
    starts = []
    for _ in range(rounds):
        with running(()) as (_, ready):
            starts.append(ready)
    return [
        Measurement("up: API ready (median)", statistics.median(s["apiserver"] for s in starts), "s", 1.0),
        Measurement("up: node Ready (median)", statistics.median(s["node-1"] for s in starts), "s", 5.0),
    ]


def measure_pods(cluster: Cluster, count: int) -> list[Measurement]:
    """The time from the create request until a watch shows Running, for one pod at a time, with the image present."""
    seconds = asyncio.run(_time_pods(cluster, count))
    return [
        Measurement("pod created -> Running (p50)", statistics.median(seconds), "s", 0.3),
        Measurement("pod created -> Running (max)", max(seconds), "s", 1.0),
    ]


async def _time_pods(cluster: Cluster, count: int) -> list[float]:
    client = DirectClient(read_kubeconfig(cluster.data_dir / "kubeconfig"), SystemClock(), "bench")
    try:
        return [await asyncio.wait_for(_time_pod(client, f"bench-{number}"), POD_LIMIT_S) for number in range(count)]
    finally:
        await client.close()


async def _time_pod(client: HttpClient, name: str) -> float:
    """The pod keeps running: its teardown would compete with the start of the next one."""
    began_s = time.perf_counter()
    pod = await client.create(POD, {"metadata": {"name": name, "namespace": "default"}, "spec": SPEC})
    version, selector = pod["metadata"]["resourceVersion"], f"metadata.name={name}"
    async for event in client.watch(POD, "default", resource_version=version, field_selector=selector):
        if event.object.get("status", {}).get("phase") == "Running":
            return time.perf_counter() - began_s
    raise RuntimeError(f"the watch of pod {name} ended before the pod ran")


def measure_idle(cluster: Cluster, idle_s: float) -> list[Measurement]:
    """Memory and CPU of all Python processes after `idle_s` in which nothing happened."""
    pids = cluster.pids()
    time.sleep(max(idle_s - CPU_S, 0.0))
    before, began = sum(map(cpu_s, pids)), time.perf_counter()
    time.sleep(min(idle_s, CPU_S))
    share = 100 * (sum(map(cpu_s, pids)) - before) / (time.perf_counter() - began)
    return [
        Measurement(
            f"idle for {idle_s:.0f} s: PSS of all Python processes", sum(map(proportional_mb, pids)), "MB", 200.0
        ),
        Measurement(f"idle: CPU over the last {min(idle_s, CPU_S):.0f} s", share, "%", 2.0),
    ]

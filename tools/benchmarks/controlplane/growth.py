"""Measures whether an operation costs as much CPU time as in a cluster or an application of a tenth of the size.

    ./run bench growth [--case NAME] [--size N] [--service-type TYPE]

crds, budgets and autoscalers multiply the number of objects. A whole simulated cluster runs in one thread, in virtual
time. All workloads are in one namespace, and share a label, as those of a chart do.

large-objects and large-crds multiply custom objects of 110 kB and CRDs of 12 kB. They run real processes, and also
show the memory of the controllers.

deployment, statefulset, daemonset and job multiply the pods of one workload. It has a Service, an Ingress, a disruption
budget, a quota, a NetworkPolicy and, where its kind allows them, an autoscaler, topology spread and volumes. These
cases run real processes in a network namespace, and need `unshare`, `ip` and `nft`.
"""

import argparse
import asyncio
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from typing import Any

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.core import NAMESPACE, POD, SERVICE
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.objects.pods import is_ready
from kajitori.testing import SimulatedCluster, simulated_cluster
from tools.benchmarks.apiserver import charts
from tools.benchmarks.controlplane import custom_growth, sizes
from tools.benchmarks.controlplane.application import WORKLOADS

Costs = dict[str, float]
"""Milliseconds for each operation, by its name."""
SAMPLE = 20
"""The number of operations that are measured."""
REPLICAS, PODS_PER_NODE = 2, 20
_PERIOD_S = 15


async def _measure(cluster: SimulatedCluster, operations: Iterable[Awaitable[object]], wait_s: float = 0.2) -> float:
    """The mean cost of the operations, with what the controllers do in the `wait_s` after each."""
    began_s, count = time.process_time(), 0
    for operation in operations:
        await operation
        await cluster.advance(wait_s)
        count += 1
    return (time.process_time() - began_s) / count * 1e3


def _crd(number: int) -> Object:
    """Ten share a group."""
    spec = {"type": "object", "properties": {f"field{each}": {"type": "string"} for each in range(10)}}
    return charts.crd(f"group{number // 10}.example.com", f"Widget{number}", {"spec": spec})


def _labels(number: int) -> Object:
    return {"app.kubernetes.io/instance": "shop", "app.kubernetes.io/name": f"app-{number}"}


def _pod_spec(**more: object) -> Object:
    requests = {"cpu": f"{4000 // PODS_PER_NODE}m"}
    return {"containers": [{"name": "app", "image": "app:1", "resources": {"requests": requests}}], **more}


def _deployment(number: int) -> Object:
    template = {"metadata": {"labels": _labels(number)}, "spec": _pod_spec()}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": _labels(number)}, "template": template}
    return {"metadata": {"name": f"app-{number}"}, "spec": spec}


async def _deploy(cluster: SimulatedCluster, numbers: range) -> None:
    for number in numbers:
        await cluster.client.create(DEPLOYMENT, _deployment(number), "default")
    await cluster.advance(5)


async def crds(size: int) -> Costs:
    async with simulated_cluster(heartbeat_s=600) as cluster:
        client = cluster.client
        for number in range(size):
            await client.create(CUSTOM_RESOURCE_DEFINITION, _crd(number))
        await cluster.advance(10)
        more = [_crd(size + number) for number in range(SAMPLE)]
        created = (client.create(CUSTOM_RESOURCE_DEFINITION, each) for each in more)
        deployed = (client.create(DEPLOYMENT, _deployment(number), "default") for number in range(SAMPLE))
        spaces = (client.create(NAMESPACE, {"metadata": {"name": f"team-{number}"}}) for number in range(SAMPLE))
        deleted = (client.delete(CUSTOM_RESOURCE_DEFINITION, name_of(each)) for each in more)
        return {
            "create a CRD": await _measure(cluster, created, 2),
            "roll out a Deployment": await _measure(cluster, deployed),
            "create a namespace": await _measure(cluster, spaces),
            "delete a CRD": await _measure(cluster, deleted, 2),
        }


async def budgets(size: int) -> Costs:
    """Each workload also has a Service. The nodes are full."""
    async with simulated_cluster(nodes=size * REPLICAS // PODS_PER_NODE, heartbeat_s=600) as cluster:
        client = cluster.client
        for number in range(size):
            spec = {"maxUnavailable": 1, "selector": {"matchLabels": _labels(number)}}
            await client.create(POD_DISRUPTION_BUDGET, {"metadata": {"name": f"app-{number}"}, "spec": spec}, "default")
            spec = {"selector": _labels(number), "ports": [{"port": 80}]}
            await client.create(SERVICE, {"metadata": {"name": f"app-{number}"}, "spec": spec}, "default")
        await _deploy(cluster, range(size - SAMPLE))
        last = (client.create(DEPLOYMENT, _deployment(number), "default") for number in range(size - SAMPLE, size))
        costs = {"roll out a Deployment": await _measure(cluster, last)}
        names = sorted(map(name_of, (await client.list(POD, "default")).items))[::REPLICAS][:SAMPLE]
        evictions = ({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}} for name in names)
        evicted = (
            client.create(POD, each, "default", name=name_of(each), subresource="eviction") for each in evictions
        )
        costs["evict a pod"] = await _measure(cluster, evicted, 2)
        urgent = _pod_spec(priorityClassName="system-cluster-critical")
        pods = [{"metadata": {"name": f"urgent-{number}"}, "spec": urgent} for number in range(SAMPLE)]
        costs["preempt a pod"] = await _measure(cluster, (client.create(POD, each, "default") for each in pods), 3)
        assert all([is_ready(await client.get(POD, name_of(each), "default")) for each in pods])
        return costs


async def autoscalers(size: int) -> Costs:
    async with simulated_cluster(nodes=size * REPLICAS // PODS_PER_NODE, heartbeat_s=600) as cluster:
        await _deploy(cluster, range(size))
        for number in range(size):
            target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": f"app-{number}"}
            spec = {"scaleTargetRef": target, "minReplicas": REPLICAS, "maxReplicas": 5}
            autoscaler = {"metadata": {"name": f"app-{number}"}, "spec": spec}
            await cluster.client.create(HORIZONTAL_POD_AUTOSCALER, autoscaler, "default")
        await cluster.advance(3 * _PERIOD_S)
        cost = await _measure(cluster, (cluster.advance(_PERIOD_S) for _ in range(3)), 0) / size
        found = await cluster.client.list(HORIZONTAL_POD_AUTOSCALER, "default")
        assert all(condition_is(each, "ScalingActive") for each in found.items)
        return {"reconcile an autoscaler": cost}


CASES: dict[str, tuple[Callable[[int], Coroutine[Any, Any, Costs]], int]] = {
    "crds": (crds, 1000),
    "budgets": (budgets, 500),
    "autoscalers": (autoscalers, 500),
}


PODS = 1000


def _show_counts(names: Iterable[str], chosen_size: int | None) -> None:
    print("| among | operation | CPU | among a tenth | ratio |\n|---|---|--:|--:|--:|", flush=True)
    for name in names:
        case, size = CASES[name]
        size = chosen_size or size
        few, many = asyncio.run(case(size // 10)), asyncio.run(case(size))
        for operation, cost in many.items():
            cells = f"{cost:.1f} ms | {few[operation]:.1f} ms | {cost / few[operation]:.1f}"
            print(f"| {size:,} {name} | {operation} | {cells} |", flush=True)
    print()


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./run bench growth", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    every_case = [*CASES, *custom_growth.CASES, *WORKLOADS]
    parser.add_argument("--case", choices=every_case, action="append", help="may be repeated (default: all)")
    parser.add_argument(
        "--size", type=int, help="the larger number (default: 1000 CRDs, custom objects or pods, and 500 of the others)"
    )
    parser.add_argument("--service-type", choices=("ClusterIP", "NodePort"), default="ClusterIP")
    options = parser.parse_args()
    if options.size is not None and (options.size < 10 * SAMPLE or options.size % 100):
        parser.error(f"--size must be a multiple of 100, and at least {10 * SAMPLE}")
    names = options.case or every_case
    workloads = [name for name in names if name in WORKLOADS]
    if workloads:
        sizes.isolate([sys.executable, "-m", "tools.benchmarks", "growth", *sys.argv[1:]])
    if counts := [name for name in names if name in CASES]:
        _show_counts(counts, options.size)
    if custom := [name for name in names if name in custom_growth.CASES]:
        custom_growth.show(custom, options.size or custom_growth.SIZE)
    if workloads:
        sizes.show(workloads, options.size or PODS, options.service_type)


if __name__ == "__main__":
    main()

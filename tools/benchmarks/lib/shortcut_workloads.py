"""The workloads of `./run bench shortcuts`. Each returns costs by name: CPU time or memory, so less is better."""

import itertools
import socket
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import dns.message
import orjson
import uvloop

from kajitori import lab
from kajitori.apiserver.requests.negotiation import PROTOBUF
from kajitori.lab.engine.simulation import simulate
from kajitori.network.envoy.xds.route_encoding import RouteEncoder
from kajitori.testing.pool import ClusterPool
from tools.benchmarks.apiserver import everyday
from tools.benchmarks.apiserver.load import NAMESPACE, Load
from tools.benchmarks.controlplane import deployments, drain
from tools.benchmarks.controlplane.workloads import deployment
from tools.benchmarks.lib.work import until
from tools.benchmarks.network import dns as dns_bench
from tools.harness import control_planes
from tools.harness.connection import Clients, Target, fetch
from tools.harness.measured_cluster import cpu_s, peak_mb, proportional_mb, running
from tools.harness.ports import free_port

Costs = dict[str, float]
_DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


async def _send(target: Target, requests: Iterable[bytes]) -> None:
    clients, pending = Clients(target, 16), iter(requests)
    await clients.run(lambda: next(pending, None))
    if max(clients.statuses) >= 300:
        sys.exit(f"bench: the server responded with {clients.statuses} (status: how often)")


def requests() -> Costs:
    """The requests of `./run bench api` that operators and GitOps tools send."""

    async def measure(target: Target, pid: int) -> Costs:
        await Load(target, [pid], 16, 0).prepare()
        costs = {}
        for workload in everyday.WORKLOADS:
            count, began_s = 5000 if workload.method == "GET" else 600, cpu_s(pid)
            await _send(target, itertools.islice(workload.requests(target, everyday.OBJECTS), count))
            costs[f"{workload.name}, µs"] = (cpu_s(pid) - began_s) / count * 1e6
        return costs

    with control_planes.own_server() as plane:
        return uvloop.run(measure(plane.target, plane.pids["apiserver"]))


def protobuf_lists(readers: int = 10) -> Costs:
    """Several clients list the same 500 pods in protobuf."""
    creates = everyday.WORKLOADS[-1]

    async def measure(target: Target, pid: int) -> Costs:
        await Load(target, [pid], 16, 0).prepare()
        await _send(target, itertools.islice(creates.requests(target, 0), 500))
        request = target.request("GET", creates.path).replace(b"\r\n", f"\r\nAccept: {PROTOBUF}\r\n".encode(), 1)
        began_s = cpu_s(pid)
        await _send(target, [request] * readers)
        return {"apiserver, µs per list": (cpu_s(pid) - began_s) / readers * 1e6}

    with control_planes.own_server() as plane:
        return uvloop.run(measure(plane.target, plane.pids["apiserver"]))


def label_lists(count: int = 10_000, applications: int = 500) -> Costs:
    """Each application lists its own ConfigMaps by label."""
    path = f"{NAMESPACE}/configmaps"
    objects = ({"metadata": {"name": f"o{i}", "labels": {"app": f"a{i % applications}"}}} for i in range(count))

    async def measure(target: Target, pid: int) -> Costs:
        await _send(target, (target.request("POST", path, orjson.dumps(each)) for each in objects))
        began_s = cpu_s(pid)
        await _send(target, (target.request("GET", f"{path}?labelSelector=app=a{i}") for i in range(applications)))
        list_us = (cpu_s(pid) - began_s) / applications * 1e6
        return {"apiserver, µs per list": list_us, "apiserver, peak MB": peak_mb(pid)}

    with control_planes.own_server() as plane:
        return uvloop.run(measure(plane.target, plane.pids["apiserver"]))


def creation() -> Costs:
    """`./run bench deployments --count 400`."""
    with control_planes.own(schedules=False) as plane:
        outcome = uvloop.run(deployments.measure(plane.target, plane.pids, 400))
        return {f"{name}, µs per pod": spent_s / outcome.size * 1e6 for name, spent_s in outcome.cpu_s.items()}


def rollout(count: int = 60, replicas: int = 100) -> Costs:
    """Deployments roll out on 1,000 simulated nodes, until all pods are ready."""

    async def measure(target: Target) -> None:
        async def is_ready() -> bool:
            found = orjson.loads(await fetch(target, "GET", _DEPLOYMENTS))["items"]
            return sum(each["status"].get("readyReplicas", 0) for each in found) == count * replicas

        made = (deployment(replicas, number) | {"metadata": {"name": f"bench-{number}"}} for number in range(count))
        await deployments.create_all(target, _DEPLOYMENTS, [orjson.dumps(each) for each in made])
        await until(is_ready)

    with running(("--nodes=0", f"--port={free_port()}", "--simulated-nodes=1000")) as (cluster, _):
        target, pids = cluster.target(), {name: cluster.pid_of(name) for name in ("apiserver", "controllers")}
        began_s = {name: cpu_s(pid) for name, pid in pids.items()}
        uvloop.run(measure(target))
        costs = {f"{name}, µs per pod": (cpu_s(pids[name]) - began_s[name]) / count / replicas * 1e6 for name in pids}
        return costs | {f"{name}, peak MB": peak_mb(pid) for name, pid in pids.items()}


def backlog() -> Costs:
    """`./run bench drain`, with 4,000 pods on 5,000 nodes."""
    result = drain.run_side(None, drain.Case(5000, 0, 4000, 0), 1.0)
    return {"scheduler, µs per pod": result.scheduler_ms * 1e3, "apiserver, µs per pod": result.server_ms * 1e3}


def start() -> Costs:
    """`up` without nodes. The CPU time excludes the command itself, which is the same both ways."""
    with running(("--nodes=0", f"--port={free_port()}")) as (cluster, _):
        pids = cluster.pids()
        return {"all processes, ms": sum(map(cpu_s, pids)) * 1e3, "idle, MB": sum(map(proportional_mb, pids))}


def queries(count: int = 20_000) -> Costs:
    """DNS queries for 1,000 Services, in turns."""
    with ClusterPool() as pool, pool.cluster() as cluster, tempfile.TemporaryDirectory() as folder:
        kubeconfig, port, addresses = Path(folder) / "kubeconfig", free_port(), dns_bench.create(cluster)
        kubeconfig.write_text(cluster.kubeconfig.read_text())
        command = dns_bench.command_of("Kajitori", "-", port, kubeconfig, addresses)
        asked = [dns.message.make_query(host, "A").to_wire() for host in addresses]
        with (
            dns_bench.responding(command, port, next(iter(addresses))) as pid,
            socket.socket(type=socket.SOCK_DGRAM) as client,
        ):
            client.settimeout(30)
            client.connect((dns_bench.ADDRESS, port))
            began_s = cpu_s(pid)
            for query in itertools.islice(itertools.cycle(asked), count):
                client.send(query)
                client.recv(4096)
            return {"DNS server, µs per query": (cpu_s(pid) - began_s) / count * 1e6}


def routes(hosts: int = 1000, changes: int = 20) -> Costs:
    """Envoy's routes for 1,000 hosts are encoded again after each change of one path."""

    def host(number: int, path: str) -> dict[str, object]:
        route = {"match": {"prefix": path}, "route": {"cluster": f"default/s{number}/80"}}
        return {"name": f"h{number}", "domains": [f"h{number}.example.com"], "routes": [route]}

    encoder, served = RouteEncoder(), [host(number, "/") for number in range(hosts)]
    encoder.encode({"name": "http", "virtual_hosts": served})
    began_s = time.process_time()
    for number in range(changes):
        served[number] = host(number, "/new")
        encoder.encode({"name": "http", "virtual_hosts": served})
    return {"encoding, µs per change": (time.process_time() - began_s) / changes * 1e6}


def trace(jobs: int = 30_000) -> Costs:
    """Jobs of 1 to 16 CPUs on 8 nodes, under the queue policy `fifo`."""
    workload = {
        "count": jobs,
        "every": {"exponential": "40s"},
        "duration": {"exponential": "10m"},
        "cpu": {"choice": [1, 2, 4, 8, 16]},
    }
    experiment = lab.load({"nodes": [{"count": 8, "cpu": 16}], "workload": [workload], "policies": ["fifo"]})
    began_s = time.process_time()
    simulate(experiment, experiment.policies[0], 1, lambda _: None)
    return {"laboratory, µs per job": (time.process_time() - began_s) / jobs * 1e6}


WORKLOADS: dict[str, Callable[[], Costs]] = {
    each.__name__: each
    for each in (
        requests,
        protobuf_lists,
        label_lists,
        creation,
        rollout,
        backlog,
        start,
        queries,
        routes,
        trace,
    )
}

if __name__ == "__main__":
    print(orjson.dumps(WORKLOADS[sys.argv[1]]()).decode())

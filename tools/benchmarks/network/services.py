"""Connections through a ClusterIP while the number of Services grows, and the work on one endpoint that changes.

    ./run bench services [--kube-proxy PROGRAM] [--counts 10,1000,10000] [--rounds 3]

Needs root. A node and two pods are network namespaces; the node's proxy watches an API server that runs beside it. With
PROGRAM, upstream's kube-proxy in nftables mode does the same work in the same run.
"""

import argparse
import asyncio
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.proxy import Proxy, ProxyConfig
from kajitori.network.proxy.rules import RuleConfig
from kajitori.network.proxy.table import TableConfig
from kajitori.testing.pool import Cluster, ClusterPool
from tools.benchmarks.network.connections import PORT
from tools.benchmarks.network.pod_pair import ADDRESSES, CLIENT, NODE, POD_RANGE, SERVER, pods, run, within
from tools.harness.measured_cluster import resident_mb, spent_s

NAMESPACE = "default"
OTHER = "10.2.0.3"
"""The server's second address, to which endpoints move."""
CONNECTIONS, CHANGES = 3000, 20
SETTLE_S = 0.3
"""Between two changes, so that each is one by itself."""
READY_S = 600.0


def service(number: int) -> dict[str, object]:
    spec = {"ports": [{"port": PORT, "targetPort": PORT}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": f"s{number}"}, "spec": spec}


def endpoints(number: int, address: str) -> dict[str, object]:
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": f"s{number}", "labels": {"kubernetes.io/service-name": f"s{number}"}},
        "addressType": "IPv4",
        "ports": [{"port": PORT, "protocol": "TCP", "name": ""}],
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
    }


SLICES = f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices"


def register(cluster: Cluster) -> None:
    """Create the Node, with the address for which upstream's proxy would wait."""
    cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE}})
    status = {"status": {"addresses": [{"type": "InternalIP", "address": "10.1.0.1"}]}}
    cluster.client.request("PATCH", f"/api/v1/nodes/{NODE}/status", status, "application/merge-patch+json")


def create(cluster: Cluster, numbers: range) -> list[str]:
    """Create Services, and return their addresses."""

    def one(number: int) -> str:
        made = cluster.client.request("POST", f"/api/v1/namespaces/{NAMESPACE}/services", service(number))
        cluster.client.request("POST", SLICES, endpoints(number, ADDRESSES[SERVER]))
        return str(made["spec"]["clusterIP"])

    with ThreadPoolExecutor(4) as workers:
        return list(workers.map(one, numbers))


async def own_proxy(kubeconfig: Path) -> None:
    """The components of a node's agent that concern Services."""
    clock = SystemClock()
    client = DirectClient(read_kubeconfig(kubeconfig), clock)
    cache, kernel = Cache(client, clock), KernelChanges(clock)
    rules = RuleConfig(NodeView(NODE), TableConfig(POD_RANGE), node_ip="10.1.0.1")
    proxy = Proxy(ProxyConfig(rules), cache, clock, kernel, client)
    await asyncio.gather(cache.run(), kernel.run(), proxy.run())


@contextmanager
def proxying(kubeconfig: Path, kube_proxy: str) -> Iterator[int]:
    """The pid of a proxy; upstream's if its program is given."""
    ours = (sys.executable, "-m", "tools.benchmarks.network.services", "--as-proxy", str(kubeconfig))
    theirs = (
        *(kube_proxy, f"--kubeconfig={kubeconfig}", "--proxy-mode=nftables", f"--hostname-override={NODE}"),
        *(f"--cluster-cidr={POD_RANGE}", "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0"),
        "--conntrack-tcp-timeout-close-wait=0",
    )
    quiet = subprocess.DEVNULL
    process = subprocess.Popen(theirs if kube_proxy else ours, stdout=quiet, stderr=quiet if kube_proxy else None)
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()
        run("nft", "flush", "ruleset")


def wait_for(addresses: list[str], pid: int) -> None:
    until_s = time.monotonic() + READY_S
    for address in addresses:
        command = within(CLIENT, sys.executable, "-m", "tools.benchmarks.network.connections", "ask", address, "1")
        while subprocess.run(command, capture_output=True, check=False).returncode:
            if time.monotonic() > until_s or not Path(f"/proc/{pid}/exe").exists():
                sys.exit(f"bench: no answer from {address}; the proxy has ended, or takes over {READY_S:.0f} s")
            time.sleep(0.2)


def measure_change(cluster: Cluster, addresses: list[str], pid: int) -> tuple[float, float]:
    """Milliseconds from the request until a client meets the new endpoint, the median, and milliseconds of CPU for one
    change."""
    numbers, took = random.Random(0).sample(range(len(addresses)), min(CHANGES, len(addresses))), []
    command = within(CLIENT, sys.executable, "-m", "tools.benchmarks.network.connections", "watch")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as watcher:
        assert watcher.stdin is not None
        assert watcher.stdout is not None
        cluster.client.request("GET", "/version")  # the server has closed a connection that was idle for long
        before_s = spent_s(pid)
        for number in numbers:
            print(addresses[number], file=watcher.stdin, flush=True)
            watcher.stdout.readline()
            began_s = time.monotonic()
            cluster.client.request("PUT", f"{SLICES}/s{number}", endpoints(number, OTHER))
            took.append(float(watcher.stdout.readline()) - began_s)
            time.sleep(SETTLE_S)
        each_s = (spent_s(pid) - before_s) / len(took)
        watcher.stdin.close()
    for number in numbers:
        cluster.client.request("PUT", f"{SLICES}/s{number}", endpoints(number, ADDRESSES[SERVER]))
    return statistics.median(took) * 1e3, each_s * 1e3


def measure(counts: list[int], programs: dict[str, str], rounds: int) -> None:
    """Runs in the node's namespace."""
    print("| Services | proxy | connection latency | endpoint update latency | CPU per update | memory |")
    print("|--:|---|--:|--:|--:|--:|", flush=True)
    with ClusterPool() as pool, pool.cluster() as cluster:
        register(cluster)
        addresses: list[str] = []
        for count in counts:
            addresses += create(cluster, range(len(addresses), count))
            for name, program in programs.items():
                with proxying(cluster.kubeconfig, program) as pid:
                    wait_for([addresses[0], addresses[-1]], pid)
                    command = within(
                        CLIENT,
                        sys.executable,
                        "-m",
                        "tools.benchmarks.network.connections",
                        "ask",
                        addresses[-1],
                        str(CONNECTIONS),
                    )
                    connection_us = min(float(run(*command)) for _ in range(rounds))
                    change_ms, cpu_ms = measure_change(cluster, addresses, pid)
                    print(
                        f"| {count:,} | {name} | {connection_us:.0f} us | {change_ms:.1f} ms | {cpu_ms:.1f} ms"
                        f" | {resident_mb(pid):.0f} MB |",
                        flush=True,
                    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kube-proxy", default="", metavar="PROGRAM", help="upstream's, to be measured as well")
    parser.add_argument("--counts", default="10,1000,10000", help="numbers of Services, ascending")
    parser.add_argument("--rounds", type=int, default=3, help="the best of so many counts")
    parser.add_argument("--as-proxy", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--in-node", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.as_proxy:
        asyncio.run(own_proxy(arguments.as_proxy))
    elif arguments.in_node:
        programs = {"Kajitori": ""} | ({"kube-proxy": arguments.kube_proxy} if arguments.kube_proxy else {})
        measure([int(count) for count in arguments.counts.split(",")], programs, arguments.rounds)
    elif os.geteuid() != 0:
        sys.exit("bench: network namespaces need root")
    else:
        with pods():
            run("ip", "-n", SERVER, "address", "add", f"{OTHER}/24", "dev", "eth0")
            serve = within(SERVER, sys.executable, "-m", "tools.benchmarks.network.connections", "serve")
            with subprocess.Popen(serve, stdout=subprocess.DEVNULL) as server:
                try:
                    subprocess.run(
                        within(
                            NODE, sys.executable, "-m", "tools.benchmarks.network.services", "--in-node", *sys.argv[1:]
                        ),
                        check=True,
                    )
                finally:
                    server.kill()


if __name__ == "__main__":
    main()

"""Throughput and delay between pods of different machines, beside what the bare link gives the machines themselves.

Three network namespaces stand for the machines: two on one link, one behind a router. In each, the real components of a
node make routes, the tunnel and the rules of Services.
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.objects.machines import MACHINE_IP
from kajitori.client.cache import Cache
from kajitori.kit.clock import SystemClock
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.layout import POD_BRIDGE, ClusterNetwork
from kajitori.network.podnet.cni import CONFLIST, PodNetwork, PodNetworkConfig
from kajitori.network.podnet.host import plan_bridge
from kajitori.network.podnet.pod_routes import PROTOCOL, RouteReconciler, RouteReconcilerConfig
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.proxy import Proxy, ProxyConfig
from kajitori.network.proxy.rules import RuleConfig
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.measured_cluster import Measurement

PREFIX = "kajitori-bench-"
ROUTER = f"{PREFIX}router"
READY_S = 120.0
TRIES = 5
"""Tries in a round."""
LINK = "10gbit"
"""The rate of a machine's network card, as `tc` writes it."""


@dataclass(frozen=True, slots=True)
class Machine:
    name: str
    number: int
    address: str
    gateway: str

    @property
    def netns(self) -> str:
        return f"{PREFIX}{self.name}"

    @property
    def pod_netns(self) -> str:
        return f"{PREFIX}{self.name}-pod"

    @property
    def pod_cidr(self) -> str:
        return f"10.244.{self.number}.0/24"

    @property
    def pod(self) -> str:
        return f"10.244.{self.number}.10"

    def node(self) -> dict[str, object]:
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": self.name, "annotations": {MACHINE_IP: self.address}},
            "spec": {"podCIDR": self.pod_cidr, "podCIDRs": [self.pod_cidr]},
            "status": {"addresses": [{"type": "InternalIP", "address": self.address}]},
        }


MACHINES = (
    Machine("here", 1, "192.0.2.11", "192.0.2.1"),
    Machine("near", 2, "192.0.2.12", "192.0.2.1"),
    Machine("far", 3, "198.51.100.13", "198.51.100.1"),
)


def sh(command: str) -> str:
    return subprocess.run(command, shell=True, check=True, capture_output=True, text=True).stdout


@contextmanager
def machines(folder: Path) -> Iterator[None]:
    processes: list[subprocess.Popen[bytes]] = []
    remove()
    try:
        lay_links()
        for machine in MACHINES:
            home = folder / machine.name
            home.mkdir()
            processes.append(start(machine.netns, "tools.benchmarks.network.links", machine.name, str(home)))
        for machine in MACHINES:
            add_pod(machine, folder / machine.name)
            processes += [
                start(netns, "tools.benchmarks.network.traffic", "serve", cpu=str((os.cpu_count() or 1) - 1))
                for netns in (machine.netns, machine.pod_netns)
            ]
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()
        remove()


def remove() -> None:
    for name in (ROUTER, *(netns for machine in MACHINES for netns in (machine.pod_netns, machine.netns))):
        if Path("/run/netns", name).exists():
            sh(f"ip netns delete {name}")


def lay_links() -> None:
    router = f"ip -n {ROUTER}"
    sh(f"ip netns add {ROUTER} && ip netns exec {ROUTER} sysctl -qw net.ipv4.ip_forward=1")
    sh(f"{router} link add near type bridge forward_delay 0 && {router} link set near up")
    sh(f"{router} address add 192.0.2.1/24 dev near")
    for machine in MACHINES:
        port, own = f"to-{machine.name}", f"ip -n {machine.netns}"
        sh(f"ip netns add {machine.netns} && {own} link set lo up")
        sh(f"{router} link add {port} type veth peer name eth0 netns {machine.netns} && {router} link set {port} up")
        is_near = machine.gateway == "192.0.2.1"
        sh(
            f"{router} "
            + (f"link set {port} master near" if is_near else f"address add {machine.gateway}/24 dev {port}")
        )
        sh(f"{own} address add {machine.address}/24 dev eth0 && {own} link set eth0 up")
        sh(f"{own} route add default via {machine.gateway}")


def start(netns: str, module: str, *arguments: str, cpu: str = "0,1") -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        ("taskset", "-c", cpu, "ip", "netns", "exec", netns, sys.executable, "-m", module, *arguments)
    )


def add_pod(machine: Machine, home: Path) -> None:
    """Connect a pod as the conflist says, which the node's agent has written."""
    conflist, deadline_s = home / CONFLIST, time.monotonic() + READY_S
    routes = f"ip -n {machine.netns} route show proto {PROTOCOL}"
    while not conflist.exists() or sh(routes).count("10.244.") < len(MACHINES) - 1:
        if time.monotonic() > deadline_s:
            sys.exit(f"bench: no pod network on {machine.name} after {READY_S:.0f} s")
        time.sleep(0.1)
    time.sleep(3)  # the agent checks at most every two seconds, and the MTU may follow the routes
    mtu = json.loads(conflist.read_text())["plugins"][0]["mtu"]
    inside, own = f"ip -n {machine.pod_netns}", f"ip -n {machine.netns}"
    sh(f"ip netns add {machine.pod_netns} && {inside} link set lo up")
    sh(f"{own} link add pod mtu {mtu} type veth peer name eth0 mtu {mtu} netns {machine.pod_netns}")
    sh(f"{own} link set pod master {POD_BRIDGE} && {own} link set pod up && {inside} link set eth0 up")
    sh(f"{inside} address add {machine.pod}/24 dev eth0 && {inside} route add default via 10.244.{machine.number}.1")


async def run_agent(name: str, home: Path) -> None:
    own = next(machine for machine in MACHINES if machine.name == name)
    network, clock = ClusterNetwork(machine_ip=own.address), SystemClock()
    for command in plan_bridge({}, network):
        sh(f"ip {command}")
    async with ControlPlane(clock) as plane:
        for machine in MACHINES:
            await plane.add(machine.node())
        cache, kernel = Cache(plane.client, clock), KernelChanges(clock)
        pods = PodNetworkConfig(name, home, home / "ipam", network=network)
        parts = (
            *(cache, kernel, PodNetwork(pods, cache, clock, kernel)),
            RouteReconciler(RouteReconcilerConfig(name, network, is_host=True), cache, clock, kernel),
            Proxy(ProxyConfig(RuleConfig(NodeView(name), node_ip=own.address)), cache, clock, kernel),
        )
        await asyncio.gather(*(part.run() for part in parts))


def ask(netns: str, *question: str) -> float:
    command = (
        "taskset",
        "-c",
        "0",
        "ip",
        "netns",
        "exec",
        netns,
        sys.executable,
        "-m",
        "tools.benchmarks.network.traffic",
        *question,
    )
    return float(subprocess.run(command, check=True, capture_output=True, text=True).stdout)


def measure_links(rounds: int) -> Iterator[Measurement]:
    """The best of many short tries counts, as other work on this machine only slows them. A link without a limit is as
    fast as the processor copies bytes, and shows what the way to a pod costs it."""
    with tempfile.TemporaryDirectory() as folder, machines(Path(folder)):
        for machine, way, lost, lost_unlimited in (
            (MACHINES[1], "on one link", 10.0, 50.0),
            (MACHINES[2], "behind a router (VXLAN)", 30.0, 50.0),
        ):
            bare_us, pods_us = measure("echo", machine, rounds, min)
            yield Measurement(f"machines {way}: {bare_us:.0f} us round trip; pods", pods_us, "us", 2 * bare_us)
            yield throughput(f"{way}, no limit", machine, rounds, lost_unlimited)
            with limited_link():
                yield throughput(f"{way}, {LINK}", machine, rounds, lost)


def throughput(way: str, machine: Machine, rounds: int, goal: float) -> Measurement:
    bare, pods = measure("send", machine, rounds, max)
    return Measurement(f"machines {way}: {bare:.1f} Gbit/s; pods: {pods:.1f}; lost", 100 * (1 - pods / bare), "%", goal)


def measure(kind: str, machine: Machine, rounds: int, best: Callable[[Iterable[float]], float]) -> tuple[float, float]:
    """The best result between the machines themselves, and between their pods; tries take turns."""
    here = MACHINES[0]
    pairs = ((here.netns, machine.address), (here.pod_netns, machine.pod))
    tries = [[ask(netns, kind, address) for netns, address in pairs] for _ in range(TRIES * rounds)]
    return best(each[0] for each in tries), best(each[1] for each in tries)


@contextmanager
def limited_link() -> Iterator[None]:
    device = f"dev eth0 root tbf rate {LINK} burst 1mb latency 5ms"
    sh(f"tc -n {MACHINES[0].netns} qdisc add {device}")
    try:
        yield
    finally:
        sh(f"tc -n {MACHINES[0].netns} qdisc delete {device}")


if __name__ == "__main__":
    asyncio.run(run_agent(sys.argv[1], Path(sys.argv[2])))

"""The node's network on a real kernel, in network namespaces of the test; nothing outside them is changed."""

import asyncio
import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.core import NODE, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.meta import Object
from kajitori.client.cache import Cache
from kajitori.kit.clock import SystemClock
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.cni import CONFLIST, PodNetwork, PodNetworkConfig, conflist
from kajitori.network.podnet.host import prepare_host
from kajitori.network.podnet.link_repair import LinkReconciler
from kajitori.network.podnet.pod_routes import RouteReconciler, RouteReconcilerConfig
from kajitori.network.podnet.removal import remove_all
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.proxy import Proxy, ProxyConfig
from kajitori.network.proxy.rules import RuleConfig, compile_rules, compile_service
from tests.support.cluster.fixed_api import FixedApi, eventually, sh
from tests.support.cluster.one_node import in_own_namespaces
from tools.harness.cluster import LIMIT_S

CNI_BIN = Path("/usr/lib/cni")

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("nft", str(CNI_BIN / "bridge")),
]


SERVER = """
import socket, socketserver, sys, threading
name = sys.argv[1].encode()
class Tcp(socketserver.StreamRequestHandler):
    def handle(self):
        self.rfile.readline()
        body = name + b" " + self.client_address[0].encode()
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n" % len(body) + body)
class Udp(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(name, self.client_address)
socketserver.ThreadingTCPServer.allow_reuse_address = True
udp = socketserver.UDPServer(("", 8080), Udp)
threading.Thread(target=udp.serve_forever, daemon=True).start()
server = socketserver.ThreadingTCPServer(("", 8080), Tcp)
print("up", flush=True)
server.serve_forever()
"""


class TwoNodes:
    """Two nodes, pods made by the real CNI plugins, and in each a server that responds with its name and the
    client's."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.network = ClusterNetwork()
        self.api = FixedApi()
        self.pods: dict[str, str] = {}
        self.servers: list[subprocess.Popen[str]] = []

    def add_pod(self, name: str, node: int) -> str:
        netns = f"pod-{name}"
        sh(f"ip netns add {netns} && ip -n {netns} link set lo up")
        document = conflist([f"10.244.{node - 1}.0/24"], self.directory / f"ipam-{node}", 1500)
        bridge = {"cniVersion": document["cniVersion"], "name": document["name"], **document["plugins"][0]}
        where = f"nsenter --net=/run/netns/kajitori-node-{node}" if node > 1 else ""
        result = sh(
            f"{where} {CNI_BIN}/bridge",
            stdin=json.dumps(bridge),
            CNI_COMMAND="ADD",
            CNI_CONTAINERID=name,
            CNI_NETNS=f"/run/netns/{netns}",
            CNI_IFNAME="eth0",
            CNI_PATH=str(CNI_BIN),
        )
        self.pods[name] = json.loads(result)["ips"][0]["address"].split("/")[0]
        self.start_server(name, netns)
        return self.pods[name]

    def start_server(self, name: str, netns: str = "") -> None:
        where = ["nsenter", f"--net=/run/netns/{netns}"] if netns else []
        server = subprocess.Popen([*where, sys.executable, "-c", SERVER, name], stdout=subprocess.PIPE, text=True)
        assert server.stdout is not None
        assert server.stdout.readline() == "up\n"
        self.servers.append(server)

    def add_service(self, name: str, ip: str, *pods: str, protocol: str = "TCP", **spec: Any) -> None:
        ports = [{"port": 80, "protocol": protocol, "targetPort": 8080, **spec.pop("port", {})}]
        self.api.put(
            SERVICE,
            {
                "metadata": {"namespace": "default", "name": name},
                "spec": {"clusterIP": ip, "clusterIPs": [ip], "ports": ports, **spec},
            },
        )
        self.set_endpoints(name, *pods, protocol=protocol)

    def set_endpoints(self, name: str, *pods: str, protocol: str = "TCP") -> None:
        endpoints = [
            {"addresses": [self.pods[p]], "nodeName": "node-2" if self.pods[p].startswith("10.244.1.") else "node-1"}
            for p in pods
        ]
        self.api.put(
            ENDPOINT_SLICE,
            {
                "metadata": {"namespace": "default", "name": name, "labels": {"kubernetes.io/service-name": name}},
                "addressType": "IPv4",
                "ports": [{"port": 8080, "protocol": protocol}],
                "endpoints": endpoints,
            },
        )

    def rules(self, node: str) -> str:
        objects = self.api.objects.items()
        services = [o for key, o in objects if key[0] == SERVICE.plural]
        slices = [o for key, o in objects if key[0] == ENDPOINT_SLICE.plural]
        return compile_rules(services, slices, RuleConfig(NodeView(node)))

    @staticmethod
    def ask(target: str, netns: str = "", timeout_s: int = 30) -> str:
        """The response of the server behind a target, requested from a namespace; after a failure, curl's exit code."""
        where = ["nsenter", f"--net=/run/netns/{netns}"] if netns else []
        asking = ["curl", "-s", "-m", str(timeout_s), f"http://{target}/"]
        done = subprocess.run([*where, *asking], capture_output=True, text=True)
        return done.stdout or f"curl {done.returncode}"

    async def responds(self, target: str, netns: str = "", times: int = 12) -> set[str]:
        found = set()
        for _ in range(times):
            found.add((await asyncio.to_thread(self.ask, target, netns)).split(" ")[0])
        return found


def services() -> str:
    return sh("nft list table ip kajitori-proxy")


@contextmanager
def two_nodes(directory: Path) -> Iterator[TwoNodes]:
    made = TwoNodes(directory)
    try:
        yield made
    finally:
        for server in made.servers:
            server.kill()
            server.wait()


def test_services_work_from_pods_hosts_and_other_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        with two_nodes(tmp_path) as w:
            await prepare_host(w.network, 2)
            for number, name in ((1, "node-1"), (2, "node-2")):
                address = {"type": "InternalIP", "address": w.network.node_ip(number)}
                cidr = f"10.244.{number - 1}.0/24"
                node = {"metadata": {"name": name}, "spec": {"podCIDR": cidr}, "status": {"addresses": [address]}}
                w.api.put(NODE, node)
            await settle_second_node(w)
            clock = SystemClock()
            cache = Cache(w.api, clock)  # type: ignore[arg-type]
            kernel = KernelChanges(clock)
            config = PodNetworkConfig("node-1", tmp_path / "net.d", tmp_path / "ipam")
            pod_network = PodNetwork(config, cache, clock, kernel)
            routes = RouteReconciler(RouteReconcilerConfig("node-1"), cache, clock, kernel)
            proxy = Proxy(ProxyConfig(RuleConfig(NodeView("node-1"))), cache, clock, kernel)
            links = LinkReconciler(w.network, 1, lambda: (1, 2), kernel, clock)
            parts = (cache, kernel, pod_network, routes, proxy, links)
            tasks = [asyncio.create_task(part.run()) for part in parts]
            await eventually((tmp_path / "net.d" / CONFLIST).exists, "the conflist")
            await asyncio.wait_for(proxy.synced.wait(), LIMIT_S)
            for name, number in (("a", 1), ("b", 1), ("c", 2)):
                w.add_pod(name, number)
            await check_reach(w)
            await check_policies(w)
            await check_host_asks_itself(w)
            await check_udp(w)
            await check_silence_of_a_dead_dns_server()
            await check_host_port(w)
            await check_one_that_the_kernel_rejects(w, monkeypatch)
            await check_what_others_undo(w)
            tasks = await check_restart(w, tasks, clock)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            assert "10.96.0.20 . tcp . 80" in services(), "rules outlive the agent"
        await check_removal(w)

    in_own_namespaces(main)


async def settle_second_node(w: TwoNodes) -> None:
    """Do from outside what the second node's own process would do."""
    inside = "ip netns exec kajitori-node-2"
    sh(f"{inside} sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.route_localnet=1")
    sh(f"{inside} ip route add 10.244.0.0/24 via 10.89.0.1")
    sh(f"{inside} ip link add cni-kajitori type bridge nf_call_iptables 1")


async def check_reach(w: TwoNodes) -> None:
    w.add_service("web", "10.96.0.20", "a", "b", "c", type="NodePort", port={"nodePort": 30080})
    w.add_service("self", "10.96.0.21", "a")
    w.add_service("none", "10.96.0.22")
    sh("ip netns exec kajitori-node-2 nft -f -", stdin=w.rules("node-2"))
    await eventually(lambda: "10.96.0.22" in services(), "rules of three Services")
    everyone = {"a", "b", "c"}
    assert await w.responds("10.96.0.20", "pod-a", 30) == everyone, "from a pod, itself among the endpoints"
    assert await w.responds("10.96.0.20", "pod-c", 30) == everyone, "from a pod of the other node"
    assert await w.responds("10.96.0.20", times=30) == everyone, "from the host"
    assert await w.responds("10.96.0.20", "kajitori-node-2", 30) == everyone, "from the other node"
    assert await w.responds("10.96.0.21", "pod-a", 3) == {"a"}, "a pod reaches itself through its Service"
    assert await w.responds("127.0.0.1:30080", times=30) == everyone, "node port on loopback"
    assert await w.responds("10.89.0.1:30080", "kajitori-node-2", 30) == everyone, "node port from another node"
    assert await w.responds("10.89.0.2:30080", times=30) == everyone, "node port of the other node"
    client = w.ask("10.96.0.21", "pod-b").split(" ")[1]
    assert client == w.pods["b"], "a pod's address is kept inside the cluster"
    for netns in ("", "pod-b", "kajitori-node-2"):
        assert w.ask("10.96.0.22", netns) == "curl 7", "a Service without endpoints refuses"
        assert w.ask("10.96.0.21:81", netns) == "curl 7", "a Service refuses at a port that it lacks"
        assert w.ask("10.96.77.77", netns, timeout_s=1) == "curl 28", "an address of no Service says nothing"


async def check_policies(w: TwoNodes) -> None:
    w.add_service("sticky", "10.96.0.30", "a", "b", "c", sessionAffinity="ClientIP")
    w.add_service("near", "10.96.0.31", "a", "c", internalTrafficPolicy="Local")
    w.add_service(
        "outer", "10.96.0.32", "b", "c", type="NodePort", externalTrafficPolicy="Local", port={"nodePort": 30081}
    )
    w.add_service("external", "10.96.0.33", "b", externalIPs=["203.0.113.9"])
    await eventually(lambda: "203.0.113.9 . tcp . 80 : goto ext-" in services(), "rules of the policies")
    assert len(await w.responds("10.96.0.30", "pod-b", 10)) == 1, "a client stays with its endpoint"
    assert await w.responds("10.96.0.31", "pod-b", 10) == {"a"}, "only this node's endpoint"
    assert await asyncio.to_thread(w.ask, "10.89.0.1:30081", "kajitori-node-2") == "b 10.89.0.2", "address kept"
    assert await w.responds("203.0.113.9", "pod-a", 2) == {"b"}, "external address"
    sh("ip netns exec kajitori-node-2 nft -f -", stdin=w.rules("node-2"))
    assert await w.responds("10.89.0.2:30081", "pod-a", 6) == {"c"}, "from another node's pod, only where it asked"


async def check_host_asks_itself(w: TwoNodes) -> None:
    """The host reaches its own Service from an address that it never loses, as the agent must reach the API server."""
    w.start_server("host")
    w.pods["host"] = "10.89.0.1"
    w.add_service("own", "10.96.0.34", "host")
    await eventually(lambda: "10.96.0.34 . 80 . 0" in services(), "rules of the host's own Service")
    sh("ip address add 192.0.2.1/32 dev lo")
    assert w.ask("10.89.0.1:8080") == "host 10.89.0.1"
    assert w.ask("10.96.0.34") == "host 10.89.0.1"
    sh("ip address delete 192.0.2.1/32 dev lo")


async def check_one_that_the_kernel_rejects(w: TwoNodes, monkeypatch: pytest.MonkeyPatch) -> None:
    """A Service that our checks accept but the kernel rejects loses its own rules, but no other Service does."""

    def compile_strangely(service: Object, *rest: Any) -> Ruleset:
        strange = service["metadata"]["name"] == "strange"
        return Ruleset({"svc-strange": ("no rule",)}) if strange else compile_service(service, *rest)

    monkeypatch.setattr("kajitori.network.proxy.services.compile_service", compile_strangely)
    w.add_service("strange", "10.96.0.50", "a")
    w.add_service("after", "10.96.0.51", "a")
    await eventually(lambda: "10.96.0.51 . 80 . 0" in services(), "the Service after a refused one")
    assert await w.responds("10.96.0.51", "pod-b", 2) == {"a"}


async def check_udp(w: TwoNodes) -> None:
    w.add_service("dns", "10.96.0.40", "a", protocol="UDP")
    await eventually(lambda: "10.96.0.40 . 80 . 0" in services(), "the UDP Service")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(30)
        client.connect(("10.96.0.40", 80))
        client.send(b"who")
        assert client.recv(100) == b"a"
        client.settimeout(0.5)
        w.set_endpoints("dns", "b", protocol="UDP")

        def responses_b() -> bool:
            try:
                client.send(b"who")
                return client.recv(100) == b"b"
            except OSError:
                return False

        await eventually(responses_b, "one client's flow moves to the endpoint that is left")


async def check_silence_of_a_dead_dns_server() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(0.3)
        for port, expected in ((10053, TimeoutError), (53, ConnectionRefusedError)):
            client.connect(("10.89.0.1", port))
            client.send(b"anyone?")
            with pytest.raises(expected):
                client.recv(100)


async def check_host_port(w: TwoNodes) -> None:
    """Call the second plugin of the conflist, as the container runtime does."""
    document = conflist(["10.244.0.0/24"], w.directory / "ipam-1", 1500)
    mappings = [{"hostPort": 18080, "containerPort": 8080, "protocol": "tcp"}]
    portmap = {
        "cniVersion": document["cniVersion"],
        "name": document["name"],
        **document["plugins"][1],
        "runtimeConfig": {"portMappings": mappings},
        "prevResult": {"cniVersion": document["cniVersion"], "ips": [{"address": f"{w.pods['b']}/24", "interface": 0}]}
        | {"interfaces": [{"name": "eth0", "sandbox": "/run/netns/pod-b"}]},
    }
    environment = {
        "CNI_CONTAINERID": "b",
        "CNI_NETNS": "/run/netns/pod-b",
        "CNI_IFNAME": "eth0",
        "CNI_PATH": str(CNI_BIN),
    }
    sh(f"{CNI_BIN}/portmap", stdin=json.dumps(portmap), CNI_COMMAND="ADD", **environment)
    for target, netns in (
        ("127.0.0.1", ""),
        ("10.89.0.1", ""),
        ("10.89.0.1", "kajitori-node-2"),
        ("10.89.0.1", "pod-b"),
    ):
        assert await w.responds(f"{target}:18080", netns, 2) == {"b"}, (
            f"host port of {target} from {netns or 'the host'}"
        )
    sh(f"{CNI_BIN}/portmap", stdin=json.dumps(portmap), CNI_COMMAND="DEL", **environment)
    assert "CNI-HOSTPORT" in sh("nft list ruleset"), "the plugin leaves chains, which only a purge removes"


FURTHER_CHAIN = """
table inet others {
  chain forward { type filter hook forward priority filter; policy accept; ct state established accept; jump rest; }
  chain rest { tcp dport 22 accept; counter drop; }
}
"""


async def check_what_others_undo(w: TwoNodes) -> None:
    """The network recovers from `systemctl restart nftables`, an enabled firewall, and deleted links and routes."""
    sh("nft flush ruleset")
    sh("iptables -P INPUT DROP && iptables -P FORWARD DROP")
    sh("ip route delete 10.244.1.0/24 && ip link delete kajitori-n2")
    await eventually(lambda: "10.96.0.21" in sh("nft list ruleset"), "rules of Services")
    await eventually(lambda: "masquerade fully-random" in sh("nft list ruleset"), "masquerading")
    await eventually(lambda: sh("iptables -S").count("--comment kajitori") == 8, "a way through the firewall")
    await eventually(lambda: "10.244.1.0/24 via 10.89.0.2" in sh("ip route"), "the route to the other node's pods")
    assert await w.responds("10.96.0.21", "pod-b", 2) == {"a"}
    assert await w.responds(f"{w.pods['c']}:8080", "pod-a", 2) == {"c"}
    sh("iptables -P INPUT ACCEPT && iptables -P FORWARD ACCEPT")
    sh("nft -f -", stdin=FURTHER_CHAIN)
    await eventually(lambda: "kajitori" in sh("nft list chain inet others forward"), "a way past a chain that drops")
    assert await w.responds("10.96.0.21", "pod-b", 2) == {"a"}
    sh("nft delete table inet others")


async def check_restart(w: TwoNodes, tasks: list[asyncio.Task[None]], clock: SystemClock) -> list[asyncio.Task[None]]:
    """A new process takes over the existing rules: clients keep their servers, and wrong rules are repaired."""
    before = await w.responds("10.96.0.30", "pod-b", 3)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    assert await w.responds("10.96.0.21", "pod-b", 2) == {"a"}, "traffic flows without the agent"
    w.set_endpoints("self", "b")
    cache = Cache(w.api, clock)  # type: ignore[arg-type]
    proxy = Proxy(ProxyConfig(RuleConfig(NodeView("node-1"))), cache, clock)
    tasks = [asyncio.create_task(part.run()) for part in (cache, proxy)]
    await asyncio.wait_for(proxy.synced.wait(), LIMIT_S)
    assert await w.responds("10.96.0.21", "pod-a", 3) == {"b"}
    assert await w.responds("10.96.0.30", "pod-b", 6) == before
    return tasks


async def check_removal(w: TwoNodes) -> None:
    await remove_all(w.network)
    await remove_all(w.network)
    left = sh("ip link show; ip netns; nft list ruleset; ip route")
    assert "kajitori" not in left
    assert "CNI" not in left

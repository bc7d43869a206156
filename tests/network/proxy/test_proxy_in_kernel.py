"""The proxy with a real kernel: where the datagrams of a client go that keeps its socket."""

import select
import socket
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress

import pytest

from kajitori.api.kinds.core import EVENT, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.client.cache import Cache
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.nodes.configurations import component_ports
from kajitori.network.kernel.conntrack import Flow, delete_udp_flows
from kajitori.network.layout import VXLAN_PORT
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.proxy import Proxy, ProxyConfig
from kajitori.network.proxy.rules import RuleConfig
from kajitori.network.proxy.udp_flows import is_stale
from tests.support.doubles import running
from tests.support.network.namespace import Reconciling
from tools.harness.fakes.cluster import ControlPlane

NODE, CLUSTER_IP = "192.0.2.1", "10.96.0.7"
VXLAN_HEADER = bytes.fromhex("08000000 00000100")
FIREWALL = """flush ruleset; add table ip host; add chain ip host input { type filter hook input priority 0; }
add rule ip host input ct state established accept; add chain ip host out { type nat hook output priority 0; }"""


class Node:
    """A node whose own ports are the endpoints."""

    def __init__(self, namespace, plane, sockets):
        self.namespace, self.plane, self._sockets = namespace, plane, sockets
        self.kernel, self._servers = Reconciling(), []
        self.kernel.clock = plane.virtual

    @asynccontextmanager
    async def proxy(self, **options):
        cache, config = Cache(self.plane.client, self.plane.clock), ProxyConfig(RuleConfig(NodeView("one")), **options)
        self.running = Proxy(config, cache, self.plane.clock, self.kernel, self.plane.client)
        async with running(cache.run(), self.kernel.track(self.running)):
            await self.kernel.settle()
            await self.running.synced.wait()
            await self.kernel.settle()
            yield

    async def add(self, name="log", target=7000, port=514, cluster_ip=CLUSTER_IP, node_port=None, **spec):
        """Add a UDP Service. Without a `target`, it has no endpoint."""
        metadata = {"name": name, "namespace": "default", "labels": {"kubernetes.io/service-name": name}}
        spec |= {"clusterIP": cluster_ip, "ports": [{"port": port, "protocol": "UDP", "nodePort": node_port}]}
        await self.plane.client.create(SERVICE, {"metadata": metadata, "spec": spec})
        if target:
            self._servers.append(self._socket())
            self._servers[-1].bind((NODE, target))
            piece = {"ports": [{"name": "", "port": target, "protocol": "UDP"}], "endpoints": [{"addresses": [NODE]}]}
            await self.plane.client.create(ENDPOINT_SLICE, {"metadata": metadata, "addressType": "IPv4", **piece})
        await self.kernel.settle()

    async def balance(self, name, address):
        status = {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}
        await self.plane.client.patch(SERVICE, name, status, "default", subresource="status")
        await self.kernel.settle()

    def _socket(self):
        return self._sockets.enter_context(self.namespace.socket(kind=socket.SOCK_DGRAM))

    def client(self, *destination):
        """Return a function that sends a datagram, and returns the port that gets it, "rejected" or "lost"."""
        client = self._socket()
        client.settimeout(10)
        client.connect(destination)

        def send():
            with suppress(PermissionError):
                client.send(b"?")
            for each in select.select([*self._servers, client], [], [], 0.2)[0]:
                with suppress(ConnectionRefusedError):
                    each.sendto(*each.recvfrom(1))
                    client.recv(1)
                    return each.getsockname()[1]
                return "rejected"
            return "lost"

        return send


@asynccontextmanager
async def new_node(namespace):
    namespace.require(f"ip link add lan up type bridge; ip address add {NODE}/24 dev lan; ip route add default dev lan")
    namespace.sh(f"nft '{FIREWALL}'")
    async with ControlPlane() as plane:
        status = {"addresses": [{"type": "InternalIP", "address": NODE}]}
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}, "status": status})
        with ExitStack() as sockets:
            yield Node(namespace, plane, sockets)


async def test_a_client_that_sent_before_its_node_port_existed_gets_through(namespace):
    async with new_node(namespace) as node, node.proxy():
        send = node.client(NODE, 30514)
        assert send() == "rejected"
        await node.add(type="NodePort", node_port=30514)
        assert send() == 7000


async def test_only_a_flow_that_began_during_a_firewall_reload_is_deleted(namespace):
    async with new_node(namespace) as node, node.proxy():
        await node.add()
        earlier, send = node.client(CLUSTER_IP, 514), node.client(CLUSTER_IP, 514)
        assert earlier() == 7000
        namespace.sh(f"nft '{FIREWALL}'")
        assert send() == "lost"
        await node.kernel.settle(after_event=True)
        assert (send(), earlier(), node.running._numbers.forgotten_flows) == (7000, 7000, 1)


@pytest.mark.parametrize("resource", [SERVICE, ENDPOINT_SLICE], ids=lambda each: each.kind)
@pytest.mark.parametrize("is_running", [True, False])
async def test_flows_end_with_their_service_or_its_last_endpoint(namespace, resource, is_running):
    async with new_node(namespace) as node, AsyncExitStack() as proxy:
        await proxy.enter_async_context(node.proxy())
        await node.add(type="NodePort", node_port=30514)
        clients = node.client(CLUSTER_IP, 514), node.client(NODE, 30514)
        assert [send() for send in clients] == [7000, 7000]
        if not is_running:
            await proxy.aclose()
        await node.plane.client.delete(resource, "log", "default")
        await (node.kernel.settle() if is_running else proxy.enter_async_context(node.proxy()))
        assert 7000 not in [send() for send in clients]


@pytest.mark.parametrize("port", [VXLAN_PORT, 7000, 30514], ids=["tunnel", "endpoint", "node port"])
async def test_a_flow_that_is_masqueraded_to_a_port_in_use_gets_its_response(namespace, port):
    async with new_node(namespace) as node, node.proxy():
        await node.add(type="NodePort", node_port=30514)
        # Masquerading picks a random port, so one flow in 64,000 gets this one.
        rule = f"type nat hook postrouting priority 0; udp dport 7000 masquerade to :{port};"
        namespace.sh(f"nft 'table ip chance {{ chain leaving {{ {rule} }}; }}'")
        assert node.client(CLUSTER_IP, 514)() == 7000


async def test_the_tunnel_is_not_tracked_but_a_service_with_its_port_is(namespace):
    async with new_node(namespace) as node, node.proxy():
        await node.add(port=VXLAN_PORT)
        with namespace.socket(kind=socket.SOCK_DGRAM) as sender:
            for address in (NODE, "192.0.2.2", CLUSTER_IP):
                sender.sendto(VXLAN_HEADER, (address, VXLAN_PORT))
        flows = []
        delete_udp_flows(flows.append)
        assert [(flow.destination, flow.responder) for flow in flows] == [((CLUSTER_IP, VXLAN_PORT), (NODE, 7000))]


def test_a_flow_to_the_same_port_of_another_machine_is_kept():
    for responder in (("192.0.2.2", 30514), ("10.244.0.9", 514)):
        assert not is_stale({("", 30514): frozenset()}, {NODE}, Flow(17, ("192.0.2.2", 30514), responder))


async def test_a_service_without_endpoints_does_not_reject_the_traffic_of_another(namespace):
    async with new_node(namespace) as node, node.proxy():
        await node.add(target=53)
        await node.add("blocker", None, 53, "10.96.0.8", externalIPs=[NODE])
        assert (node.client(CLUSTER_IP, 514)(), node.client(NODE, 53)()) == (53, "rejected")


@pytest.mark.parametrize("target", [None, 7000])
async def test_no_service_takes_the_traffic_of_cluster_dns(namespace, target):
    async with new_node(namespace) as node, node.proxy(components=component_ports(ClusterRecord())):
        await node.add("dns", 10053, 53, "10.96.0.10")
        assert node.client("10.96.0.10", 53)() == 10053
        await node.add("a", target, 10053, externalIPs=[NODE])
        await node.add("b", target and 7001, 53, "10.96.0.8", type="LoadBalancer")
        await node.balance("b", "10.96.0.10")
        assert node.client("10.96.0.10", 53)() == node.client(NODE, 10053)() == 10053
        assert node.running._numbers.forgotten_flows == 0
        events = (await node.plane.client.list(EVENT)).items
        assert sorted(each["message"].partition(",")[0] for each in events if each["reason"] == "PortTaken") == [
            f"port 10053/UDP of {NODE} belongs to the DNS server",
            "port 53/UDP of 10.96.0.10 belongs to the DNS server",
        ]


@pytest.mark.parametrize(("target", "inside"), [(None, "rejected"), (7000, 7000)])
async def test_a_client_outside_the_source_ranges_gets_no_response(namespace, target, inside):
    async with new_node(namespace) as node, node.proxy():
        await node.add(target=target, type="LoadBalancer", externalIPs=[NODE])
        await node.balance("log", NODE)
        for allowed, result in (("198.51.100.0/24", "lost"), ("192.0.2.0/24", inside)):
            await node.plane.client.patch(SERVICE, "log", {"spec": {"loadBalancerSourceRanges": [allowed]}}, "default")
            await node.kernel.settle()
            assert node.client(NODE, 514)() == result


@pytest.mark.parametrize("policy", ["Cluster", "Local"])
async def test_an_internal_service_is_not_served_at_a_public_address(namespace, policy):
    public = "192.88.99.1"  # exists only in this test's namespace
    marked = {"metadata": {"annotations": {"kajitori.io/internal": "true"}}}
    async with new_node(namespace) as node, node.proxy():
        namespace.sh(f"ip address add {public}/32 dev lan")
        await node.add(type="NodePort", node_port=30514, externalIPs=[public], externalTrafficPolicy=policy)
        places = (CLUSTER_IP, 514), (NODE, 30514), (public, 30514), (public, 514)
        assert [node.client(*each)() for each in places] == [7000] * 4
        await node.plane.client.patch(SERVICE, "log", marked, "default")
        await node.kernel.settle()
        assert [node.client(*each)() for each in places] == [7000, 7000, "lost", "lost"]

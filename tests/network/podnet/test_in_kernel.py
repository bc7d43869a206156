"""The links and routes that the kernel has after setup, repair and removal."""

import base64
import json
import socket
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.objects.machines import MACHINE_IP
from kajitori.client.cache import Cache
from kajitori.network.errors import NetworkError
from kajitori.network.kernel import netns
from kajitori.network.kernel.command import nft
from kajitori.network.kernel.conntrack import delete_udp_flows
from kajitori.network.kernel.links import observe_destinations, observe_links
from kajitori.network.kernel.netns import netns_names
from kajitori.network.kernel.sysctl_record import RECORD
from kajitori.network.layout import POD_BRIDGE, VXLAN_DEVICE, ClusterNetwork, uplink_of
from kajitori.network.podnet import cni, cni_results, host, link_repair, removal
from kajitori.network.podnet.cni import CONFLIST, PodNetwork, PodNetworkConfig
from kajitori.network.podnet.cni_results import read_results
from kajitori.network.podnet.firewall import open_firewall
from kajitori.network.podnet.host import prepare_host
from kajitori.network.podnet.link_repair import LinkReconciler
from kajitori.network.podnet.machine_address import outside_address
from kajitori.network.podnet.masquerade import Masquerade
from kajitori.network.podnet.next_hop import observe_ways
from kajitori.network.podnet.pod_routes import RouteReconciler, RouteReconcilerConfig
from kajitori.network.podnet.removal import remove_all, remove_node_network, remove_pod_networks
from tests.support.cluster.fixed_api import FixedApi
from tests.support.doubles import running, stub, write_files
from tests.support.network.namespace import Reconciling

NETWORK = ClusterNetwork()
LAN = """ip link add lan mtu 1400 type veth peer name peer; ip link set lan up; ip link set peer up
ip address add 192.0.2.1/24 dev lan; ip route add 198.51.100.0/24 via 192.0.2.254"""


@pytest.fixture(autouse=True)
def files(namespace, tmp_path, monkeypatch):
    """Sysctls and mounts, which this process would change itself, are left out."""
    for module in (netns, link_repair):
        monkeypatch.setattr(module, "NETNS_DIRECTORY", namespace.root / "run/netns")
    for module in (cni_results, removal):
        monkeypatch.setattr(module, "RESULTS", [tmp_path / "results"])
    monkeypatch.setattr(removal, "RECORD", write_files(tmp_path, {"record": ""}) / "record")
    names = ("apply_sysctls", "begin_record", "restore_sysctls", "tidy_netns_mounts", "forget_netns_mount")
    modules = (host, cni, removal, link_repair)
    return {
        (module, name): stub(monkeypatch, module, name, None)
        for module in modules
        for name in names
        if hasattr(module, name)
    }


def node(name, number, address, machine=""):
    metadata = {"name": name, "annotations": {MACHINE_IP: machine or address}}
    return {
        "metadata": metadata,
        "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
        "status": {"addresses": [{"type": "InternalIP", "address": address}]},
    }


def add_pod(namespace, root, name, address, bridge=POD_BRIDGE):
    """The state that the CNI plugins leave."""
    namespace.sh(f"ip netns add cni-{name}; ip link add {name} type veth peer name eth0 netns cni-{name}")
    namespace.sh(f"ip -n cni-{name} address add {address}/24 dev eth0")
    config = json.dumps({"plugins": [{"type": "bridge", "bridge": bridge, "ipam": {"dataDir": f"/ipam/{name}"}}]})
    links = [{"name": bridge}, {"name": name}, {"name": "eth0", "sandbox": f"{namespace.root}/run/netns/cni-{name}"}]
    result = {
        "config": base64.b64encode(config.encode()).decode(),
        "containerId": name,
        "ifName": "eth0",
        "result": {"interfaces": links},
    }
    write_files(root / "results", {f"kajitori-{name}": json.dumps(result), "kajitori-half": "{"})


async def test_each_node_gets_a_namespace_behind_the_bridge(namespace, files):
    for _ in range(2):
        await prepare_host(NETWORK, 4, vacant=[3])
    assert netns_names() == ["kajitori-node-2", "kajitori-node-4"]
    assert namespace.lines("ip -n kajitori-node-4 route") == {
        "default via 10.89.0.1 dev eth0",
        "10.89.0.0/24 dev eth0 proto kernel scope link src 10.89.0.4",
    }
    assert "10.96.0.0/16 dev kajitori0 scope link src 10.89.0.1" in namespace.lines("ip route")
    files[host, "apply_sysctls"].assert_called_with(families=(4,), record=RECORD)
    for _ in range(2):
        await remove_node_network(2)
    assert [name for name, link in namespace.links().items() if link.get("master") == "kajitori0"] == ["kajitori-n4"]
    assert netns_names() == ["kajitori-node-4"]


async def test_a_network_of_the_host_is_not_taken_over(namespace):
    namespace.sh("ip address add 10.89.0.77/16 dev lo")
    with pytest.raises(NetworkError, match="--node-network"):
        await prepare_host(NETWORK)
    assert "kajitori0" not in namespace.links()


async def test_the_host_restores_what_others_remove(namespace, caplog):
    kernel = Reconciling()
    async with running(kernel.track(LinkReconciler(NETWORK, 1, lambda: [1, 3], kernel, kernel.clock))):
        await kernel.settle()
        before = namespace.lines("ip route")
        for damage in (
            "ip link delete kajitori0",
            "ip route delete 10.96.0.0/16; ip link set kajitori-n3 mtu 1300",
            "",
        ):
            caplog.clear()
            namespace.sh(damage)
            await kernel.settle(after_event=True)
            assert (namespace.lines("ip route"), "restored" in caplog.text) == (before, bool(damage))
    assert (namespace.links()["kajitori-n3"]["mtu"], netns_names(), kernel.subscribers) == (
        1500,
        ["kajitori-node-3"],
        [],
    )


async def test_a_further_node_restores_its_name_address_and_default_route(namespace, monkeypatch, caplog):
    namespace.sh("ip link add eth0 type veth peer name peer")
    monkeypatch.setattr(link_repair, "os", SimpleNamespace(getpid=lambda: namespace.root.parent.name))
    kernel = Reconciling()
    async with running(kernel.track(LinkReconciler(NETWORK, 2, list, kernel, kernel.clock))):
        await kernel.settle()
    assert "default via 10.89.0.1 dev eth0" in namespace.lines("ip -n kajitori-node-2 route")
    assert await observe_destinations() == {"default 4", "10.89.0.0/24"}


async def test_the_pod_bridge_waits_for_the_range_and_gets_its_pods_back(namespace, tmp_path, files):
    api, kernel = FixedApi(), Reconciling()
    cache, config = (
        Cache(api, kernel.clock),
        PodNetworkConfig(
            "node-1", tmp_path, Path("/ipam/web"), write_files(tmp_path, {"bandwidth": ""}), sysctl_record=tmp_path
        ),
    )
    api.put(NODE, node("node-1", 1, "10.89.0.1") | {"spec": {}})
    async with running(cache.run(), kernel.track(PodNetwork(config, cache, kernel.clock, kernel), "_keep_host")):
        await kernel.settle()
        assert not (tmp_path / CONFLIST).exists() and "masquerade" in namespace.sh("nft list tables")
        api.put(NODE, node("node-1", 1, "10.89.0.1"))
        await kernel.settle()
        bridge, *others = json.loads((tmp_path / CONFLIST).read_text())["plugins"]
        assert (bridge["mtu"], bridge["ipam"]) == (
            1500,
            {"type": "host-local", "ranges": [[{"subnet": "10.244.1.0/24"}]], "dataDir": "/ipam/web"},
        )
        assert others == [
            {"type": "portmap", "capabilities": {"portMappings": True}, "snat": True},
            {"type": "bandwidth", "capabilities": {"bandwidth": True}},
        ]
        add_pod(namespace, tmp_path, "web", "10.244.1.2")
        namespace.sh(
            "ip link set cni-kajitori down mtu 1300; ip address add 10.1.0.1/24 dev cni-kajitori; nft flush ruleset"
        )
        await kernel.settle(after_event=True)
    links = namespace.links("-4") | {"web": namespace.links()["web"]}
    assert [each["local"] for each in links[POD_BRIDGE]["addr_info"]] == ["10.244.1.1"]
    assert (links[POD_BRIDGE]["mtu"], links["web"]["mtu"], links["web"]["master"]) == (1500, 1500, POD_BRIDGE)
    assert "masquerade" in namespace.sh("nft list tables") and not kernel.subscribers
    files[cni, "apply_sysctls"].assert_called_with(config.tracking, (4,), tmp_path)


async def test_routes_lead_directly_to_neighbours_and_through_the_tunnel_to_others(namespace, caplog):
    namespace.require("ip link add x type vxlan id 9 dstport 9; ip link delete x")
    namespace.sh(LAN)
    await prepare_host(NETWORK)
    api, kernel = FixedApi(), Reconciling()
    machines = {"near": "192.0.2.2", "far": "198.51.100.4", "unreachable": "203.0.113.5"}
    for number in (1, 2):
        api.put(NODE, node(f"node-{number}", number, f"10.89.0.{number}", "192.0.2.1"))
    cache, routes = Cache(api, kernel.clock), partial(namespace.lines, "ip route show proto 171")
    reconciler = RouteReconciler(RouteReconcilerConfig("node-1", is_host=True), cache, kernel.clock, kernel)
    async with running(cache.run(), kernel.track(reconciler)):
        await kernel.settle()
        api.put(SERVICE_CIDR, {"metadata": {"name": "more"}, "spec": {"cidrs": ["10.97.0.0/24"]}})
        await kernel.settle()
        local = {
            "10.244.2.0/24 via 10.89.0.2 dev kajitori0",
            "10.97.0.0/24 dev kajitori0 scope link src 10.89.0.1 metric 4096",
        }
        assert routes() == local
        for number, (name, address) in enumerate(machines.items(), 3):
            api.put(NODE, node(name, number, address))
        await kernel.settle()
        assert routes() - local == {
            "10.244.3.0/24 via 192.0.2.2 dev lan",
            "10.244.4.0/24 via 198.51.100.4 dev kajitori-vxlan onlink",
        }
        assert namespace.links()[VXLAN_DEVICE]["mtu"] == 1400 - 50 and "203.0.113.5" in caplog.text
        assert namespace.lines(f"ip -4 neighbour show dev {VXLAN_DEVICE}; bridge fdb show dev {VXLAN_DEVICE}") == {
            "198.51.100.4 lladdr 0a:58:c6:33:64:04 PERMANENT",
            "0a:58:c6:33:64:04 dst 198.51.100.4 self permanent",
        }
        done = len(namespace.calls())
        await kernel.settle(after_event=True)
        assert {"-json" in each for each in namespace.calls()[done:]} == {True}, "a correct state is only read"
        for name, address in machines.items():
            api.put(NODE, node(name, 0, address) | {"spec": {}})
        await kernel.settle()
    assert routes() == local and VXLAN_DEVICE not in namespace.links()


async def test_with_an_interface_cluster_traffic_cannot_take_another_route(namespace):
    namespace.sh(f"{LAN}; ip route add default via 192.0.2.254")
    table = Masquerade(ClusterNetwork(interface="vpn"))
    assert [await table.keep(each) for each in ([], ["192.0.2.2"], ["192.0.2.2"])] == [True, True, False]
    with namespace.socket(kind=socket.SOCK_DGRAM) as sender:
        sender.sendto(b"", ("192.0.2.2", 53))
        for target in (("10.244.3.1", 53), ("10.89.0.2", 53), ("192.0.2.2", 8472)):
            with pytest.raises(PermissionError):
                sender.sendto(b"", target)
    assert {
        f"ip daddr 192.0.2.2 tcp {side} {{ 2379, 2380, 6443, 10250 }} drop" for side in ("sport", "dport")
    } < namespace.lines("nft list ruleset")


async def test_a_udp_flow_that_left_without_masquerading_is_deleted(namespace):
    namespace.sh(f"{LAN}; ip route add default via 192.0.2.254; ip address add 10.244.0.5/32 dev lo")
    namespace.require("iptables -A OUTPUT -m conntrack --ctstate NEW")
    with namespace.socket(kind=socket.SOCK_DGRAM) as pod, namespace.socket(kind=socket.SOCK_DGRAM) as host:
        pod.bind(("10.244.0.5", 0))
        for sender, target in ((pod, "192.0.2.2"), (pod, "10.244.1.2"), (host, "192.0.2.3")):
            sender.sendto(b"", (target, 53))
        await Masquerade(ClusterNetwork()).keep()
        pod.sendto(b"", ("192.0.2.4", 53))
        await Masquerade(ClusterNetwork()).keep()
    flows = []
    delete_udp_flows(flows.append)
    assert {each.destination[0] for each in flows} == {"10.244.1.2", "192.0.2.3", "192.0.2.4"}


async def test_the_outside_address_is_the_source_of_the_best_default_route(namespace):
    namespace.sh(f"{LAN}; ip address add 192.0.2.9/24 dev lan")
    for route, address in (
        ("10.0.0.0/8", ""),
        ("default metric 1", "192.0.2.1"),
        ("default src 192.0.2.9", "192.0.2.9"),
    ):
        namespace.sh(f"ip route add {route} via 192.0.2.254")
        assert await outside_address() == address


async def test_only_the_pods_of_one_node_lose_their_network(namespace, tmp_path):
    for name in ("own", "other"):
        add_pod(namespace, tmp_path, name, "10.244.1.2")
    await remove_pod_networks(list(read_results(Path("/ipam/own"))))
    assert (netns_names(), {"own", "other"} & namespace.links().keys()) == (["cni-other"], {"other"})
    assert not (tmp_path / "results/kajitori-own").exists()


async def test_a_removal_leaves_exactly_what_others_have_made(namespace, tmp_path, files):
    add_pod(namespace, tmp_path, "podman", "10.88.0.2", bridge="podman0")
    namespace.sh(f"{LAN}; ip netns add other; iptables -P FORWARD DROP; iptables -t nat -A OUTPUT -j RETURN")
    state = partial(namespace.lines, "ip route; ls /run/netns; nft --stateless list ruleset")
    before = state()
    await prepare_host(NETWORK, 2)
    await Masquerade(NETWORK).keep()
    await open_firewall(NETWORK)
    add_pod(namespace, tmp_path, "own", "10.244.1.2")
    namespace.sh("ip route add 10.244.3.0/24 via 192.0.2.2 proto 171; touch /run/netns/cni-dead")
    namespace.sh("iptables -t nat -N CNI-HOSTPORT-DNAT; iptables -t nat -A OUTPUT -j CNI-HOSTPORT-DNAT")
    write_files(tmp_path / "results", {"cni-loopback-own": '"io.kajitori.a"', "cni-loopback-other": ""})
    (vanishing := tmp_path / "results/cni-loopback-vanishing").symlink_to("deleted by another runtime")
    assert (await remove_all(), state()) == (None, before)
    vanishing.unlink()
    assert [path.name for path in (tmp_path / "results").iterdir()] == ["cni-loopback-other"]
    assert not (tmp_path / "record").exists()
    files[removal, "restore_sysctls"].assert_called_once_with(NETWORK, has_rules=True)


async def test_a_failed_step_of_a_removal_does_not_prevent_the_others(namespace, tmp_path, files):
    await prepare_host(NETWORK)
    files[removal, "tidy_netns_mounts"].side_effect = error = NetworkError()
    with pytest.raises(ExceptionGroup) as group:
        await remove_all()
    assert (
        group.value.exceptions == (error,) and "kajitori0" not in namespace.links() and (tmp_path / "record").exists()
    )


async def test_the_second_family_takes_the_tunnel_even_to_a_neighbour(namespace):
    namespace.require("ip link add x type vxlan id 9 dstport 9; ip address add fd09::1/64 dev x; ip link delete x")
    namespace.sh(LAN)
    network = ClusterNetwork(second=ClusterNetwork("fd01::/48", "fd02::/112", "fd03::/64"))
    await prepare_host(network)
    api, kernel = FixedApi(), Reconciling()
    for number, each in enumerate((node("node-1", 1, "10.89.0.1", "192.0.2.1"), node("near", 2, "192.0.2.2")), 1):
        each["spec"]["podCIDRs"].append(f"fd01:0:0:{number}::/64")
        api.put(NODE, each)
    cache, config = Cache(api, kernel.clock), RouteReconcilerConfig("node-1", is_host=True, network=network)
    async with running(cache.run(), kernel.track(RouteReconciler(config, cache, kernel.clock, kernel))):
        await kernel.settle()
    assert "dev lan" in namespace.sh("ip route show 10.244.2.0/24")
    assert VXLAN_DEVICE in namespace.sh("ip -6 route show fd01:0:0:2::/64")
    assert "dst 192.0.2.2" in namespace.sh(f"bridge fdb show dev {VXLAN_DEVICE}")


async def test_a_machine_without_a_route_does_not_hide_the_way_to_one_other(namespace):
    namespace.sh(LAN)
    links = await observe_links()
    assert list(await observe_ways(["192.0.2.7", "203.0.113.7"], links)) == ["192.0.2.7"]
    assert await observe_ways([], links) == {}


async def test_the_uplink_of_a_node_is_removed_even_without_its_namespace(namespace):
    namespace.sh(f"ip link add {uplink_of(2)} type veth peer name a; ip link add {uplink_of(3)} type veth peer name b")
    await remove_node_network(2)
    assert set(namespace.links()) >= {uplink_of(3)} and uplink_of(2) not in namespace.links()


async def test_what_vanishes_during_a_removal_does_not_keep_the_rest(namespace, monkeypatch):
    await prepare_host(NETWORK, 2)
    await nft("add table ip6 kajitori-policy\nadd table ip kajitori-policy\nadd table ip other")
    links = await removal.read_links()
    stub(monkeypatch, removal, "read_links", effect=[{uplink_of(9): links[uplink_of(2)], **links}, {}])
    await remove_all(NETWORK)
    assert not [name for name in namespace.links() if "kajitori" in name]
    assert namespace.lines("nft list tables") == {"table ip other"}

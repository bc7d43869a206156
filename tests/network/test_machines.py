"""Which machine a node is on, and how the others reach what is behind it."""

from dataclasses import replace
from typing import Any

import pytest

from kajitori.api.objects.machines import MACHINE_IP, SIMULATED
from kajitori.network.family import IPV6
from kajitori.network.kernel.links import Link
from kajitori.network.layout import ClusterNetwork
from kajitori.network.machines import internal_ip_of, machine_of, other_machines, trusted_machines
from kajitori.network.podnet.next_hop import NextHop, parse_ways
from kajitori.network.podnet.pod_routes import chosen_ways, local_routes, machine_routes, parse_routes
from kajitori.network.podnet.vxlan import (
    parse_forwarding,
    parse_neighbours,
    plan_device,
    plan_forwarding,
    plan_neighbours,
)

FIRST = ClusterNetwork()
JOINED = ClusterNetwork(machine_ip="192.0.2.12")
LINK = Link(is_up=True, addresses=frozenset(), bridge="", translates=False, mtu=1500)


def node(name: str, cidr: str, address: str, machine: str = "") -> dict[str, Any]:
    return {
        "metadata": {"name": name, "annotations": {MACHINE_IP: machine} if machine else {}},
        "spec": {"podCIDR": cidr} if cidr else {},
        "status": {"addresses": [{"type": "InternalIP", "address": address}]},
    }


NODES = [
    node("node-1", "10.244.0.0/24", "10.89.0.1", "192.0.2.11"),
    node("node-2", "10.244.1.0/24", "10.89.0.2", "192.0.2.11"),
    node("near", "10.244.2.0/24", "192.0.2.12"),
    node("far", "10.244.3.0/24", "198.51.100.13", "198.51.100.13"),
]


def test_a_joined_machine_reaches_the_first_ones_nodes_and_all_pods_by_machine() -> None:
    assert other_machines(NODES, "near", JOINED) == {
        "192.0.2.11": {"10.244.0.0/24", "10.244.1.0/24", "10.89.0.0/24"},
        "198.51.100.13": {"10.244.3.0/24"},
    }
    assert local_routes(NODES, "near", JOINED) == {}


def test_the_first_machine_keeps_its_own_nodes_apart_from_other_machines() -> None:
    others = {"192.0.2.12": {"10.244.2.0/24"}, "198.51.100.13": {"10.244.3.0/24"}}
    assert other_machines(NODES, "node-1", FIRST) == others
    assert local_routes(NODES, "node-1", FIRST) == {"10.244.1.0/24": "via 10.89.0.2"}


def test_node_without_a_machine_address_is_routed_only_by_a_joined_machines_ip() -> None:
    assert machine_of(node("node-1", "", "10.89.0.1"), JOINED) == ""
    assert machine_of(node("node-1", "", "10.89.0.1", "; reboot"), JOINED) == ""
    assert machine_of(node("far", "", "198.51.100.13", "x"), JOINED) == "198.51.100.13"
    assert other_machines([node("node-1", "10.244.0.0/24", "10.89.0.1")], "near", JOINED) == {}


@pytest.mark.parametrize("text", ["198.51.100.13\nlink delete eth0", "198.51.100.13 dev eth0", "x", "\0", ""])
def test_node_fields_cannot_inject_commands(text: str) -> None:
    strange = node("far", "10.244.3.0/24", text)
    assert machine_of(strange, JOINED) == ""
    assert other_machines([strange], "near", JOINED) == {}
    first = node("node-2", "10.244.1.0/24", "10.89.0.2")
    first["status"]["addresses"].append({"type": "InternalIP", "address": f"fd00::2{text}:"})
    assert internal_ip_of(first, IPV6) == ""


def test_the_tunnel_can_be_forced_or_forbidden() -> None:
    ways = {"192.0.2.11": NextHop(is_direct=True, source="192.0.2.12"), "198.51.100.13": NextHop(is_direct=False)}
    machines = {"192.0.2.11": ["10.244.0.0/24"], "198.51.100.13": ["10.244.3.0/24"]}
    near, far = "via 192.0.2.11", "via 198.51.100.13 dev kajitori-vxlan onlink"
    tunnelled = {"10.244.0.0/24": f"{near} dev kajitori-vxlan onlink", "10.244.3.0/24": far}
    assert machine_routes(machines, chosen_ways(ways, "always")) == tunnelled
    assert machine_routes(machines, chosen_ways(ways, "auto")) == {"10.244.0.0/24": near, "10.244.3.0/24": far}
    assert machine_routes(machines, chosen_ways(ways, "never")) == {"10.244.0.0/24": near}


def test_firewalls_let_in_only_addresses_that_a_server_has_seen() -> None:
    assert trusted_machines(NODES, "node-1", FIRST) == {"198.51.100.13"}
    assert trusted_machines(NODES, "near", JOINED) == {"192.0.2.11", "198.51.100.13"}


def test_a_machine_on_the_same_link_is_the_next_hop_and_others_are_behind_the_tunnel() -> None:
    found = [
        {"dst": "192.0.2.11", "dev": "eth0", "prefsrc": "192.0.2.12"},
        {"dst": "198.51.100.13", "dev": "eth0", "gateway": "192.0.2.1", "prefsrc": "192.0.2.12"},
        {"dst": "203.0.113.5", "dev": "wg0", "prefsrc": "203.0.113.4"},
        {"dst": "192.0.2.12", "dev": "lo", "type": "local"},
    ]
    links = {"eth0": LINK, "wg0": replace(LINK, mtu=1420, finds_neighbours=False)}
    ways = parse_ways(found, links)
    assert ways == {
        "192.0.2.11": NextHop(True, 1500, "192.0.2.12"),
        "198.51.100.13": NextHop(False, 1500, "192.0.2.12"),
        "203.0.113.5": NextHop(False, 1420, "203.0.113.4"),
    }
    machines = {"192.0.2.11": ["10.244.0.0/24"], "198.51.100.13": ["10.244.3.0/24"], "192.0.2.99": ["10.244.9.0/24"]}
    wanted = machine_routes(machines, ways)
    assert wanted == {
        "10.244.0.0/24": "via 192.0.2.11",
        "10.244.3.0/24": "via 198.51.100.13 dev kajitori-vxlan onlink",
    }
    printed = [
        {"dst": "10.244.0.0/24", "gateway": "192.0.2.11", "dev": "eth0", "flags": []},
        {"dst": "10.244.3.0/24", "gateway": "198.51.100.13", "dev": "kajitori-vxlan", "flags": ["onlink"]},
    ]
    assert parse_routes(printed) == wanted


def test_the_tunnels_device_is_made_once_and_follows_the_machine() -> None:
    assert plan_device(None, "192.0.2.12", ["10.244.2.0/24"], 1450) == [
        "link add kajitori-vxlan address 0a:58:c0:00:02:0c mtu 1450 type vxlan id 1 dstport 8472 nolearning",
        "address add 10.244.2.0/32 dev kajitori-vxlan",
        "link set kajitori-vxlan up",
    ]
    made = replace(LINK, addresses=frozenset({"10.244.2.0/32"}), mtu=1450, hardware_address="0a:58:c0:00:02:0c")
    assert plan_device(made, "192.0.2.12", ["10.244.2.0/24"], 1450) == []
    assert plan_device(made, "192.0.2.13", ["10.244.4.0/24"], 1370) == [
        "link set kajitori-vxlan address 0a:58:c0:00:02:0d mtu 1370",
        "address delete 10.244.2.0/32 dev kajitori-vxlan",
        "address add 10.244.4.0/32 dev kajitori-vxlan",
    ]


def test_the_tunnels_entries_are_those_of_the_present_machines() -> None:
    neighbours = parse_neighbours(
        [
            {"dst": "192.0.2.11", "lladdr": "0a:58:c0:00:02:0b", "state": ["PERMANENT"]},
            {"dst": "192.0.2.14", "lladdr": "0a:58:c0:00:02:0e", "state": ["PERMANENT"]},
            {"dst": "192.0.2.15", "state": ["FAILED"]},
        ]
    )
    wanted = ["192.0.2.11", "198.51.100.13"]
    assert plan_neighbours(wanted, neighbours) == [
        "neighbour delete 192.0.2.14 dev kajitori-vxlan",
        "neighbour replace 198.51.100.13 lladdr 0a:58:c6:33:64:0d nud permanent dev kajitori-vxlan",
    ]
    forwarding = parse_forwarding(
        [
            {"mac": "0a:58:c0:00:02:0b", "dst": "192.0.2.11"},
            {"mac": "33:33:00:00:00:01"},
            {"mac": "0a:58:c6:33:64:0d", "dst": "192.0.2.14"},
        ]
    )
    assert plan_forwarding(wanted, forwarding) == [
        "fdb replace 0a:58:c6:33:64:0d dev kajitori-vxlan dst 198.51.100.13 self permanent"
    ]
    assert plan_forwarding([], {"0a:58:c0:00:02:0b": "192.0.2.11"}) == [
        "fdb delete 0a:58:c0:00:02:0b dev kajitori-vxlan self"
    ]


def test_node_cannot_attract_traffic_by_claiming_other_ranges() -> None:
    claims = [node("web", "0.0.0.0/0", "10.89.0.1", "192.0.2.12"), node("node-9", "", "10.89.0.1", "192.0.2.12")]
    assert not [ranges for ranges in other_machines(claims, "near", JOINED).values() if ranges]


def test_simulated_nodes_are_on_no_machine() -> None:
    simulated = node("simulated-1", "10.244.9.0/24", "198.51.100.9", "198.51.100.9")
    simulated["metadata"]["labels"] = {SIMULATED: "true"}
    assert not other_machines([simulated], "node-1", FIRST)
    assert not trusted_machines([simulated], "node-1", FIRST)

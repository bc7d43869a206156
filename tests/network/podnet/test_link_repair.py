"""Finds the parts of the cluster's links that somebody has removed."""

import base64
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.kernel.links import Link, parse_details
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.cni import is_pod_bridge, plan_ports
from kajitori.network.podnet.cni_results import parse_result
from kajitori.network.podnet.host_ports import SETTLE_S, HostPorts, plan_rule_removal, without_ports
from kajitori.network.podnet.link_repair import missing_in_namespace, missing_on_host

NETWORK = ClusterNetwork()
BRIDGE = Link(is_up=True, addresses=frozenset({"10.89.0.1/24"}), bridge="", translates=False)
UPLINK = Link(is_up=True, addresses=frozenset(), bridge="kajitori0", translates=False)
HOST = {"kajitori0": BRIDGE, "kajitori-n3": UPLINK}
ROUTES = {"default 4", "10.96.0.0/16"}
NOTED = Path("/var/lib/cni/results/kajitori-abc-eth0")


def test_healthy_host_needs_no_repair() -> None:
    assert missing_on_host(HOST, ROUTES, NETWORK, (1, 3)) == []


def test_missing_down_or_moved_links_are_named() -> None:
    assert missing_on_host({}, {"default 4"}, NETWORK, (1, 3)) == [
        "kajitori0",
        "the route to 10.96.0.0/16",
        "kajitori-n3",
    ]
    down = {"kajitori0": replace(BRIDGE, is_up=False), "kajitori-n3": replace(UPLINK, bridge="")}
    assert missing_on_host(down, ROUTES, NETWORK, (1, 3)) == ["kajitori0", "kajitori-n3"]
    assert missing_on_host(HOST, ROUTES, NETWORK, (1, 2, 3)) == ["kajitori-n2"]


def test_a_joined_machine_needs_only_the_bridge_itself() -> None:
    joined = ClusterNetwork(machine_ip="192.0.2.12")
    assert missing_on_host({"kajitori0": replace(BRIDGE, addresses=frozenset())}, ROUTES, joined, (1,)) == []
    assert missing_on_host({}, ROUTES, joined, (1,)) == ["kajitori0"]


def test_node_without_its_address_and_default_route_needs_repair() -> None:
    own = Link(is_up=True, addresses=frozenset({"10.89.0.3/24"}), bridge="", translates=False)
    assert missing_in_namespace({"eth0": own}, {"default 4"}, NETWORK, 3) == []
    assert missing_in_namespace({"eth0": own}, (), NETWORK, 3) == ["the default route"]
    assert missing_in_namespace({"eth0": own}, {"default 4"}, NETWORK, 2) == ["eth0"]
    assert missing_in_namespace({}, (), NETWORK, 3) == []


def test_links_are_read_as_ip_prints_them() -> None:
    printed: list[dict[str, Any]] = [
        {
            "ifname": "cni-kajitori",
            "flags": ["BROADCAST", "UP"],
            "linkinfo": {"info_kind": "bridge", "info_data": {"nf_call_iptables": 1}},
            "addr_info": [
                {"family": "inet", "local": "10.244.0.1", "prefixlen": 24},
                {"family": "inet6", "local": "fe80::1", "prefixlen": 64},
            ],
        },
        {"ifname": "veth1", "flags": [], "master": "cni-kajitori"},
        {},
    ]
    links = parse_details(printed)
    assert is_pod_bridge(links["cni-kajitori"], ["10.244.0.0/24"])
    assert not is_pod_bridge(links["cni-kajitori"], ["10.244.1.0/24"])
    assert links["veth1"] == Link(is_up=False, addresses=frozenset(), bridge="cni-kajitori", translates=False)


def test_pods_are_reattached_to_a_new_bridge() -> None:
    links = {"veth1": UPLINK, "veth2": replace(UPLINK, bridge="cni-kajitori")}
    assert plan_ports(links, ["veth1", "veth2", "veth3"]) == [
        "link set veth1 master cni-kajitori",
        "link set veth1 type bridge_slave hairpin on",
    ]


def cached(ipam_dir: str) -> dict[str, Any]:
    """The record of a sandbox, as libcni writes it."""
    bridge = {"type": "bridge", "bridge": "cni-kajitori", "ipam": {"dataDir": ipam_dir}}
    return {
        "containerId": "abc",
        "ifName": "eth0",
        "config": base64.b64encode(json.dumps({"plugins": [bridge, {"type": "portmap"}]}).encode()).decode(),
        "capabilityArgs": {"portMappings": [{"hostPort": 80, "containerPort": 8080, "protocol": "tcp"}]},
        "result": {
            "cniVersion": "1.0.0",
            "interfaces": [
                {"name": "cni-kajitori"},
                {"name": "veth1"},
                {"name": "eth0", "sandbox": "/var/run/netns/cni-1"},
            ],
        },
    }


def test_a_result_names_the_node_and_the_links_of_its_pod() -> None:
    found = parse_result(cached("/data/nodes/node-1/ipam"), NOTED)
    assert found and (found.uplink, found.sandbox, len(found.port_mappings)) == ("veth1", "/var/run/netns/cni-1", 1)
    assert found.ipam_dir == Path("/data/nodes/node-1/ipam")


def test_host_ports_need_repair_when_their_rules_or_jump_are_missing() -> None:
    pod = parse_result(cached("/ipam"), NOTED)
    assert pod
    entry = "-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT\n"
    rule = '-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \\"kajitori\\" id: \\"abc\\"" -j CNI-DN-1\n'
    assert without_ports([pod], entry + rule) == []
    for nat in ("", entry, rule):
        assert without_ports([pod], nat) == [pod]
    assert without_ports([replace(pod, port_mappings=())], "") == []


async def test_ports_of_a_pod_that_is_being_removed_are_not_restored(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    """The plugin removes them a moment before the rest of the pod's network is gone."""
    pod = parse_result(cached("/ipam"), tmp_path / NOTED.name)
    assert pod
    calls: list[str] = []

    async def run(*command: str, stdin: str = "") -> str:
        calls.extend(word for word in command if word.startswith("CNI_COMMAND"))
        return ""

    monkeypatch.setattr("kajitori.network.podnet.host_ports.run", run)
    clock = VirtualClock()
    ports = HostPorts(Path("/plugins"), clock)
    assert await ports.keep([pod])
    assert not await ports.keep([])
    assert await ports.keep([pod]), "another one, or a new look at an old one"
    assert calls == []
    await clock.advance(SETTLE_S)
    assert not await ports.keep([pod])
    assert calls == ["CNI_COMMAND=ADD", "CNI_COMMAND=DEL"], "it has gone while the plugin ran"


def test_ports_that_were_left_behind_are_removed_by_their_network() -> None:
    left = """\
-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \\"kajitori\\" id: \\"abc\\"" -j CNI-DN-1
-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \\"podman\\" id: \\"def\\"" -j CNI-DN-2
"""
    rule = ["-D", "CNI-HOSTPORT-DNAT", "-p", "tcp", "-m", "comment", "--comment"]
    assert plan_rule_removal(left) == [
        [*rule, 'dnat name: "kajitori" id: "abc"', "-j", "CNI-DN-1"],
        ["-F", "CNI-DN-1"],
        ["-X", "CNI-DN-1"],
    ]

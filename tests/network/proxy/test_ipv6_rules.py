"""Services with addresses of IPv6: the same rules in a table of their own."""

from ipaddress import ip_network
from typing import Any

from kajitori.network.family import IPV6
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.rules import RuleConfig, chain_name, compile_service, service_ranges, udp_endpoints
from kajitori.network.proxy.table import CLUSTER_IPS, ENDPOINTS, SERVICE_IPS, TableConfig, skeleton

TABLE = TableConfig("fd00:10:244::/56", "fd00:10:89::/64", (), IPV6)
CONFIG = RuleConfig(NodeView("one"), TABLE, ranges=(ip_network("fd00:10:96::/112"),), node_ip="fd00:10:89::1")
WEB = chain_name("default/web/tcp/80")


def service(**spec: Any) -> dict[str, Any]:
    both = {"clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7", "fd00:10:96::7"], "type": "ClusterIP"}
    ports = [{"port": 80, "protocol": "TCP", "targetPort": 8080}]
    return {"metadata": {"namespace": "default", "name": "web"}, "spec": {**both, "ports": ports, **spec}}


def slice_of(kind: str, *addresses: str, protocol: str = "TCP") -> dict[str, Any]:
    return {
        "metadata": {"namespace": "default", "name": f"web-{kind}", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": kind,
        "ports": [{"port": 8080, "protocol": protocol}],
        "endpoints": [{"addresses": [ip], "nodeName": "one", "conditions": {"ready": True}} for ip in addresses],
    }


SLICES = [slice_of("IPv4", "10.244.0.2"), slice_of("IPv6", "fd00:10:244::2", "fd00:10:244::3")]


def test_each_table_holds_the_addresses_and_endpoints_of_its_family() -> None:
    rules = compile_service(service(), SLICES, CONFIG)
    assert rules.maps[SERVICE_IPS] == {"fd00:10:96::7 . tcp . 80": "goto any-tcp-2"}
    assert rules.maps[ENDPOINTS["tcp"]] == {
        "fd00:10:96::7 . 80 . 0": "fd00:10:244::2 . 8080",
        "fd00:10:96::7 . 80 . 1": "fd00:10:244::3 . 8080",
    }
    outside = compile_service(service(externalIPs=["fd00::9"]), SLICES, CONFIG)
    choices = "0 : fd00:10:244::2 . 8080, 1 : fd00:10:244::3 . 8080"
    assert outside.chains[f"svc-{WEB}"] == (f"meta l4proto tcp dnat ip6 to numgen random mod 2 map {{ {choices} }}",)
    assert compile_service(service(), SLICES[1:], RuleConfig(NodeView("one"))).chains == {}


def test_addresses_are_normalized() -> None:
    outside = service(externalIPs=["2001:DB8:0::9", "192.0.2.9"])
    found = compile_service(outside, SLICES, CONFIG)
    assert found.maps[SERVICE_IPS].keys() == {"fd00:10:96::7 . tcp . 80", "2001:db8::9 . tcp . 80"}
    assert found.elements[CLUSTER_IPS] == {"fd00:10:96::7"}


def test_affinity_set_names_are_valid_in_nftables() -> None:
    rules = compile_service(service(sessionAffinity="ClientIP"), SLICES, CONFIG)
    name = f"{WEB}_fd00-10-244--2/8080"
    assert rules.sets[f"aff-{name}"].startswith("type ipv6_addr;")
    assert rules.chains[f"ep-{name}"] == (
        f"update @aff-{name} {{ ip6 saddr timeout 10800s }}",
        "meta l4proto tcp dnat ip6 to [fd00:10:244::2]:8080",
    )


def test_udp_destinations_are_those_of_the_family() -> None:
    dns = service(ports=[{"port": 53, "protocol": "UDP"}])
    slices = [slice_of("IPv4", "10.244.0.2", protocol="UDP"), slice_of("IPv6", "fd00::2", protocol="UDP")]
    assert udp_endpoints(dns, slices, CONFIG) == {("fd00:10:96::7", 53): {("fd00::2", 8080)}}


def test_ranges_of_the_other_family_do_not_count() -> None:
    cidrs = [{"spec": {"cidrs": ["10.96.0.0/16", "fd00:10:96::/112"]}}]
    assert service_ranges(cidrs, IPV6) == (ip_network("fd00:10:96::/112"),)


def test_router_advertisements_from_pods_are_dropped() -> None:
    assert 'icmpv6 type nd-router-advert iifname "cni-kajitori" drop' in skeleton(TABLE)
    assert "127.0.0.0" not in skeleton(TABLE)


def test_a_port_without_a_service_is_rejected_at_once() -> None:
    reject = skeleton(TABLE).partition("chain refuse {")[2]
    assert reject.split("\n")[1:3] == [
        "    meta l4proto tcp reject with tcp reset",
        "    reject with icmpv6 type port-unreachable",
    ]

from typing import Any

from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.pod_routes import PROTOCOL, local_routes, parse_routes, plan_routes, service_routes


def node(name: str, cidr: str, address: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "spec": {"podCIDR": cidr, "podCIDRs": [cidr]} if cidr else {},
        "status": {"addresses": [{"type": "Hostname", "address": name}, {"type": "InternalIP", "address": address}]},
    }


def test_every_other_node_with_a_pod_range_gets_a_route() -> None:
    nodes = [
        node("node-1", "10.244.0.0/24", "10.89.0.1"),
        node("node-2", "10.244.1.0/24", "10.89.0.2"),
        node("node-3", "", "10.89.0.3"),
    ]
    assert local_routes(nodes, "node-1", ClusterNetwork()) == {"10.244.1.0/24": "via 10.89.0.2"}


def test_only_differences_become_commands() -> None:
    wanted = {"10.244.1.0/24": "via 10.89.0.2", "10.244.2.0/24": "via 10.89.0.3"}
    observed = {"10.244.1.0/24": "via 10.89.0.2", "10.244.9.0/24": "via 10.89.0.9"}
    assert plan_routes(wanted, observed) == [
        f"route delete 10.244.9.0/24 proto {PROTOCOL}",
        f"route replace 10.244.2.0/24 via 10.89.0.3 proto {PROTOCOL}",
    ]
    assert plan_routes(wanted, wanted) == []


def test_routes_are_read_as_ip_prints_them() -> None:
    printed = [{"dst": "10.244.1.0/24", "gateway": "10.89.0.2", "dev": "kajitori0", "flags": []}]
    assert parse_routes(printed) == {"10.244.1.0/24": "via 10.89.0.2"}


def test_additional_service_cidrs_get_low_priority_routes() -> None:
    ranges = (["10.96.0.0/16"], ["203.0.113.0/24", "2001:db8::/64"], ["198.51.100.7/32"])
    wanted = service_routes([{"spec": {"cidrs": cidrs}} for cidrs in ranges], ClusterNetwork())
    way = "dev kajitori0 src 10.89.0.1 metric 4096"
    assert wanted == {"203.0.113.0/24": way, "198.51.100.7/32": way}
    printed = [
        {"dst": dst, "dev": "kajitori0", "scope": "link", "prefsrc": "10.89.0.1", "metric": 4096, "flags": []}
        for dst in ("203.0.113.0/24", "198.51.100.7")
    ]
    assert parse_routes(printed) == wanted

"""The addresses of a node on which node ports are served."""

import pytest

from kajitori.network.family import IPV6
from kajitori.network.proxy.node_ports import addresses_within, node_port_ranges
from kajitori.network.proxy.table import TableConfig, skeleton


@pytest.mark.parametrize(
    ("wanted", "ranges"),
    [
        ((), ()),
        (("primary",), ("10.89.0.2/32",)),
        (("192.0.2.9/24", "198.51.100.0/24"), ("192.0.2.0/24", "198.51.100.0/24")),
        (("10.0.0.0/8", "10.1.0.0/16"), ("10.0.0.0/8",)),
        (("192.0.2.0/24", "0.0.0.0/0"), ()),
        (("192.0.2.0/24", "2001:db8::/64"), ("192.0.2.0/24",)),
        (("2001:db8::/64",), ()),
    ],
)
def test_ranges_are_read_as_kube_proxy_reads_them(wanted: tuple[str, ...], ranges: tuple[str, ...]) -> None:
    assert node_port_ranges(wanted, "10.89.0.2") == ranges


@pytest.mark.parametrize(
    "wanted", [("primary", "192.0.2.0/24"), ("192.0.2.0/24", "primary"), ("192.0.2.1",), ("eth0",)]
)
def test_invalid_range_is_rejected(wanted: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match=wanted[0]):
        node_port_ranges(wanted, "10.89.0.2")


def test_only_packets_to_those_addresses_reach_a_node_port() -> None:
    limited = skeleton(TableConfig(node_port_ranges=("192.0.2.0/24", "198.51.100.7/32")))
    condition = "fib daddr type local ip daddr { 192.0.2.0/24, 198.51.100.7/32 } meta l4proto . th dport vmap"
    assert f"{condition} @node-ports" in limited
    assert f"{condition} @dead-node-ports" in limited
    assert "    fib daddr type local meta l4proto . th dport vmap @node-ports" in skeleton(TableConfig())


def test_health_checks_are_served_at_the_addresses_that_this_machine_has_of_them() -> None:
    links = {"lo": ["127.0.0.1/8"], "eth0": ["192.0.2.5/24", "203.0.113.1/24"], "eth1": []}
    assert addresses_within(["192.0.2.0/24", "198.51.100.0/24"], links) == ("192.0.2.5",)


def test_each_family_has_its_own_ranges() -> None:
    wanted = ("192.0.2.0/24", "2001:db8::/64")
    assert node_port_ranges(wanted, "fd00::2", IPV6) == ("2001:db8::/64",)
    assert node_port_ranges(("primary",), "fd00::2", IPV6) == ("fd00::2/128",)
    assert node_port_ranges(wanted[:1], "fd00::2", IPV6) == ()

"""Gateways get the upper half of the node network, and the link carries exactly their addresses."""

import json
from ipaddress import ip_network
from unittest.mock import ANY, call

import pytest

from kajitori.network.gateway import link
from kajitori.network.gateway.addresses import Allocation, Pool, give
from kajitori.network.gateway.link import Link
from tests.support.doubles import stub

POOL = Pool(ip_network("192.0.2.0/29"), frozenset({"192.0.2.5"}))


def gateway(name, *addresses):
    return {"metadata": {"name": name}, "spec": {"addresses": addresses}}


def test_an_exhausted_pool_shares_no_address():
    first, second, third = give(map(gateway, "cba"), [POOL]).values()
    assert (first.addresses, second.addresses) == (("192.0.2.6",), ("192.0.2.4",))
    assert third == Allocation(why=("Programmed", ("False", "AddressNotAssigned", ANY)))
    assert "all 2 " in third.why[1][2]


@pytest.mark.parametrize(
    ("wanted", "kind", "reason", "hint"),
    [
        ({"value": "192.0.2.5"}, "Programmed", "AddressNotUsable", "from 192.0.2.4 to 192.0.2.6"),
        ({"value": "fd00::1"}, "Programmed", "AddressNotUsable", "IP family"),
        ({"type": "Hostname"}, "Accepted", "UnsupportedAddress", "type Hostname"),
    ],
)
def test_a_wish_is_never_replaced_by_another_address(wanted, kind, reason, hint):
    (found,) = give([gateway("a", wanted)], [POOL]).values()
    assert found == Allocation(why=(kind, ("False", reason, ANY)))
    assert hint in found.why[1][2]


async def test_the_link_keeps_the_nodes_address_and_is_read_again_only_after_a_change(monkeypatch):
    shown = stub(
        monkeypatch, link, "run", json.dumps([{"addr_info": [{}, {"local": "192.0.2.5"}, {"local": "192.0.2.4"}]}])
    )
    changed, kept = stub(monkeypatch, link, "ip_batch"), Link(POOL, "br")
    for reads in (1, 2):
        for _ in range(2):
            await kept.keep(["192.0.2.6", "fd00::1"])
        assert shown.call_args_list == [call("ip", "-json", "-4", "address", "show", "dev", "br")] * reads
        changed.assert_called_with(["address delete 192.0.2.4/32 dev br", "address add 192.0.2.6/32 dev br"])
        kept.look_again()

"""A firewall is opened by its owner's means, and only for the cluster's families."""

import shutil

import pytest

from kajitori.network.errors import CommandFailed
from kajitori.network.kernel.dropping_chains import DroppingChain
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet import firewall
from kajitori.network.podnet.firewall import open_firewall, wanted
from tests.support.doubles import stub


@pytest.mark.parametrize(
    ("error", "tables"), [(None, ["own"]), (CommandFailed(("firewall-cmd",), 1, ""), ["firewalld", "own"])]
)
async def test_firewallds_table_is_edited_only_if_its_command_fails(monkeypatch, error, tables):
    chains = [
        ("input", DroppingChain(family, table, "in"))
        for family, table in (("ip6", "six"), ("inet", "firewalld"), ("inet", "own"))
    ]
    stub(monkeypatch, firewall, "dropping_chains", chains)
    stub(monkeypatch, firewall, "run", '{"nftables": []}')
    monkeypatch.setattr(shutil, "which", {"firewall-cmd": "found"}.get)
    ask, nft = stub(monkeypatch, firewall, "open_firewalld", effect=error), stub(monkeypatch, firewall, "nft")
    await open_firewall(ClusterNetwork(), ["192.0.2.2"])
    ask.assert_called_once_with(ClusterNetwork(), ["192.0.2.2"])
    assert [each.args[0].split()[3] for each in nft.call_args_list] == tables


def test_a_virtual_ip_opens_only_the_group_of_vrrp():
    assert wanted("input", ClusterNetwork(has_virtual_ip=True))[4:] == [("-d", "224.0.0.18/32")]


@pytest.mark.parametrize("has_virtual_ip", [True, False])
def test_unicast_vrrp_is_open_to_the_machines_only_with_a_virtual_ip(has_virtual_ip):
    listed = firewall.find_inserted("-A INPUT -s 192.0.2.2/32 -p vrrp -m comment --comment kajitori -j ACCEPT")
    rules = wanted("input", ClusterNetwork(has_virtual_ip=has_virtual_ip), ["192.0.2.2"])
    assert (firewall.rule_of(listed[0]) in rules) == has_virtual_ip

"""Finds the firewalls of the host that would cut pods off, and the rules that let them through."""

from typing import Any

import pytest

from kajitori.network.kernel.dropping_chains import DroppingChain, find_dropping, find_legacy_dropping
from kajitori.network.layout import ClusterNetwork
from kajitori.network.podnet.firewall import accept_rules, find_inserted, rule_of, wanted

NETWORK = ClusterNetwork()
INPUT = DroppingChain("ip", "filter", "INPUT")


def chain(policy: str = "accept", hook: str = "input") -> dict[str, Any]:
    return {"chain": {"family": "ip", "table": "filter", "name": "INPUT", "hook": hook, "policy": policy}}


def rule(*expression: dict[str, Any]) -> dict[str, Any]:
    return {"rule": {"family": "ip", "table": "filter", "chain": "INPUT", "expr": list(expression)}}


COUNTER: dict[str, Any] = {"counter": None}
REJECTIONS = {
    "iptables -j REJECT": rule(COUNTER, {"xt": {"type": "target", "name": "REJECT"}}),
    "firewalld": rule({"reject": {"type": "icmpx", "expr": "admin-prohibited"}}),
    "log and drop": rule({"log": None}, {"drop": None}),
}


@pytest.mark.parametrize("rejection", REJECTIONS.values(), ids=REJECTIONS)
def test_chain_with_a_final_reject_counts_as_dropping(rejection: dict[str, Any]) -> None:
    assert find_dropping([chain(), rejection], "input") == [INPUT]


def test_conditional_reject_does_not_count_as_dropping() -> None:
    condition = {"match": {"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": 6}}
    assert find_dropping([chain(), rule(condition, {"drop": None})], "input") == []
    assert find_dropping([chain(), rule(COUNTER, {"xt": {"type": "target", "name": "LOG"}})], "input") == []


def test_chain_that_jumps_to_a_rejecting_chain_counts_as_dropping() -> None:
    """Some firewalls keep their last rule in a chain that several hooks share."""

    def rest(*expression: dict[str, Any]) -> dict[str, Any]:
        return {"rule": {**rule(*expression)["rule"], "chain": "rest"}}

    condition = {"match": {"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": 6}}
    jump = {"jump": {"target": "rest"}}
    assert find_dropping([chain(), rule(COUNTER, jump), rest({"drop": None})], "input") == [INPUT]
    assert find_dropping([chain(), rule(condition, jump), rest({"drop": None})], "input") == []
    assert find_dropping([chain(), rule(jump), rest(condition, {"drop": None})], "input") == []


def test_chains_of_the_old_iptables_are_read_too() -> None:
    listing = """\
-P INPUT ACCEPT
-P FORWARD DROP
-P OUTPUT ACCEPT
-N rest
-A INPUT
-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT
-A INPUT -j rest
-A OUTPUT -o eth1 -j DROP
-A rest -j REJECT --reject-with icmp-port-unreachable
"""
    assert find_legacy_dropping(listing) == ["forward", "input"]
    assert DroppingChain("ip6", "filter", "INPUT", is_legacy=True).tool == "ip6tables-legacy"


def test_chains_are_distinguished_by_their_hooks() -> None:
    assert find_dropping([chain("drop")], "input") == [INPUT]
    assert find_dropping([chain("drop")], "forward") == []


def test_input_is_accepted_by_interface_and_not_by_address() -> None:
    """Addresses can be forged, but bridges cannot."""
    assert wanted("input", NETWORK) == [
        ("-i", "cni-kajitori"),
        ("-i", "kajitori0"),
        ("-i", "lo"),
        ("-i", "kajitori-fw1"),
    ]
    native = accept_rules(DroppingChain("inet", "mine", "in"), NETWORK, "input")
    assert native == (
        'insert rule inet mine in iifname { "cni-kajitori", "kajitori0", "lo", "kajitori-fw1" } accept '
        'comment "kajitori e7a00696"\n'
    )


def test_existing_rules_are_recognized() -> None:
    printed = "-P INPUT DROP\n-A INPUT -i lo -m comment --comment kajitori -j ACCEPT\n-A INPUT -i lo -j ACCEPT\n"
    assert [rule_of(words) for words in find_inserted(printed)] == [("-i", "lo")]


def test_other_machines_come_in_through_the_tunnel_and_by_tcp() -> None:
    rules = wanted("input", NETWORK, ["192.0.2.12"])[4:]
    assert rules == [
        ("-i", "kajitori-vxlan", "-p", "tcp"),
        ("-s", "192.0.2.12/32", "-p", "tcp"),
        ("-s", "192.0.2.12/32", "-p", "udp", "--dport", "8472"),
    ]
    shown = "-s 192.0.2.12/32 -p udp -m udp --dport 8472 -m comment --comment kajitori -j ACCEPT"
    assert [rule_of(words) for words in find_inserted(f"-A INPUT {shown}")] == rules[2:]
    native = accept_rules(DroppingChain("inet", "mine", "in"), NETWORK, "input", ["192.0.2.12", "192.0.2.13"])
    assert "in ip saddr { 192.0.2.12/32, 192.0.2.13/32 } udp dport 8472 accept" in native
    assert "in ip saddr { 192.0.2.12/32, 192.0.2.13/32 } meta l4proto tcp accept" in native
    leaving = wanted("output", NETWORK, ["192.0.2.12"])
    assert {("-d", "10.244.0.0/16"), ("-d", "192.0.2.12/32", "-p", "tcp")} <= set(leaving)

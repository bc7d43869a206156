"""The policy table is read back as it was written."""

import json
import re
from unittest.mock import ANY

from kajitori.network.family import IPV4, IPV6
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.policy.documents import read_policy
from kajitori.network.policy.enforcement import trial_rules
from kajitori.network.policy.table import _skeleton, parse_table


def test_chains_maps_and_sets_are_read_from_the_kernel(namespace):
    additions = """table ip kajitori-policy { set peers { type ipv4_addr; elements = { 10.0.0.2 }; }; }
    add chain ip kajitori-policy pod
    add element ip kajitori-policy ingress { 10.0.0.1 : jump pod }
    add element ip kajitori-policy self { 10.0.0.1 . 10.0.0.1 }"""
    namespace.require(f"nft -f - <<END\n{_skeleton(IPV4)}\nEND")
    listing = json.loads(namespace.sh(f"nft '{additions}'; nft -json list ruleset"))["nftables"]
    assert parse_table(iter(listing), IPV4) == Ruleset(
        {"pod": ANY},
        {"egress": {}, "ingress": {"10.0.0.1": "jump pod"}},
        {"self": {"10.0.0.1 . 10.0.0.1"}, "peers": {"10.0.0.2"}},
        {"peers": "type ipv4_addr;"},
    )


def test_only_neighbour_discovery_passes_outside_a_connection_in_ipv6(namespace):
    """RFC 4861: without types 135 and 136, pods on one bridge cannot find each other."""
    namespace.require("nft add table ip6 trial")
    rules = namespace.lines(f"nft -f - <<END\n{_skeleton(IPV6)}\nEND\nnft list ruleset")
    assert {
        "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept",
        "ip6 saddr fe80::/10 drop",
        "ip6 daddr fe80::/10 drop",
    } <= rules


def test_a_trial_has_the_rules_of_both_directions_with_the_sets_that_they_use():
    peers = [{"podSelector": {}}]
    spec = {
        "podSelector": {},
        "policyTypes": ["Ingress", "Egress"],
        "ingress": [{"from": peers}],
        "egress": [{"to": peers, "ports": [{"port": "web"}]}],
    }
    found = trial_rules(read_policy({"metadata": {"namespace": "a", "name": "b"}, "spec": spec}, IPV4), IPV4)
    used = {
        name.partition("-")[0]: found.sets[re.search(r"@(\S+)", " ".join(rules))[1]]
        for name, rules in found.chains.items()
    }
    assert {direction: "inet_service" in kind for direction, kind in used.items()} == {"ingress": False, "egress": True}

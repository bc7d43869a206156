"""ARP in a real network namespace, between the two ends of a link."""

from contextlib import closing

import pytest

from kajitori.cluster.virtual_ip import arp
from tests.support.network.namespace import new_namespace

LINK = """
ip link add near type veth peer name far address 02:00:00:00:00:02
ip link set near arp off up; ip link set far up; ip address add 192.0.2.2/24 dev far
nft 'table ip closed { chain in { type filter hook input priority 0; policy drop; }; }'
"""


@pytest.fixture(autouse=True)
def link(tmp_path, monkeypatch):
    """A socket finds an interface by its name in the namespace in which it was made."""
    with new_namespace(tmp_path) as namespace:
        namespace.require(LINK)
        sockets = namespace.sockets()

        def make(family, _kind):
            made = namespace.socket(family, sockets.SOCK_DGRAM)
            made.setblocking(False)
            return made

        sockets.socket = make
        monkeypatch.setattr(arp, "socket", sockets)
        yield


def test_a_machine_is_found_behind_its_firewall():
    assert arp.find_owners("near", ["192.0.2.2", "192.0.2.3"]) == {
        "192.0.2.2": {"02:00:00:00:00:02"},
        "192.0.2.3": set(),
    }


def test_only_others_hear_an_announcement_and_a_probe_is_none():
    with closing(arp.Segment("near")) as near, closing(arp.Segment("far")) as far:
        far.probe("192.0.2.9")
        far.announce("192.0.2.9")
        arp.find_owners("far", [])  # the time for their delivery
        assert [each.address for each in near.read_claims() if each.is_announcement] == ["192.0.2.9"]
        assert not list(far.read_claims())
    assert arp.parse_claim(b"\0\1\x08\0\6\4\0") is None

"""Which listening addresses accept connections from outside a pod."""

import struct
from ipaddress import ip_address

import pytest

from kajitori.why.facts.sockets import parse_sockets

LOCAL = ["127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"]
REACHABLE = ["0.0.0.0", "10.0.0.127", "::", "fd00::1", "::ffff:10.0.0.1"]


@pytest.mark.parametrize("address", LOCAL + REACHABLE)
def test_only_loopback_is_unreachable(address):
    digits = "".join(f"{word:08X}" for (word,) in struct.iter_unpack("<I", ip_address(address).packed))
    found = parse_sockets(f"sl local_address\n0: {digits}:0050 00000000:0000 0A 0", "pod")
    assert (found.local, found.reachable) == (({80}, set()) if address in LOCAL else (set(), {80}))

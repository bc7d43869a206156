"""Asks an Ethernet segment who has an IPv4 address, and announces one (RFC 826 and RFC 5227). Raises OSError."""

import socket
import struct
import time
from collections.abc import Collection, Iterator
from contextlib import closing, suppress
from typing import NamedTuple

PROBES, PROBE_S = 3, 0.3
_ETHER_TYPE = 0x0806
_HEADER = struct.pack("!HHBB", 1, 0x0800, 6, 4)
"""Ethernet and IPv4, with the lengths of their addresses."""
_BODY = struct.Struct("!H6s4s6s4s")
_REQUEST = 1
_NO_MAC, _BROADCAST = bytes(6), b"\xff" * 6
_READ_MAX = 1000
"""The most packets that one call reads, so that a flood cannot hold up the caller."""


class Claim(NamedTuple):
    """A packet in which the machine with this MAC address uses this IP address as its own."""

    address: str
    mac: str
    is_announcement: bool
    """Whether `Segment.announce` sent it. Those of keepalived have the broadcast address as their target."""


def parse_claim(packet: bytes) -> Claim | None:
    """The sender of an ARP packet; None if the packet is not for Ethernet and IPv4."""
    if not packet.startswith(_HEADER) or len(packet) < len(_HEADER) + _BODY.size:
        return None
    operation, sender_mac, sender, target_mac, target = _BODY.unpack_from(packet, len(_HEADER))
    is_announcement = operation == _REQUEST and sender == target and target_mac == _NO_MAC
    return Claim(socket.inet_ntoa(sender), sender_mac.hex(":"), is_announcement)


class Segment:
    """The network behind one interface. The kernel buffers its packets, and drops those that do not fit."""

    def __init__(self, interface: str) -> None:
        self._interface = interface
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        try:
            self._socket.bind((interface, _ETHER_TYPE))
        except OSError:
            self.close()
            raise

    def close(self) -> None:
        self._socket.close()

    def probe(self, address: str) -> None:
        """Asks who has the address. The request has no sender, so it changes nobody's ARP cache."""
        self._request("0.0.0.0", address)  # noqa: S104

    def announce(self, address: str) -> None:
        """Makes the other machines send the packets for this address here."""
        self._request(address, address)

    def _own_mac(self) -> bytes:
        return bytes(self._socket.getsockname()[4])

    def _request(self, sender: str, target: str) -> None:
        body = _BODY.pack(_REQUEST, self._own_mac(), socket.inet_aton(sender), _NO_MAC, socket.inet_aton(target))
        self._socket.sendto(_HEADER + body, (self._interface, _ETHER_TYPE, 0, 0, _BROADCAST))

    def read_claims(self) -> Iterator[Claim]:
        """The packets of other machines that have arrived since the last call."""
        own_mac = self._own_mac().hex(":")  # some switches send a broadcast back to its sender
        with suppress(BlockingIOError):
            for _ in range(_READ_MAX):
                claim = parse_claim(self._socket.recv(64))
                if claim and claim.mac != own_mac:
                    yield claim


def find_owners(interface: str, addresses: Collection[str]) -> dict[str, set[str]]:
    """The MAC addresses that respond for each IP address. A machine does so even if its firewall drops everything."""
    owners: dict[str, set[str]] = {address: set() for address in addresses}
    with closing(Segment(interface)) as segment:
        for _ in range(PROBES):
            for address in addresses:
                segment.probe(address)
            time.sleep(PROBE_S)
            for claim in segment.read_claims():
                if claim.address in owners:
                    owners[claim.address].add(claim.mac)
    return owners

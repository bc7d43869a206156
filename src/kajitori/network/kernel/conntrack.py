"""Deletes UDP flows from the kernel's connection tracking. A flow keeps the address translation that it began with,
so new rules never reach a client that keeps sending from one port.

Speaks ctnetlink (linux/netfilter/nfnetlink_conntrack.h) on a plain socket.
"""

import socket
import struct
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from kajitori.network.family import IPV4, IPFamily
from kajitori.network.kernel.netlink import HEADER_BYTES, NetlinkHeader

_NETLINK_NETFILTER = 12
_GET, _DELETE = 0x101, 0x102
_REQUEST, _ACK, _DUMP = 0x1, 0x4, 0x300
_ERROR, _DONE = 2, 3
_NESTED = 0x8000
_TUPLE_ORIGINAL, _TUPLE_REPLY, _ZONE = 1, 2, 18
_IP, _PROTOCOL = 1, 2
_SOURCES, _DESTINATIONS = {4: 1, 6: 3}, {4: 2, 6: 4}
_NUMBER, _SOURCE_PORT, _DESTINATION_PORT = 1, 2, 3
_BUFFER_BYTES = 1 << 16


@dataclass(frozen=True, slots=True)
class Flow:
    """A tracked connection: the client's destination, the endpoint that responds, and the kernel's attributes that
    identify it."""

    protocol: int
    destination: tuple[str, int]
    responder: tuple[str, int]
    client: str = ""
    is_masqueraded: bool = False
    identity: bytes = b""


def delete_udp_flows(is_stale: Callable[[Flow], bool], family: IPFamily = IPV4) -> int:
    """Delete the stale UDP flows, and return their number. Blocks while it reads all flows: use a thread."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER) as link:
        link.bind((0, 0))
        stale = [flow for flow in _dump(link, family) if flow.protocol == socket.IPPROTO_UDP and is_stale(flow)]
        # The dump had the sequence number 1. Each deletion waits for the kernel's acknowledgement.
        for sequence, flow in enumerate(stale, start=2):
            link.send(_message(_DELETE, _REQUEST | _ACK, sequence, family, flow.identity))
            link.recv(_BUFFER_BYTES)
    return len(stale)


def _dump(link: socket.socket, family: IPFamily) -> Iterator[Flow]:
    """Ask the kernel for its conntrack table, and yield the flows of this IP family."""
    link.send(_message(_GET, _REQUEST | _DUMP, 1, family))
    while True:
        data = link.recv(_BUFFER_BYTES)
        for kind, body in _messages(data):
            if kind in (_DONE, _ERROR):
                return
            if flow := parse_flow(body, family):
                yield flow


def _message(kind: int, flags: int, sequence: int, family: IPFamily, attributes: bytes = b"") -> bytes:
    """Encode a ctnetlink request: the netlink header, the netfilter header, and the attributes."""
    netfilter_header = struct.pack("BBH", family.socket, 0, 0)
    body = netfilter_header + attributes
    return NetlinkHeader(HEADER_BYTES + len(body), kind, flags, sequence).pack() + body


def _messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Split received bytes into netlink messages, and yield each one's type and what follows its header."""
    while len(data) >= HEADER_BYTES:
        header = NetlinkHeader.parse(data)
        yield header.kind, data[HEADER_BYTES : header.length]
        data = data[(header.length + 3) & ~3 :]  # each message is padded to a multiple of 4 bytes


def _attributes(data: bytes) -> dict[int, bytes]:
    """Parse netlink attributes into their values by type. Each has a 4-byte header, and is padded to 4 bytes."""
    by_type = {}
    while len(data) >= 4:
        length, kind = struct.unpack_from("=HH", data)
        if length < 4:
            break
        # The two highest bits of the type are flags.
        by_type[kind & 0x3FFF] = data[4:length]
        data = data[(length + 3) & ~3 :]
    return by_type


def parse_flow(body: bytes, family: IPFamily = IPV4) -> Flow | None:
    """A flow from the body of a ctnetlink message; None unless it is of this family and has ports."""
    # The attributes follow a 4-byte netfilter header.
    attributes = _attributes(body[4:])
    try:
        # The original direction has the address that the client used. The reply's source is the endpoint after DNAT.
        original, reply = attributes[_TUPLE_ORIGINAL], attributes[_TUPLE_REPLY]
        # Each direction nests two groups of attributes: the addresses, and the protocol with its ports.
        original_groups, reply_groups = _attributes(original), _attributes(reply)
        addresses, ports = _attributes(original_groups[_IP]), _attributes(original_groups[_PROTOCOL])
        senders, sender_ports = _attributes(reply_groups[_IP]), _attributes(reply_groups[_PROTOCOL])
        source = addresses[_SOURCES[family.number]], ports[_SOURCE_PORT]
        return Flow(
            protocol=ports[_NUMBER][0],
            destination=(family.unpacked(addresses[_DESTINATIONS[family.number]]), _port(ports[_DESTINATION_PORT])),
            responder=(family.unpacked(senders[_SOURCES[family.number]]), _port(sender_ports[_SOURCE_PORT])),
            client=family.unpacked(source[0]),
            is_masqueraded=source != (senders[_DESTINATIONS[family.number]], sender_ports[_DESTINATION_PORT]),
            identity=_nest(_TUPLE_ORIGINAL, original) + _zone(attributes),
        )
    except KeyError, ValueError:
        return None


def _port(value: bytes) -> int:
    return int.from_bytes(value[:2], "big")


def _nest(kind: int, value: bytes) -> bytes:
    """Encode a netlink attribute whose value consists of further attributes."""
    return struct.pack("=HH", 4 + len(value), kind | _NESTED) + value


def _zone(attributes: Mapping[int, bytes]) -> bytes:
    """Encode the flow's conntrack zone as a netlink attribute, for its deletion; empty if it has no zone."""
    zone = attributes.get(_ZONE)
    if not zone:
        return b""
    # The length counts the 4-byte header and the 2-byte value, but not the padding.
    return struct.pack("=HH", 6, _ZONE) + zone[:2] + b"\0\0"

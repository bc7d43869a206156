"""The header of a netlink message: `struct nlmsghdr` of linux/netlink.h."""

import struct
from typing import NamedTuple

_LAYOUT = struct.Struct("=IHHII")
HEADER_BYTES = _LAYOUT.size


class NetlinkHeader(NamedTuple):
    length: int
    """Of the whole message in bytes, with this header."""
    kind: int
    flags: int
    sequence: int
    port_id: int = 0
    """The socket that sent the request, or that caused the event."""

    @classmethod
    def parse(cls, data: bytes) -> NetlinkHeader:
        """The header at the start of `data`."""
        return cls(*_LAYOUT.unpack_from(data))

    def pack(self) -> bytes:
        return _LAYOUT.pack(*self)

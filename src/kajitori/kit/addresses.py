"""Helpers for IPv4 and IPv6 addresses."""

import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network

Address = IPv4Address | IPv6Address
Network = IPv4Network | IPv6Network

LOOPBACK_RANGES = ("127.0.0.0/8", "::1/128")


def with_port(host: str, port: int) -> str:
    """HOST:PORT, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def plain(text: str) -> str:
    """One form for all that clients take for the same address: programs in Go accept ::ffff:10.96.0.1 for 10.96.0.1.
    A text that is no address stays as it is."""
    try:
        address = ip_address(text)
    except ValueError:
        return text
    return str(getattr(address, "ipv4_mapped", None) or address)


def is_within(address: str, ranges: Iterable[str]) -> bool:
    """Whether one of the CIDR ranges contains the address; False for text that is no address."""
    try:
        found = ip_address(plain(address))
    except ValueError:
        return False
    return any(found in ip_network(each) for each in ranges)


def is_here(address: str) -> bool:
    """Whether others may know this machine by the address: packets to it would come from itself. Nothing is sent for
    this."""
    try:
        found = ip_address(address)
        if found.is_loopback or found.is_unspecified or found.is_multicast:
            return False
        with socket.socket(socket.AF_INET6 if found.version == 6 else socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.connect((address, 9))
            return str(probe.getsockname()[0]) == address
    except OSError, ValueError:
        return False

"""Names of addresses: 2.0.244.10.in-addr.arpa (RFC 1035, 3.5) and the 32 digits below ip6.arpa (RFC 3596, 2.5)."""

from collections.abc import Iterable
from ipaddress import AddressValueError, IPv4Address, IPv6Address, ip_network

import dns.name

_IPV4 = dns.name.from_text("in-addr.arpa.")
_IPV6 = dns.name.from_text("ip6.arpa.")
_BITS_A_LABEL = {4: 8, 6: 4}


def is_reverse(lowered: dns.name.Name) -> bool:
    return lowered.is_subdomain(_IPV4) or lowered.is_subdomain(_IPV6)


def address_of(lowered: dns.name.Name) -> str:
    """The address that a reverse name stands for; "" when it names no whole address."""
    try:
        if lowered.is_subdomain(_IPV4):
            return str(IPv4Address(b".".join(reversed(lowered.relativize(_IPV4).labels)).decode("ascii")))
        digits = lowered.relativize(_IPV6).labels
        if len(digits) != 32 or any(len(digit) != 1 for digit in digits):
            return ""
        return str(IPv6Address(int(b"".join(reversed(digits)), 16)))
    except AddressValueError, ValueError:
        return ""


class ReverseZones:
    """The zones of the cluster's own ranges. A range that ends within a label belongs to the zone around it, of which
    only the range's own addresses are served."""

    def __init__(self, ranges: Iterable[str]) -> None:
        self._ranges = [ip_network(cidr) for cidr in ranges]

    def zone_of(self, address: str) -> dns.name.Name | None:
        """The zone that has this address; None when the address is not the cluster's."""
        if not address:
            return None
        ip = IPv6Address(address) if ":" in address else IPv4Address(address)
        network = next((network for network in self._ranges if ip.version == network.version and ip in network), None)
        if network is None:
            return None
        labels = network.prefixlen // _BITS_A_LABEL[ip.version]
        return dns.name.from_text(".".join(ip.reverse_pointer.split(".")[-labels - 2 :]))

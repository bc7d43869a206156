"""The addresses behind a headless Service, with the labels that they have under its name."""

from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import AddressValueError, IPv4Address, IPv6Address

from kajitori.api.meta import Object
from kajitori.api.objects.services import is_endpoint_ready
from kajitori.network.addresses import canonical, is_ip, is_port

ADDRESS_KINDS = ("IPv4", "IPv6")


@dataclass(frozen=True, slots=True)
class Target:
    host: str
    ip: str
    ports: tuple[tuple[str, str, int], ...]
    """Name, protocol in lower case, number."""


def targets_of(piece: Object) -> Iterator[Target]:
    """The ready endpoints of a slice; none for slices of host names."""
    if piece.get("addressType", "IPv4") not in ADDRESS_KINDS:
        return
    ports = tuple(
        (port.get("name") or "", (port.get("protocol") or "TCP").lower(), port["port"])
        for port in piece.get("ports") or ()
        if is_port(port.get("port"))
    )
    for entry in piece.get("endpoints") or ():
        if is_endpoint_ready(entry):
            for ip in map(canonical, filter(is_ip, entry.get("addresses") or ())):
                yield Target((entry.get("hostname") or dashed(ip)).lower(), ip, ports)


def dashed(ip: str) -> str:
    return ip.replace(".", "-").replace(":", "-")


def ip_of_dashed(label: str) -> str:
    """The address in a label such as 10-244-0-2 or fd00--2; "" for other labels."""
    try:
        if label.count("-") == 3 and "--" not in label:
            return str(IPv4Address(label.replace("-", ".")))
        return str(IPv6Address(label.replace("-", ":")))
    except AddressValueError:
        return ""

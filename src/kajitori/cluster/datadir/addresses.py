"""The addresses at which other machines reach this one, and at which it reaches the API servers."""

import json
import socket
import subprocess
from typing import Any
from urllib.parse import urlsplit

from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.addresses import with_port
from kajitori.kit.errors import CommandError
from kajitori.network.family import IPV4, IPFamily, family_of

_INSIDE = ("kajitori", "cni", "docker", "br-", "veth", "virbr", "flannel", "cali")
"""Beginnings of the names of links that lead to containers and virtual machines, not to other machines."""


def outside_addresses() -> tuple[str, ...]:
    """Addresses by which other machines may know this one; empty when they cannot be determined."""
    try:
        printed = subprocess.run(
            ("ip", "-json", "address", "show", "up", "scope", "global"), capture_output=True, timeout=10, check=True
        ).stdout
    except (OSError, subprocess.SubprocessError):
        return ()
    return parse_addresses(json.loads(printed or b"[]"))


def parse_addresses(links: list[dict[str, Any]]) -> tuple[str, ...]:
    """Addresses from the output of `ip`, without temporary ones (RFC 8981), which change daily."""
    found = (link for link in links if "ifname" in link and not link["ifname"].startswith(_INSIDE))
    entries = (entry for link in found for entry in link.get("addr_info", ()))
    return tuple(entry["local"] for entry in entries if "local" in entry and not entry.get("temporary"))


def reached_at(record: ClusterRecord) -> str:
    """HOST:PORT by which other machines reach this machine's API server."""
    return with_port(record.machine_ip or _usual(record), record.port)


def _usual(record: ClusterRecord) -> str:
    """An address of the cluster's primary family, if this machine has one for others."""
    if not record.nodes:
        return record.api_address
    found = outside_addresses()
    return next(iter((*family_of(record.api_address).of(found), *found)), record.api_address)


def second_address(record: ClusterRecord) -> str:
    """This machine's address of the cluster's second family, as others know it; empty if it has none."""
    if len(record.ranges) < 2:
        return ""
    return next(iter(family_of(record.ranges[1].nodes).of(outside_addresses())), "")


def address_of(server: str) -> tuple[str, int]:
    """Host and port of `HOST:PORT`. Raises CommandError."""
    try:
        url = urlsplit(f"//{server}")
        if url.hostname and url.port and server.endswith(f":{url.port}"):
            return url.hostname, url.port
    except ValueError:
        pass
    raise CommandError(f"{server}: is not the address of an API server, such as 192.168.1.10:6443")


def own_address(server: str, family: IPFamily = IPV4) -> str:
    """The address by which this machine reaches a server. Nothing is sent for this. Raises CommandError."""
    host, port = address_of(server)
    try:
        with socket.socket(family.socket, socket.SOCK_DGRAM) as probe:
            probe.connect((host, port))
            return str(probe.getsockname()[0])
    except OSError as error:
        raise CommandError(f"this machine has no route to {server} ({error.strerror}): check its network") from error

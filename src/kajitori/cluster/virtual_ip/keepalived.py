"""The configuration of keepalived, which elects the holder of the virtual IP with VRRP (RFC 5798).

A server does not take the address from one with the same priority, so it does not move back after a failure.

Each server takes part in two elections, and holds the address only if it wins both. The one by unicast works on a
network that drops multicast. The one by multicast reaches the servers that this one does not know yet.
"""

from collections.abc import Collection
from ipaddress import ip_address, ip_network
from pathlib import Path

from kajitori.cluster.datadir import addresses
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.doctor import which
from kajitori.kit.addresses import with_port
from kajitori.kit.distribution import install_command
from kajitori.kit.errors import CommandError
from kajitori.network.family import IPV4

ADVERTISEMENT_S = 0.3
"""Another server takes over after three to four of these intervals."""


def find_program() -> str:
    """Raises CommandError."""
    if found := which("keepalived"):
        return found
    raise CommandError(f"keepalived is not installed, and --virtual-ip needs it: {install_command('keepalived')}")


def find_interface(record: ClusterRecord) -> str:
    """The interface of the machine's address. Raises CommandError if the virtual IP cannot work there."""
    own = next((each for each in addresses.local_addresses() if each.ip == record.address), None)
    if not IPV4.is_address(record.virtual_ip):
        problem = "must be an IPv4 address, without a prefix length"
    elif own is None or not IPV4.has(own.ip):
        problem = "this machine's address is not an IPv4 address: check its network, and --node-ip"
    elif not own.has_arp:
        problem = f"needs Ethernet between the servers, which {own.interface} is not: use a DNS name and --tls-san"
    else:
        link, wanted = ip_network(f"{own.ip}/{own.prefix_length}", strict=False), ip_address(record.virtual_ip)
        if wanted in link and wanted not in (link[0], link[-1]):
            return own.interface
        problem = f"must be a host address in {link}, the network of {own}: choose one, or change --node-ip"
    raise CommandError(f"--virtual-ip {record.virtual_ip}: {problem}")


def is_held_here(record: ClusterRecord) -> bool:
    """Whether this machine has the virtual IP now. Packets to an address of its own have that as their source."""
    if not record.virtual_ip:
        return False
    return addresses.source_towards(with_port(record.virtual_ip, record.port), IPV4) == record.virtual_ip


def configuration(record: ClusterRecord, interface: str, score: Path, peers: Collection[str]) -> str:
    """The text of keepalived.conf. `peers` are the addresses of the other servers."""
    router_id = ip_address(record.virtual_ip).packed[-1] or 255
    text = _GLOBAL.format(score=score)
    text += _election("kajitori", record, interface, router_id, f"mcast_src_ip {record.address}")
    if peers:
        listed = "".join(f"        {peer}\n" for peer in sorted(peers))
        transport = f"unicast_src_ip {record.address}\n    unicast_peer {{\n{listed}    }}"
        text += _election("unicast", record, interface, router_id % 255 + 1, transport) + _BOTH
    return text


_GLOBAL = """\
global_defs {{
    vrrp_version 3
    vrrp_priority -10
    max_auto_priority -1
}}
track_file health {{
    file "{score}"
}}
"""
_BOTH = """\
vrrp_sync_group both {
    group {
        kajitori
        unicast
    }
    sync_group_tracking_weight
}
"""


def _election(name: str, record: ClusterRecord, interface: str, router_id: int, transport: str) -> str:
    return f"""\
vrrp_instance {name} {{
    state BACKUP
    interface {interface}
    {transport}
    virtual_router_id {router_id}
    priority 50
    advert_int {ADVERTISEMENT_S}
    virtual_ipaddress {{
        {record.virtual_ip}/32
    }}
    track_file {{
        health weight 1
    }}
}}
"""

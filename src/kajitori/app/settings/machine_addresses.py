"""Checks --node-ip, --virtual-ip and --trusted-network. Functions raise CommandError."""

from ipaddress import ip_network

from kajitori.client.servers import host_and_port
from kajitori.cluster.datadir.addresses import outside_addresses
from kajitori.cluster.datadir.known_servers import read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.node_ip import on_own_network
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.etcd.member import known_members, other_servers
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.network.family import IPV4


def reject_unreachable_cluster(record: ClusterRecord) -> None:
    for option, value in (("--node-ip", record.node_ip), ("--virtual-ip", record.virtual_ip)):
        if value and (this_sandbox() or not record.nodes):
            raise CommandError(
                f"{option} is for a cluster that other machines can join: start it as root, with a real node and "
                f"without --name, or pass {option} ''"
            )


def check_trusted_networks(record: ClusterRecord) -> None:
    for text in record.trusted_network:
        try:
            ip_network(text)
        except ValueError as error:
            raise CommandError(f"--trusted-network: {error}: write a range such as 192.168.1.0/24") from error
        if "%" in text:
            raise CommandError(f"--trusted-network {text}: omit the interface after %")


def reject_isolating_move(layout: Layout, before: ClusterRecord, record: ClusterRecord) -> None:
    servers = known_members(layout)[1:] if record.role.is_server else read_servers(layout.servers)
    if record.node_ip != before.node_ip and servers and not on_own_network(record, servers):
        raise CommandError(
            f"--node-ip {record.node_ip}: no other server ({', '.join(servers)}) is reached from {record.address}: see "
            '"IP address changes" in the guide to high availability'
        )


def check_new_virtual_ip(layout: Layout, before: ClusterRecord, record: ClusterRecord) -> None:
    """Asks the network who has the address. Only another server of this cluster may, as its holder."""
    if not record.virtual_ip or record.virtual_ip == before.virtual_ip:
        return
    from kajitori.cluster.virtual_ip import arp, keepalived

    interface = keepalived.find_interface(record)
    own = {before.address, *outside_addresses()}
    servers = {host_and_port(server)[0] for server in other_servers(layout, before)} - own
    taken = f"--virtual-ip {record.virtual_ip}: a machine has this address"
    if record.virtual_ip in own | servers:
        raise CommandError(f"{taken}: choose an unused one")
    try:
        owners = arp.find_owners(interface, [record.virtual_ip, *filter(IPV4.is_address, servers)])
    except OSError as error:
        raise CommandError(
            f"--virtual-ip {record.virtual_ip}: cannot check on {interface} whether the address is unused "
            f"({error.strerror}): run this as root, while that interface is up"
        ) from error
    if strangers := owners.pop(record.virtual_ip).difference(*owners.values()):
        raise CommandError(f"{taken} (MAC address {', '.join(sorted(strangers))}): choose an unused one")


def warn_of_other_servers(layout: Layout, before: ClusterRecord, record: ClusterRecord) -> None:
    if record.virtual_ip not in ("", before.virtual_ip) and other_servers(layout, before):
        warn(f"every server needs this option: run `kajitori restart --virtual-ip {record.virtual_ip}` on each")

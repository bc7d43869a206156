"""Rejects the options of `up` that cannot work in a sandbox."""

from ipaddress import ip_address, ip_network

from kajitori.cluster.datadir.address_ranges import NODES, PODS, SERVICES
from kajitori.cluster.datadir.cluster_network import cluster_network
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.sandbox.network import RANGE
from kajitori.kit.errors import CommandError


def reject_unsupported(record: ClusterRecord) -> None:
    """Raises CommandError."""
    network = cluster_network(record)
    ranges = {PODS: network.pod_cidrs, SERVICES: network.service_cidrs, NODES: network.node_cidrs}
    for option, cidr in ((option, cidr) for option, cidrs in ranges.items() for cidr in cidrs):
        if ip_network(cidr).overlaps(ip_network(RANGE)):
            raise CommandError(
                f"{option} {cidr}: overlaps with {RANGE}, which connects a named or rootless cluster with its host: "
                "choose another range"
            )
    if member := next(filter(_is_on_loopback, _etcd_members(record.store)), None):
        raise CommandError(
            f"--store: a named or rootless cluster cannot reach {member} on the host's loopback: use another address "
            "of the host, or `--store etcd`"
        )


def _etcd_members(store: str) -> tuple[str, ...]:
    if not store.startswith("etcd://"):
        return ()
    from kajitori.storage.etcd_channel import EtcdAddress
    from kajitori.storage.interface import CannotOpen

    try:
        return EtcdAddress.parse(store).members
    except CannotOpen as error:
        raise CommandError(str(error)) from error


def _is_on_loopback(member: str) -> bool:
    host = member.rpartition(":")[0].strip("[]").lower()
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"

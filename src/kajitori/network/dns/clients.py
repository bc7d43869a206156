"""Restricts the DNS server of a joined machine to the cluster's clients.

It listens on the machine's own addresses, perhaps in sight of the whole internet. A DNS server that responds to
everybody there is soon used for attacks on others.
"""

from ipaddress import ip_network
from socket import AF_INET, AF_INET6, inet_pton

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, name_of
from kajitori.client.cache import Cache
from kajitori.client.interface import WatchEventType
from kajitori.network.family import IPV4, IPV6
from kajitori.network.layout import ClusterNetwork
from kajitori.network.machines import internal_ip_of, machine_of


class ClusterClients:
    """Call it with an address: pods, nodes, and the cluster's machines are its clients."""

    def __init__(self, network: ClusterNetwork, cache: Cache) -> None:
        self._network = network
        own = (*network.pod_cidrs, *network.node_cidrs, "127.0.0.0/8", "::1/128")
        ranges = [(found.version, int(found.netmask), int(found.network_address)) for found in map(ip_network, own)]
        self._ranges = {version: tuple(pair for of, *pair in ranges if of == version) for version in (4, 6)}
        self._machines: dict[str, frozenset[str]] = {"": frozenset(network.gateways)}
        """Addresses of machines by the names of their nodes; this machine's have none."""
        cache.informer(NODE).subscribe(self._note)

    def __call__(self, address: str) -> bool:
        version, family = (6, AF_INET6) if ":" in address else (4, AF_INET)
        number = int.from_bytes(inet_pton(family, address.partition("%")[0]), "big")
        return any(number & mask == start for mask, start in self._ranges[version]) or any(
            address in known for known in self._machines.values()
        )

    def _note(self, kind: WatchEventType, node: Object, _old: Object | None) -> None:
        self._machines.pop(name_of(node), None)
        if kind is not WatchEventType.DELETED:
            known = (machine_of(node, self._network), *(internal_ip_of(node, family) for family in (IPV4, IPV6)))
            self._machines[name_of(node)] = frozenset(filter(None, known))

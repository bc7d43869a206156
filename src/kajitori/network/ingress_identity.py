"""How nodes recognize the connections of the built-in Ingress, which shares its node's network.

On its own node, by the group of Envoy's sockets. On the others, by its source address: that of its node's pod bridge,
which no other connection has when it leaves the node.
"""

from ipaddress import ip_network
from typing import NamedTuple

from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects.machines import (
    INGRESS_IDENTITY,
    SERVES_INGRESS,
    WITH_IDENTITY,
    internal_ips,
    machine_addresses,
)
from kajitori.kit.user_namespace import mapped_ids
from kajitori.network.family import IPFamily
from kajitori.network.layout import tunnel_address
from kajitori.network.machines import pod_cidr_of


class IngressSource(NamedTuple):
    """The Ingress of one node, in one address family."""

    address: str
    aliases: tuple[str, ...]
    """The addresses of its node. An `ipBlock` with one of them also admits it."""


def envoy_group() -> int | None:
    """The group in which Envoy runs: the first that `runAsGroup` rejects, or else the last of this user namespace.
    None if that has only root's."""
    return min(1 << 31, mapped_ids("gid") - 1) or None


def knows_ingress(node: Object) -> bool:
    """Whether the node takes part. One that does not admits the Ingress only by the address of its node."""
    annotations = annotations_of(node)
    return INGRESS_IDENTITY in annotations and annotations.get(SERVES_INGRESS, WITH_IDENTITY) == WITH_IDENTITY


def source_of(node: Object, family: IPFamily) -> IngressSource | None:
    """None unless the node runs an Ingress that has its own address."""
    return planned_source_of(node, family) if knows_ingress(node) else None


def planned_source_of(node: Object, family: IPFamily) -> IngressSource | None:
    """The same, also for a node that does not take part yet, but will use that address."""
    cidr = pod_cidr_of(node, family)
    if not cidr or SERVES_INGRESS not in annotations_of(node):
        return None
    pods = ip_network(cidr, strict=False)
    if pods.num_addresses == 1:
        return None
    aliases = (*internal_ips(node), *machine_addresses(node), tunnel_address(cidr).partition("/")[0])
    return IngressSource(str(pods[1]), tuple(filter(family.is_address, aliases)))

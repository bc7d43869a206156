"""Removes the addresses that a dump's author has hidden, with `***HIDDEN***`, `x.x.x.x` or any other text. Those that
an object needs are assigned later."""

from collections.abc import Sequence
from ipaddress import ip_network
from typing import Any

from kajitori.api.kinds.core import ENDPOINTS, NODE, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.kinds.networking import INGRESS, SERVICE_CIDR
from kajitori.clone.inventory import Inventory
from kajitori.sim.node import node_address

_REMOVED, _UNREACHABLE = "", node_address(0)
_FIELDS = (
    (NODE, "spec.podCIDR", _REMOVED),
    (NODE, "spec.podCIDRs", _REMOVED),
    (SERVICE, "spec.clusterIP", _REMOVED),
    (SERVICE, "spec.clusterIPs", _REMOVED),
    (SERVICE, "spec.externalIPs", _REMOVED),
    (SERVICE, "spec.loadBalancerIP", _REMOVED),
    (SERVICE, "status.loadBalancer.ingress.ip", _UNREACHABLE),
    (INGRESS, "status.loadBalancer.ingress.ip", _UNREACHABLE),
    (ENDPOINTS, "subsets.addresses.ip", _UNREACHABLE),
    (ENDPOINTS, "subsets.notReadyAddresses.ip", _UNREACHABLE),
    (ENDPOINT_SLICE, "endpoints.addresses", _UNREACHABLE),
)


def drop_hidden_addresses(inventory: Inventory) -> None:
    for resource, path, replacement in _FIELDS:
        for obj in inventory.of(resource):
            if obj.get("addressType", "IPv4") == "IPv4" and _replace(obj, path.split("."), replacement):
                inventory.changed(obj, "redacted addresses are replaced or removed", path)
    for obj in inventory.of(SERVICE_CIDR):
        if any(map(_is_hidden, obj["spec"]["cidrs"])):
            inventory.leave_out(SERVICE_CIDR, obj, "redacted address ranges")


def _replace(value: Any, path: Sequence[str], replacement: str) -> int:
    """Returns the number of changed fields."""
    if isinstance(value, list):
        return sum(_replace(item, path, replacement) for item in value)
    if not (found := value.get(path[0])):
        return 0
    if path[1:]:
        return _replace(found, path[1:], replacement)
    if not any(map(_is_hidden, found if isinstance(found, list) else [found])):
        return 0
    if replacement:
        value[path[0]] = [replacement] if isinstance(found, list) else replacement
    else:
        del value[path[0]]
    return 1


def _is_hidden(address: str) -> bool:
    try:
        ip_network(address, strict=False)
    except ValueError:
        return address != "None"  # a headless Service
    return False

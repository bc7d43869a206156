"""Gives nodes and pods the simulator's unreachable addresses, so that the API server's proxy cannot reach the real
ones. Services keep their cluster IPs, to which nothing connects."""

from collections.abc import Iterator
from ipaddress import ip_network

from kajitori.api.kinds.core import ENDPOINTS, NODE, POD, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.objects.pods import node_name
from kajitori.api.objects.services import cluster_ips, cluster_ips_field
from kajitori.clone.inventory import Inventory
from kajitori.clone.kinds import OWN
from kajitori.clone.source import CloneError
from kajitori.sim.node import node_address
from kajitori.sim.pods import Addresses

_REPLACED = "nodes and pods are simulated, and have unreachable addresses"
_SOURCE_RANGE = "source"


def replace_addresses(inventory: Inventory, first_number: int) -> None:
    """`first_number` is the lowest number that no other simulated node has."""
    hosts, own, of_pod = {}, Addresses(), {}
    for number, node in enumerate(inventory.of(NODE), first_number):
        hosts[name_of(node)] = address = node_address(number)
        node.setdefault("status", {})["addresses"] = [
            {"type": "InternalIP", "address": address},
            {"type": "Hostname", "address": name_of(node)},
        ]
        inventory.changed(node, _REPLACED)
    for pod in inventory.of(POD):
        status, host = pod["status"], hosts.get(node_name(pod), node_address(0))
        if status.get("hostIP") or status.get("hostIPs"):
            status |= {"hostIP": host, "hostIPs": [{"ip": host}]}
        if status.get("podIP") or status.get("podIPs"):
            of_pod[uid_of(pod)] = address = host if pod["spec"].get("hostNetwork") else own.of(uid_of(pod))
            status |= {"podIP": address, "podIPs": [{"ip": address}]}
            inventory.changed(pod, _REPLACED)
    _follow_pods(inventory, of_pod)


def _follow_pods(inventory: Inventory, of_pod: dict[str, str]) -> None:
    """Endpoints that are no pods were written by users, and stay."""

    def address_of(endpoint: Object) -> str | None:
        target = endpoint.get("targetRef") or {}
        return of_pod.get(target.get("uid", ""), node_address(0)) if target.get("kind") == POD.kind else None

    for piece in inventory.of(ENDPOINT_SLICE):
        for endpoint in piece.get("endpoints") or ():
            if address := address_of(endpoint):
                if piece.get("addressType") != "IPv4":
                    inventory.leave_out(ENDPOINT_SLICE, piece, OWN)
                    break
                endpoint["addresses"] = [address]
    for endpoints in inventory.of(ENDPOINTS):
        for subset in endpoints.get("subsets") or ():
            for endpoint in (*(subset.get("addresses") or ()), *(subset.get("notReadyAddresses") or ())):
                endpoint["ip"] = address_of(endpoint) or endpoint["ip"]


def settle_services(inventory: Inventory, own_range: str) -> None:
    """`own_range` is the copy's range of cluster IPs. Its first address is that of the API server."""
    for resource in (SERVICE, ENDPOINTS, ENDPOINT_SLICE):
        if found := inventory.get(resource, "kubernetes", "default"):
            inventory.leave_out(resource, found, OWN)
    if found := inventory.get(SERVICE_CIDR, "kubernetes"):
        inventory.leave_out(SERVICE_CIDR, found, OWN)
        if own_range not in found["spec"]["cidrs"] and inventory.get(SERVICE_CIDR, _SOURCE_RANGE) is None:
            body = {"metadata": {"name": _SOURCE_RANGE}, "spec": found["spec"]}
            inventory.add(SERVICE_CIDR, "the source's range of cluster IPs", body)
    services = [each for each in inventory.of(SERVICE) if each["spec"].get("type") != "ExternalName"]
    taken = {address for each in services for address in cluster_ips(each["spec"])}
    hosts = map(str, ip_network(own_range).hosts())
    reserved, free = next(hosts), (address for address in hosts if address not in taken)
    for service in services:
        _keep_ipv4(inventory, service, reserved, free)


def _keep_ipv4(inventory: Inventory, service: Object, reserved: str, free: Iterator[str]) -> None:
    """Simulated pods have only IPv4 addresses."""
    spec, before = service["spec"], cluster_ips_field(service["spec"])
    address = next((each for each in before if ":" not in each and each != reserved), None) or next(free, None)
    if address is None:
        raise CloneError(f"no cluster IP is left for Service {name_of(service)}: choose a larger range")
    if before != [address] or spec.get("ipFamilies", ["IPv4"]) != ["IPv4"]:
        spec["ipFamilyPolicy"] = "SingleStack"
        inventory.changed(service, "Services have one IPv4 address", address)
    spec |= {"clusterIP": address, "clusterIPs": [address], "ipFamilies": ["IPv4"]}
    spec.setdefault("ipFamilyPolicy", "SingleStack")

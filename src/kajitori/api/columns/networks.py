"""Table columns of services, endpoints, ingresses and addresses."""

from collections.abc import Sequence

from kajitori.api.columns.cells import (
    AGE,
    NAME,
    NONE,
    SHOWN_AT_MOST,
    UNKNOWN,
    UNSET,
    addresses,
    at,
    column,
    first_few,
    joined,
    labels,
    selector,
)
from kajitori.api.meta import Object, condition_of
from kajitori.api.objects.default_classes import OF_INGRESS, is_default
from kajitori.api.objects.forwarded_ports import FORWARDED, HostAddresses, Place
from kajitori.api.resource import Column


def _external_ip(service: Object) -> str:
    external = at(service, "spec.externalIPs", [])
    match at(service, "spec.type"):
        case "ClusterIP" | "NodePort":
            return joined(external)
        case "LoadBalancer":
            balancer = addresses(at(service, "status.loadBalancer.ingress"))
            if balancer and (forwarded := condition_of(service, FORWARDED)):
                balancer = forwarded.get("message") or balancer
            return joined([*([balancer] if balancer else []), *external], empty="<pending>")
        case "ExternalName":
            return str(at(service, "spec.externalName", ""))
    return UNKNOWN


def _service_port(port: Object) -> str:
    node_port = f":{port['nodePort']}" if port.get("nodePort") else ""
    return f"{port.get('port')}{node_port}/{port.get('protocol')}"


def _cluster_ip(service: Object) -> str:
    given = at(service, "spec.clusterIPs", ())
    return str(given[0]) if given else at(service, "spec.clusterIP") or NONE


SERVICE = (
    NAME,
    column("Type", "spec.type"),
    column("Cluster-IP", _cluster_ip),
    column("External-IP", _external_ip),
    column("Port(s)", lambda obj: joined(map(_service_port, at(obj, "spec.ports", ())))),
    AGE,
    column("Selector", lambda obj: labels(at(obj, "spec.selector")), wide=True),
)


def _host_port(ip: str, port: int) -> str:
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def _endpoints(endpoints: Object) -> str:
    found = []
    total = 0
    for subset in endpoints.get("subsets") or ():
        ips = [address.get("ip", "") for address in subset.get("addresses") or ()]
        if ports := subset.get("ports"):
            found += [
                _host_port(ip, port.get("port", 0)) for port in ports[:SHOWN_AT_MOST] for ip in ips[:SHOWN_AT_MOST]
            ]
        else:
            found += ips
        total += len(ips) * (len(ports) if ports else 1)
    return first_few(found, total=total) if endpoints.get("subsets") else NONE


ENDPOINTS = (NAME, column("Endpoints", _endpoints), AGE)


def _slice_port(port: Object) -> str:
    if port.get("port") is not None:
        return str(port["port"])
    return "*" if port.get("name") is None else str(port["name"])


def _slice_addresses(endpoint_slice: Object) -> str:
    found = [a for endpoint in endpoint_slice.get("endpoints") or () for a in endpoint.get("addresses") or ()]
    return first_few(found, empty=UNSET)


ENDPOINT_SLICE = (
    NAME,
    column("AddressType", "addressType"),
    column("Ports", lambda obj: first_few([_slice_port(p) for p in obj.get("ports") or ()], empty="") or UNSET),
    column("Endpoints", _slice_addresses),
    AGE,
)


def _hosts(ingress: Object) -> str:
    hosts = [rule["host"] for rule in at(ingress, "spec.rules", ()) if rule.get("host")]
    return first_few(hosts, empty="*")


INGRESS = (
    NAME,
    column("Class", "spec.ingressClassName", default=NONE),
    column("Hosts", _hosts),
    column("Address", lambda obj: addresses(at(obj, "status.loadBalancer.ingress"))),
    column("Ports", lambda obj: "80, 443" if at(obj, "spec.tls") else "80"),
    AGE,
)


def describe_gateway_on_host(gateway: Object, own_addresses: Sequence[str], hosts: HostAddresses) -> str:
    """Return where the host reaches the Gateway's listeners; "" if none is forwarded."""
    ports = [(e["port"], "UDP" if e["protocol"] == "UDP" else "TCP") for e in at(gateway, "spec.listeners", ())]
    return hosts.describe(Place(address, *port) for address in own_addresses[:1] for port in ports)


def cells_on_host(obj: Object, hosts: HostAddresses) -> dict[str, str]:
    """Return the cells of an Ingress or a Gateway that differ for the host, by the name of their column."""
    if obj.get("kind") == "Gateway":
        address = describe_gateway_on_host(obj, [each["value"] for each in at(obj, "status.addresses", ())], hosts)
        return {"Address": address} if address else {}
    own = hosts.find_ingress_places(obj)
    places = [place for scheme, place in own.items() if scheme == "http" or at(obj, "spec.tls")]
    cells = {"Address": hosts.describe(places), "Ports": ", ".join(str(each.port) for each in places)}
    return {name: text for name, text in cells.items() if text}


def _parameters(ingress_class: Object) -> str:
    parameters = at(ingress_class, "spec.parameters")
    if parameters is None:
        return NONE
    group = f".{parameters['apiGroup']}" if parameters.get("apiGroup") else ""
    return f"{parameters.get('kind')}{group}/{parameters.get('name')}"


def _class_name(ingress_class: Object) -> str:
    name = str(ingress_class["metadata"].get("name", ""))
    return f"{name} (default)" if is_default(ingress_class, OF_INGRESS) else name


INGRESS_CLASS = (
    Column(name="Name", cell=lambda obj, _: _class_name(obj), format="name"),
    column("Controller", "spec.controller"),
    column("Parameters", _parameters),
    AGE,
)

NETWORK_POLICY = (NAME, column("Pod-Selector", lambda obj: selector(at(obj, "spec.podSelector"))), AGE)


def _parent(address: Object) -> str:
    parent = at(address, "spec.parentRef")
    if parent is None:
        return NONE
    group = f".{parent['group']}" if parent.get("group") else ""
    parts = [f"{parent.get('resource', '')}{group}", parent.get("namespace"), parent.get("name")]
    return "/".join(part for part in parts if part)


IP_ADDRESS = (NAME, column("ParentRef", _parent))
SERVICE_CIDR = (NAME, column("CIDRs", lambda obj: ",".join(at(obj, "spec.cidrs", ()))), AGE)

"""The ports of Services, pods, Gateways and the Ingress's ConfigMaps that are forwarded to the host's loopback."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from kajitori.api.meta import Object, key_of, status_of
from kajitori.api.objects.pods import containers_of, host_ports, is_terminal
from kajitori.api.services import load_balancer_addresses
from kajitori.cluster.datadir.sandbox import Forward
from kajitori.cluster.sandbox.ports import KINDS, Wanted

_UNPRIVILEGED, _FALLBACK, _FALLBACKS = 1024, 20_000, 10_000
HOST_PORT = "HostPort"


@dataclass(frozen=True, slots=True)
class ObjectPort:
    """`owner` names the object that gets the events."""

    wanted: Wanted
    owner: Object


def port_of(owner: Object, kind: str, protocol: str, number: int, target: tuple[str, int]) -> ObjectPort:
    """A port keeps its number if that is free and unprivileged; otherwise 80 becomes 20080, or the next free port.
    `owner` must have its `apiVersion` and `kind`."""
    name, preferred = f"{kind} {key_of(owner)}:{number}", number if number >= _UNPRIVILEGED else 0
    metadata = {field: owner["metadata"].get(field) for field in ("namespace", "name", "uid")}
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "metadata": metadata}
    return ObjectPort(Wanted(name, protocol, *target, preferred, _FALLBACK + number % _FALLBACKS), reference)


def service_ports(service: Object, node_ip: str) -> Iterator[ObjectPort]:
    for port in service["spec"].get("ports") or ():
        protocol = port.get("protocol") or "TCP"
        places = [("NodePort", node_ip, port.get("nodePort"))]
        if service["spec"].get("type") == "LoadBalancer":
            places += [("LoadBalancer", address, port["port"]) for address in load_balancer_addresses(service)[:1]]
        for kind, address, number in places:
            if number and protocol in KINDS:
                owner = {**service, "apiVersion": "v1", "kind": "Service"}
                yield port_of(owner, kind, protocol, number, (address, number))


def describe_forwards(forwards: Iterable[Forward]) -> str:
    """Return the annotation FORWARDED_PORTS."""
    words = []
    for each in forwards:
        on_host = f"{each.host_address}:{each.host_port}" if each.host_address else each.host_port
        words.append(f"{each.address}:{each.port}/{each.protocol}={on_host}")
    return " ".join(sorted(words))


def pod_ports(pod: Object) -> Iterator[ObjectPort]:
    """These lead to the pod itself, because a `hostIP` such as 127.0.0.1 is reachable only on its own node."""
    lasting = {(protocol, number) for protocol, _, number in host_ports(pod["spec"]) if protocol in KINDS}
    if not lasting or is_terminal(pod) or not (address := status_of(pod).get("podIP")):
        return
    owner = {**pod, "apiVersion": "v1", "kind": "Pod"}
    for port in (port for container in containers_of(pod["spec"]) for port in container.get("ports") or ()):
        if (protocol := port.get("protocol") or "TCP", port.get("hostPort")) in lasting:
            yield port_of(owner, HOST_PORT, protocol, port["hostPort"], (address, port["containerPort"]))

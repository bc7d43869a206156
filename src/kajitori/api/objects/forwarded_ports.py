"""Where the host of a named or rootless cluster reaches its LoadBalancer Services.

The node that forwards the ports may not write Services. It lists the ports in an annotation of its Node, and the
load balancer controller derives a condition from that. `status.loadBalancer` keeps the address that pods can use.
"""

from collections.abc import Iterable

from kajitori.api.meta import Object, annotations_of

FORWARDED_PORTS = "kajitori.io/forwarded-ports"
"""The annotation of a Node, with words such as `10.0.2.100:80/TCP=20080`."""
FORWARDED = "kajitori.io/Forwarded"
"""The condition of a Service whose message `kubectl get service` shows as the external address."""
_LOOPBACK = "127.0.0.1"


def format_target(address: str, port: int, protocol: str) -> str:
    """Return the left side of a word in FORWARDED_PORTS."""
    return f"{address}:{port}/{protocol}"


def find_host_address(nodes: Iterable[Object], address: str, ports: Iterable[tuple[str, int]]) -> str:
    """Return the host's address for these protocols and ports of a load balancer; "" if none is forwarded.

    It is a bare IP address if every port has kept its number. Otherwise, each port has its own, in the same order.
    """
    words = (word.partition("=") for node in nodes for word in annotations_of(node).get(FORWARDED_PORTS, "").split())
    host_ports = {target: port for target, _, port in words if port.isdecimal()}
    found = [(port, host_ports.get(format_target(address, port, protocol))) for protocol, port in ports]
    if not any(host_port for _, host_port in found):
        return ""
    if all(host_port == str(port) for port, host_port in found):
        return _LOOPBACK
    return ",".join(f"{_LOOPBACK}:{host_port}" if host_port else "<none>" for _, host_port in found)

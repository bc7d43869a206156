"""Where the host reaches a cluster's addresses: the one lookup behind table columns, `why` and the dashboard.

Nodes list their ports in annotations, because they may not write Services. The status of a Service, an Ingress or a
Gateway keeps the address that pods can use.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple

from kajitori.api.meta import Object, annotations_of, status_of
from kajitori.api.objects.ingresses import class_of
from kajitori.api.objects.machines import internal_ips, machine_addresses

FORWARDED_PORTS = "kajitori.io/forwarded-ports"
"""The annotation of a Node, with words such as `10.0.2.100:80/TCP=20080`, or `...=192.0.2.1:80` beyond the loopback."""
INGRESS_PORTS = "kajitori.io/ingress-ports"
"""The annotation of each machine's first Node: `http=80 https=443`, perhaps with `virtual-ip=IP`, or `none`."""
FORWARDED = "kajitori.io/Forwarded"
"""The condition of a Service or a Gateway whose message `kubectl get` shows as the address."""
LOOPBACK = "127.0.0.1"
_FORWARD = re.compile(r"([0-9a-f.:]{2,45}):([0-9]{1,5})/(TCP|UDP)=(?:([0-9a-f.:]{2,45}):)?([0-9]{1,5})")
_SCHEME = re.compile(r"(https?)=([0-9]{1,5})")


class Place(NamedTuple):
    address: str
    port: int
    protocol: str = "TCP"


class HostAddresses:
    """`is_known` is False for other clusters. `forwards` lead from places on the host to those in the cluster, and
    `ingress` has the scheme of each place at which the built-in Ingress listens. It serves `ingress_classes`."""

    def __init__(self, nodes: Iterable[Object], ingress_classes: frozenset[str] = frozenset()) -> None:
        self._ingress_classes = ingress_classes
        self.is_known = False
        self.forwards: dict[Place, Place] = {}
        self.ingress: dict[Place, str] = {}
        for node in nodes:
            annotations = annotations_of(node)
            self.is_known |= INGRESS_PORTS in annotations
            for ip, port, protocol, host, host_port in _FORWARD.findall(annotations.get(FORWARDED_PORTS, "")):
                self.forwards[Place(host or LOOPBACK, int(host_port), protocol)] = Place(ip, int(port), protocol)
            virtual = re.findall(r"virtual-ip=([0-9a-f.:]+)", annotations.get(INGRESS_PORTS, ""))
            for scheme, port in _SCHEME.findall(annotations.get(INGRESS_PORTS, "")):
                for ip in (LOOPBACK, *internal_ips(node), *machine_addresses(node), *virtual):
                    self.ingress[Place(ip, int(port))] = scheme
        self._on_host = {inner: outer for outer, inner in self.forwards.items()}

    def find_on_host(self, place: Place) -> Place | None:
        """Return where the host reaches a place of the cluster, if anywhere."""
        # A named or rootless cluster forwards at least its API server. Any other is on the host's own network.
        if not self.forwards:
            return place
        found = self._on_host.get(Place(LOOPBACK, place.port) if place in self.ingress else place)
        return found._replace(address=LOOPBACK) if found and found.address == "0.0.0.0" else found  # noqa: S104

    def find_ingress_places(self, ingress: Object) -> dict[str, Place]:
        """Return where the built-in Ingress serves this one, by scheme. Another controller may have the same address,
        but its ports are unknown."""
        if class_of(ingress) not in self._ingress_classes:
            return {}
        ips = [each.get("ip") for each in (status_of(ingress).get("loadBalancer") or {}).get("ingress") or ()]
        return {scheme: place for place, scheme in self.ingress.items() if place.address in ips}

    def describe(self, places: Iterable[Place]) -> str:
        """Return the host's addresses for a column; "" if none of the places is forwarded.

        It is a bare IP address if every port has kept its number. Otherwise, each port has its own, in the same order.
        """
        found = {each: self.find_on_host(each) for each in places if self.forwards}
        if not any(found.values()):
            return ""
        if all(outer == inner._replace(address=LOOPBACK) for inner, outer in found.items()):
            return LOOPBACK
        return ",".join(f"{each.address}:{each.port}" if each else "<none>" for each in found.values())

"""The addresses and TCP ports at which a cluster serves clients outside it, and their URLs on the host."""

from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from kajitori.api.gateway import kinds as gateway
from kajitori.api.kinds import core
from kajitori.api.meta import Object, key_of, name_of, status_of
from kajitori.api.objects.exposure import is_internal
from kajitori.api.objects.forwarded_ports import LOOPBACK, HostAddresses, Place
from kajitori.api.objects.machines import STREAM_PORTS, internal_ips, machine_addresses
from kajitori.api.objects.pods import is_terminal
from kajitori.api.services import load_balancer_addresses
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.network.ingress.streams import Stream, read_stream
from kajitori.why.facts.containers import declared_ports
from kajitori.why.http_request import HttpRequest
from kajitori.why.view import View


class Exposure(NamedTuple):
    """It leads to the `backend` of a Service, to the `pod_port` of its owner, or with a `scheme` to routes. The
    Ingress has no `owner`."""

    places: Sequence[Place]
    owner: Object | None = None
    scheme: str = ""
    backend: Backend | None = None
    pod_port: int = 0

    def serves(self, target: Place, scheme: str) -> bool:
        has_place = any(each.port == target.port and target.address in ("", each.address) for each in self.places)
        return has_place and self.scheme in ("", scheme)

    def on_host(self, request: HttpRequest, hosts: HostAddresses) -> HttpRequest | None:
        """Return the request as the host must send it to arrive here."""
        forwarded = next(filter(None, map(hosts.find_on_host, self.places)), None)
        if forwarded is None:
            return None
        if not self.scheme:  # a Service or a pod, which takes any name
            return replace(request, host=forwarded.address, port=forwarded.port)
        host = request.host if self._is_reached_by_name(request, forwarded, hosts) else forwarded.address
        return replace(request, scheme=self.scheme, host=host, port=forwarded.port)

    def _is_reached_by_name(self, request: HttpRequest, forwarded: Place, hosts: HostAddresses) -> bool:
        """Whether the request's name can lead to these routes, which select by it."""
        if request.is_ip:
            return False
        if not request.is_local or forwarded.address == LOOPBACK:
            return True
        # A name below `localhost` leads only to the loopback. There, a public Gateway shares the Ingress's ports.
        is_public = not (self.owner and is_internal(self.owner))
        return is_public and hosts.ingress.get(Place(LOOPBACK, forwarded.port)) == self.scheme


async def find_exposures(view: View, hosts: HostAddresses) -> AsyncIterator[Exposure]:
    """Yield all that the user may list. Pods come last, so they are read only if nothing else matches."""
    nodes = await view.some(core.NODE)
    for each in of_ingress(hosts):
        yield each
    streams = await view.find(core.CONFIG_MAP, STREAM_PORTS["TCP"].name, STREAM_PORTS["TCP"].namespace) or {}
    for port, target in (streams.get("data") or {}).items():
        if isinstance(stream := read_stream("TCP", port, target), Stream):
            yield Exposure([Place(e.address, stream.port) for e in hosts.ingress], streams, backend=stream.backend)
    # The Gateway of another controller has the address of its proxy's Service, and its routes say more.
    for resource in (gateway.GATEWAY, core.SERVICE, core.POD):
        for obj in await view.some(resource):
            for each in of_object(obj, nodes, await view.some(gateway.LISTENER_SET)):
                yield each


def of_ingress(hosts: HostAddresses) -> Iterator[Exposure]:
    for scheme in sorted(set(hosts.ingress.values())):
        places = [place for place, served in hosts.ingress.items() if served == scheme]
        ipv6_loopback = [Place("::1", each.port) for each in places if ":" in each.address]
        yield Exposure(places + ipv6_loopback, scheme=scheme)


def of_object(obj: Object, nodes: Sequence[Object], listener_sets: Sequence[Object] = ()) -> Iterator[Exposure]:
    """Yield those of a Service, a Gateway or a pod."""
    spec = obj["spec"]
    status = status_of(obj)
    if obj["kind"] == "Service":
        external = [*load_balancer_addresses(obj), *(spec.get("externalIPs") or ())]
        for port in (each for each in spec.get("ports") or () if each["protocol"] == "TCP"):
            backend = Backend(*key_of(obj), str(port["port"]))
            yield Exposure([Place(ip, port["port"]) for ip in external], obj, backend=backend)
            if port.get("nodePort"):
                ips = [ip for ip in node_ips(nodes) if ("IPv6" if ":" in ip else "IPv4") in spec["ipFamilies"]]
                yield Exposure([Place(ip, port["nodePort"]) for ip in ips], obj, backend=backend)
    elif obj["kind"] == "Gateway":
        sets = [each for each in listener_sets if each["spec"]["parentRef"]["name"] == name_of(obj)]
        for listener in (one for each in (obj, *sets) for one in each["spec"]["listeners"] if one["protocol"] != "UDP"):
            places = [Place(each["value"], listener["port"]) for each in status.get("addresses") or ()]
            yield Exposure(places, obj, {"HTTP": "http", "HTTPS": "https"}.get(listener["protocol"], ""))
    elif status.get("podIP") and not is_terminal(obj):
        for port in declared_ports(obj):
            if port.get("hostPort") and port["protocol"] == "TCP":
                ips = node_ips([each for each in nodes if name_of(each) == spec["nodeName"]])
                places = [Place(ip, port["hostPort"]) for ip in ips if port.get("hostIP") in (None, ip, "0.0.0.0")]  # noqa: S104
                # A forwarded host port leads to the pod itself.
                places.append(Place(status["podIP"], port["containerPort"]))
                yield Exposure(places, obj, pod_port=port["containerPort"])


def node_ips(nodes: Sequence[Object]) -> list[str]:
    """Return the nodes' addresses. A machine's first node also has those of the machine, and its loopback."""
    first = [each for each in nodes if HostAddresses([each]).is_known]
    of_machines = [ip for each in first for ip in (*machine_addresses(each), LOOPBACK)]
    return [*(ip for each in nodes for ip in internal_ips(each)), *of_machines]


def find_target(request: HttpRequest, hosts: HostAddresses) -> Place | None:
    """Return where the host's request arrives in the cluster. The address is "" for a name that may have any."""
    if not hosts.forwards:
        return Place(request.host if request.is_ip else LOOPBACK if request.is_local else "", request.port)
    address = request.host if request.is_ip and not request.is_local else LOOPBACK
    on_every_address = hosts.forwards.get(Place("0.0.0.0", request.port))  # noqa: S104
    return hosts.forwards.get(Place(address, request.port), on_every_address)

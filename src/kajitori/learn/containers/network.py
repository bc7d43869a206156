"""Carries requests between the terminal and containers. `learn.traffic` applies Services, Ingresses and policies."""

import asyncio
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from ipaddress import ip_network
from typing import override

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects import listeners as sockets
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.resource import Resource
from kajitori.api.services import load_balancer_addresses
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.learn.containers import dns
from kajitori.learn.containers.network_log import Address, NetworkLog
from kajitori.learn.shell.filesystem import FILE, FileSystem, Volume
from kajitori.learn.traffic.balancer import Balancer
from kajitori.learn.traffic.responses import CONNECT, Destination, Fault, Listener, Request, Response, failed
from kajitori.learn.traffic.routing import HOST_ADDRESS, LOCALHOST, Router, behind_proxy
from kajitori.network.envoy.resources.clusters import address_in
from kajitori.why.view import View

HOPS_MAX = 8
"""Ends a loop of proxies."""
ANY_ADDRESS = ("0.0.0.0", "::")  # noqa: S104
ANY_PORT = 0
"""Its listener gets the requests for all ports without one."""
API_ADDRESS = "10.96.0.1"
_API_HOSTS = (API_ADDRESS, "kubernetes.default", "kubernetes.default.svc", f"kubernetes.default.svc.{CLUSTER_DOMAIN}")
MINIKUBE_ADDRESS = "192.168.49.2"
"""That of minikube's node, which tutorials name. Here it leads to localhost."""
_TO_LOOPBACK = re.compile(r"(.+\.)?(localhost|lvh\.me|localtest\.me|localdev\.me|kubernetes\.docker\.internal)")
_WITH_ADDRESS = re.compile(r"(?:.*[.-])?((?:[0-9]+[.-]){3}[0-9]+)\.(?:nip|sslip)\.io")
_DNS_POD: Object = {
    "metadata": {"name": "coredns", "namespace": "kube-system", "labels": {"k8s-app": "kube-dns"}},
    "spec": {"containers": []},
    "status": {"podIPs": [{"ip": dns.SERVER}]},
}
"""The pod that stands for the DNS server in NetworkPolicies."""


class _CachedView(View):
    """A pod may send many requests per second."""

    def __init__(self, client: Client, objects: Objects) -> None:
        super().__init__(client)
        self._objects = objects

    @override
    async def cluster_domain(self) -> str:
        return CLUSTER_DOMAIN

    @override
    async def get(self, resource: Resource, name: str, namespace: str = "") -> Object | None:
        return self._objects.cached(resource, name, namespace)

    @override
    async def _list(self, resource: Resource, namespace: str, labels: str = "", fields: str = "") -> list[Object]:
        if labels or fields:
            return await super()._list(resource, namespace, labels, fields)
        return list(self._objects.cached_list(resource, namespace))


@dataclass(frozen=True, slots=True)
class Loopback:
    """A server that is bound to 127.0.0.1."""

    listener: Listener

    async def __call__(self, request: Request) -> Response:
        if request.client != "127.0.0.1":
            reason = "the server listens only on 127.0.0.1: let it listen on 0.0.0.0"
            return failed(Fault.NO_CONNECTION, reason, FailureType.REFUSED)
        return await self.listener(request)


class Fabric:
    """The network of the whole cluster. `api` is the API server."""

    def __init__(self, objects: Objects, client: Client, clock: Clock, api: Listener) -> None:
        self.objects, self._client, self._clock = objects, client, clock
        self._balancer = Balancer()
        self.hosts: dict[str, dict[int, Listener]] = {API_ADDRESS: {443: api}, HOST_ADDRESS: {}}
        """The servers by address and port."""
        self.forwarded: dict[int, Listener] = {}
        """Those on the localhost of all terminals."""
        self.node_ports: dict[int, int] = {}
        """The nodes' ports by those on localhost, from the `extraPortMappings` of kind."""
        self.on_unmapped_port: Callable[[int], None] = lambda port: None
        """Gets each node port that is reached on localhost without such a mapping."""
        self.hosts_file = Volume({"file": "127.0.0.1\tlocalhost\n"})
        self.starting: dict[asyncio.Event, str] = {}
        """The addresses of engines that are starting. That takes longer than for the real program, so clients wait."""
        self._names: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        self._last: dict[str, int] = {}
        """The last host number that each node has given out."""

    def resolve_outside(self, host: str) -> str:
        """As /etc/hosts of the terminals and the public wildcard domains say. Any other host is returned as it is."""
        for line in self.hosts_file.texts["file"].lower().splitlines():
            if host in (words := line.partition("#")[0].split())[1:] and address_in(words[0]):
                host = words[0]
                break
        if found := _WITH_ADDRESS.fullmatch(host):
            host = found[1].replace("-", ".")
        return "127.0.0.1" if host in ANY_ADDRESS or _TO_LOOPBACK.fullmatch(host) else host

    def is_public(self, address: str) -> bool:
        """Whether it is that of a node or a LoadBalancer."""
        listed = self.objects.cached_list
        addresses = {each["address"] for node in listed(core.NODE) for each in node["status"].get("addresses") or ()}
        for service in listed(core.SERVICE):
            addresses.update(load_balancer_addresses(service), service["spec"].get("externalIPs") or ())
        return bool(address_in(address)) and address in addresses

    def add_host(self, address: str, name: str) -> None:
        self.hosts.setdefault(address, {})
        self._names[address] = name

    def remove_host(self, address: str) -> None:
        self.hosts.pop(address, None)
        self._names.pop(address, None)

    def assign_address(self, pod: Object) -> str:
        """From the range of the pod's node; empty if none is free."""
        if known := status_of(pod).get("podIP") or self._addresses.get(uid_of(pod)):
            return str(known)
        node = self.objects.cached(core.NODE, node_name(pod))
        if node is None or not (cidr := node["spec"].get("podCIDR")):
            return ""
        pods = {uid_of(each): each for each in self.objects.cached_list(core.POD) if not is_terminal(each)}
        self._addresses = {uid: address for uid, address in self._addresses.items() if uid in pods}
        taken = {*self._addresses.values(), *self.hosts, *(each["status"].get("podIP") for each in pods.values())}
        network = ip_network(cidr, strict=False)
        for _ in range(size := network.num_addresses - 3):
            number = self._last[cidr] = (self._last.get(cidr, -1) + 1) % size
            if (address := str(network[number + 2])) not in taken:
                self._addresses[uid_of(pod)] = address
                return address
        return ""

    def router(self, namespace: str, source: Object | None = None) -> Router:
        return Router(_CachedView(self._client, self.objects), namespace, source, has_host=True)

    def listeners_at(self, address: str) -> list[sockets.Listener] | None:
        """None if they are not known: while an engine starts, and for a placeholder that responds on every port."""
        listeners = self.hosts.get(address, {})
        if ANY_PORT in listeners or address in self.starting.values():
            return None
        hosts = {port: "127.0.0.1" if isinstance(e, Loopback) else ANY_ADDRESS[0] for port, e in listeners.items()}
        return [sockets.Listener(protocol="TCP", host=hosts[port], port=port) for port in sorted(hosts)]

    async def find_listener(self, address: str, port: int) -> Listener | None:
        listeners = self.hosts.get(address, {})
        for has_started, place in list(self.starting.items()):
            if place == address and port not in listeners:
                await has_started.wait()
        return listeners.get(port) or listeners.get(ANY_PORT)

    async def deliver(self, address: str, port: int, request: Request) -> Response:
        listener = await self.find_listener(address, port)
        if listener is None or request.hops > HOPS_MAX:
            return failed(
                Fault.NO_CONNECTION,
                Message(t"nothing listens at {address}:{port}"),
                FailureType.REFUSED,
            )
        response = await listener(request)
        return replace(response, server=self._names.get(address, response.server))

    async def send(self, found: Destination, request: Request, count: int) -> Destination:
        chosen = self._balancer.choose(found, count, client=request.client, now_s=self._clock.monotonic())
        return replace(found, responses=[await self._complete(each, request) for each in chosen])

    async def _complete(self, routed: Response, request: Request) -> Response:
        if (to := routed.handover) is None:
            return routed
        if not to.is_proxied:
            return await self.deliver(to.ip, to.port, replace(request, client=to.client or request.client))
        if request.method == CONNECT:
            return Response(200)
        url = replace(request.url, scheme="http", path=to.path or request.url.path)
        proxied = replace(request, url=url, headers={**request.headers, "x-forwarded-for": request.client})
        return behind_proxy(await self.deliver(to.ip, to.port, proxied))


class TerminalNetwork:
    """`report_inside` gets each host that responds only because a terminal is inside the cluster."""

    def __init__(
        self, fabric: Fabric, namespace: Callable[[], str], report_inside: Callable[[str], None] = lambda host: None
    ) -> None:
        self._fabric, self._namespace, self._report_inside = fabric, namespace, report_inside
        self.listeners = fabric.forwarded

    def address_of(self, host: str) -> str:
        return ""

    def _tunnel_for(self, request: Request) -> str:
        """A LoadBalancer is also on localhost, as with `minikube tunnel` or Docker Desktop, unless an Ingress is."""
        url, listed = request.url, self._fabric.objects.cached_list
        if url.host not in LOCALHOST or (url.port in (80, 443) and any(listed(networking.INGRESS))):
            return ""
        for service in listed(core.SERVICE):
            if any(each["port"] == url.port for each in service["spec"].get("ports") or ()):
                for address in load_balancer_addresses(service):
                    return address
        return ""

    async def send(self, request: Request, count: int = 1) -> Destination:
        host = self._fabric.resolve_outside(request.url.host)
        request = replace(request, url=replace(request.url, host="127.0.0.1" if host == MINIKUBE_ADDRESS else host))
        if request.url.host in LOCALHOST and request.url.port not in self.listeners:
            await self._fabric.find_listener(HOST_ADDRESS, request.url.port)  # waits for `node` in a terminal
        if request.url.host in LOCALHOST and (listener := self.listeners.get(request.url.port)):
            return Destination([await listener(request) for _ in range(count)])
        if request.url.host in _API_HOSTS:
            return Destination(
                [await self._fabric.deliver(API_ADDRESS, request.url.port, request) for _ in range(count)]
            )
        url = replace(request.url, host=self._tunnel_for(request) or request.url.host)
        if url.port in self._fabric.node_ports and url.host in LOCALHOST:
            url = replace(url, port=self._fabric.node_ports[url.port])
        found = await self._fabric.router(self._namespace()).route(url, request.headers.get("host", ""))
        is_direct = (to := found.responses[0].handover) and not to.is_proxied
        if is_direct and url.host not in (*LOCALHOST, HOST_ADDRESS) and not self._fabric.is_public(url.host):
            self._report_inside(url.host)
        if is_direct and host in LOCALHOST and url.host == host and request.url.port not in self._fabric.node_ports:
            self._fabric.on_unmapped_port(url.port)
        return await self._fabric.send(found, replace(request, client="192.0.2.254"), count)


class PodNetwork:
    """Names are resolved as /etc/hosts and /etc/resolv.conf of `files` say. `log` gets the outcome of each attempt."""

    def __init__(
        self, fabric: Fabric, pod: Object, address: str, files: FileSystem | None = None, log: NetworkLog | None = None
    ) -> None:
        self._log = log
        self.fabric, self.address = fabric, address
        self.listeners = fabric.hosts.get(address, {})
        self._pod, self._files = pod, files
        self.is_node = False
        """Whether its own address also has the node ports and the Ingresses."""

    def hold_connections(self) -> Callable[[], None]:
        """Clients of closed ports wait until the result is called."""
        self.fabric.starting[has_started := asyncio.Event()] = self.address

        def release() -> None:
            self.fabric.starting.pop(has_started, None)
            has_started.set()

        return release

    async def resolve(self, host: str) -> tuple[str, ...]:
        if address := self._without_dns(host):
            return (address,)
        return self._look_up(host) if await self.reaches_dns() else ()

    def _look_up(self, host: str) -> tuple[str, ...]:
        addresses = (self.search(host) or dns.Records(host)).addresses
        if not self.is_outside(host):  # a real cluster might resolve it
            self._note(Address(host), None if addresses else FailureType.UNRESOLVED)
        return addresses

    def _note(self, address: Address, failure: FailureType | None) -> None:
        if self._log:
            self._log.note(address, failure)

    def _lines(self, path: str) -> list[list[str]]:
        text = self._files.read(path) if self._files and self._files.kind(path) == FILE else ""
        return [words for line in text.splitlines() if (words := line.partition("#")[0].split())]

    def _setting(self, name: str) -> list[str]:
        return [word for key, *words in self._lines("/etc/resolv.conf") if key == name for word in words]

    @property
    def dns_server(self) -> str:
        return next(iter(self._setting("nameserver")), "127.0.0.1")

    @property
    def searches(self) -> list[str]:
        return self._setting("search")

    def _router(self) -> Router:
        pod = self.fabric.objects.cached(core.POD, name_of(self._pod), namespace_of(self._pod)) or self._pod
        return self.fabric.router(namespace_of(pod), pod | {"status": {"podIPs": [{"ip": self.address}]}})

    async def reaches_dns(self) -> bool:
        if self.dns_server != dns.SERVER:
            return False
        has_policies = any(self.fabric.objects.cached_list(networking.NETWORK_POLICY, namespace_of(self._pod)))
        is_denied = has_policies and await self._router().denial(_DNS_POD, dns.SERVER, ("UDP", 53))
        self._note(Address(dns.SERVER, 53, "UDP"), FailureType.DENIED if is_denied else None)
        return not is_denied

    def search(self, host: str) -> dns.Records | None:
        names = [host[:-1]] if host.endswith(".") else [*(f"{host}.{domain}" for domain in self.searches), host]
        return next(filter(None, (dns.look_up(self.fabric.objects, name.lower()) for name in names)), None)

    def _without_dns(self, host: str) -> str:
        listed = (address for address, *names in self._lines("/etc/hosts") if host in names)
        return host if address_in(host) else next(listed, "")

    def address_of(self, host: str) -> str:
        return self._without_dns(host) or next(iter((self.search(host) or dns.Records(host)).addresses), "")

    def is_outside(self, host: str) -> bool:
        """Whether a name that has no address here may have one on the Internet."""
        name = ((self.search(host) or dns.Records(host)).alias or host).removesuffix(".")
        last = name.rpartition(".")[2]
        is_inside = last in ("svc", "local") or self.fabric.objects.cached(core.NAMESPACE, last)
        return bool(re.search(r"\.([a-z]{2,3}|info|internal)$", name)) and not is_inside

    async def send(self, request: Request, count: int = 1) -> Destination:
        host, port = request.url.host, request.url.port
        if not (self._without_dns(host) or await self.reaches_dns()):
            notes = [Message(t"DNS servers outside the cluster ({host})")] * (self.dns_server != dns.SERVER)
            return Destination([failed(Fault.UNKNOWN_HOST, Message("the DNS server is not reachable"))], notes=notes)
        if not (address := self._without_dns(host) or next(iter(self._look_up(host)), "")):
            is_outside = self.is_outside(host)
            return Destination([failed(Fault.UNKNOWN_HOST, "")], notes=[Message(t"the Internet ({host})")] * is_outside)
        is_local = address in (*LOCALHOST, *ANY_ADDRESS)
        request = replace(request, client="127.0.0.1" if is_local else self.address)
        if is_local and self.listeners is self.fabric.forwarded:
            # A program in the terminal, which may have come with a shared link.
            return await TerminalNetwork(self.fabric, str).send(replace(request, is_untrusted=True), count)
        address = self.address if is_local else address
        if address == API_ADDRESS or (address == self.address and (port in self.listeners or not self.is_node)):
            return Destination([await self.fabric.deliver(address, port, request) for _ in range(count)])
        found = await self._router().route(replace(request.url, host=address), request.headers.get("host", host))
        if ip_network(address).is_global and found.responses[0].fault is Fault.TIMEOUT:
            found = replace(found, notes=[Message(t"the Internet ({address})")])
        found = await self.fabric.send(found, request, count)
        for response in found.responses:
            self._note(Address(address, port, "TCP"), response.failure)
        return found

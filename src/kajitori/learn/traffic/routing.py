"""Follows a URL to the endpoints that may get the request.

A terminal is a pod without labels in the given namespace. It resolves the hosts of Ingresses, and names that end in
`.localhost`, to the Ingress controller.
"""

import re
from collections.abc import Callable
from dataclasses import replace
from http import HTTPStatus

from kajitori.api.kinds import core, discovery, networking
from kajitori.api.meta import Object, ObjectKey, annotations_of, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.components import is_component_pod
from kajitori.api.objects.ingresses import class_names
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.values import regexes
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.client.interface import Client
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.learn.traffic import application
from kajitori.learn.traffic.balancer import Balancer
from kajitori.learn.traffic.responses import (
    Affinity,
    Destination,
    Endpoint,
    Fault,
    Handover,
    Listener,
    Request,
    Response,
    failed,
)
from kajitori.network.envoy.resources.clusters import (
    Backend,
    address_in,
    find_upstream,
    ready_addresses,
    service_named,
)
from kajitori.network.envoy.resources.patterns import path_pattern
from kajitori.network.family import family_of
from kajitori.network.policy.documents import Direction
from kajitori.why.explanation import WhyError
from kajitori.why.hops import place_of
from kajitori.why.http_request import HttpRequest
from kajitori.why.ingress_policies import ingress_pod
from kajitori.why.ingress_routes import Entrance, rule_for, through_ingress
from kajitori.why.policies import End, is_admitted, policy_hop
from kajitori.why.urls import service_at
from kajitori.why.view import Unreadable, View
from kajitori.why.wording import describe

_CLIENT_IPS = {False: "192.0.2.254", True: "2001:db8::fe"}
"""The address of the terminal, for a server without and with IPv6. Both are from the ranges for documentation."""
LOCALHOST = ("localhost", "127.0.0.1", "::1")
HOST_ADDRESS = "10.89.0.1"
"""The playground's computer outside the cluster. A real cluster's host has the same address."""


async def destination(
    client: Client, url: str, namespace: str, host: str = "", source: Object | None = None
) -> Destination:
    """`host` is the Host header, if it differs from the URL's. Raises WhyError, StatusError and Disconnected."""
    request = HttpRequest.of(url if "://" in url else f"http://{url}")
    found = await Router(View(client), namespace, source).route(request, host)
    return replace(found, responses=[await _ask_container(client, each, request) for each in found.responses])


async def _ask_container(client: Client, routed: Response, request: HttpRequest) -> Response:
    if (to := routed.handover) is None:
        return routed
    proxy = core.POD.path(to.namespace, f"{routed.pod}:{to.port}", "proxy")
    status, _, body = await client.raw("GET", f"{proxy}{to.path or request.path}?{request.query}")
    if status != HTTPStatus.SERVICE_UNAVAILABLE or b"error trying to reach service" not in body:
        return Response(status, body.decode(errors="replace"), routed.pod)
    closed = failed(Fault.NO_CONNECTION, Message(t"Pod {routed.pod} has no HTTP server on port {to.port}"))
    return behind_proxy(closed) if to.is_proxied else closed


class RoutedNetwork:
    """The `Network` of a terminal outside the playground."""

    def __init__(self, client: Client, clock: Clock, namespace: Callable[[], str]) -> None:
        self._client, self._clock, self._namespace = client, clock, namespace
        self._balancer = Balancer()
        self.listeners: dict[int, Listener] = {}

    def address_of(self, host: str) -> str:
        return ""

    async def send(self, request: Request, count: int = 1) -> Destination:
        found = await destination(self._client, request.url.url, self._namespace(), request.headers.get("host", ""))
        chosen = self._balancer.choose(found, count, client=request.client, now_s=self._clock.monotonic())
        return replace(found, responses=chosen)


def behind_proxy(response: Response) -> Response:
    return response if response.fault in (None, Fault.NOT_SIMULATED) else _from_proxy(HTTPStatus(503), response.reason)


def _rewritten_path(request: HttpRequest, ingresses: list[Object]) -> str:
    """Empty if the request's rule has no rewrite-target."""
    if (rule := rule_for(request, ingresses)) is None or not (target := rule.settings.rewrite_target):
        return ""
    found = regexes.compiled(f"^{path_pattern(rule.path)}$").search(request.path)
    groups = dict(enumerate(found.groups() if found else (), 1))
    return re.sub(r"\$\{([1-9])\}", lambda each: groups.get(int(each[1])) or "", target) or "/"


def _only(response: Response) -> Destination:
    return Destination([response])


def _from_proxy(status: HTTPStatus, reason: str) -> Response:
    return Response(status.value, f"{status.value} {status.phrase}\n", reason=reason)


class Router:
    """`source` is the pod that sends, if it is not a terminal. Only the playground `has_host`."""

    def __init__(self, view: View, namespace: str, source: Object | None = None, *, has_host: bool = False) -> None:
        self._view, self._namespace, self._has_host = view, namespace, has_host
        self._source = source or {"metadata": {"name": "terminal", "namespace": namespace}, "spec": {"containers": []}}

    async def route(self, request: HttpRequest, host: str) -> Destination:
        """Raises like `destination`."""
        try:
            return replace(await self._follow(request, host), notes=self._view.notes)
        except Unreadable as error:
            raise WhyError(str(error)) from None

    async def _follow(self, request: HttpRequest, host: str) -> Destination:
        view, name = self._view, request.host
        if backend := await self._backend(request, self._namespace):
            return await self._service(backend, is_proxied=False, host=name)
        if self._has_host and name == HOST_ADDRESS:
            return _only(await self._outside((name, request.port), is_proxied=False))
        if address_in(name):
            pods = await view.some(core.POD) or await view.all(core.POD, self._namespace)
            if pod := next((each for each in pods if name in _ips(each)), None):
                return _only(await self._pod(pod, (name, request.port), is_proxied=False))
        ingresses = await view.visible(networking.INGRESS, self._namespace)
        rules = (rule for each in ingresses for rule in each["spec"].get("rules") or ())
        hosts = [rule["host"] for rule in rules if rule.get("host")]
        if not (await self._is_node(name) or request.virtual_host(hosts)):
            if address_in(name):
                return _only(failed(Fault.TIMEOUT, Message(t"no Service, pod or node has the address {name}")))
            why = Message(t"the namespace {self._namespace} has no Service {name}, and no Ingress has that host")
            return _only(failed(Fault.UNKNOWN_HOST, why))
        if request.port != (443 if request.scheme == "https" else 80):
            return _only(failed(Fault.NO_CONNECTION, Message(t"no Service has the node port {request.port}")))
        return await self.route_by_ingress(request, host)

    async def route_by_ingress(self, request: HttpRequest, host: str) -> Destination:
        """For a request that has reached the Ingress controller."""
        view = self._view
        ingresses = await view.visible(networking.INGRESS, self._namespace)
        routed = replace(request, host=HttpRequest.of(f"http://{host}").host) if host else request
        if entrance := await through_ingress(view, routed, ingresses):
            return await self._ingress(entrance, _rewritten_path(routed, ingresses))
        if not class_names(await view.some(networking.INGRESS_CLASS)):
            return _only(
                failed(Fault.NO_CONNECTION, Message("there is no IngressClass of Kajitori's Ingress controller"))
            )
        return _only(
            _from_proxy(
                HTTPStatus.NOT_FOUND,
                Message(t"no Ingress has a rule for {routed.host}{routed.path}"),
            )
        )

    async def _is_node(self, name: str) -> bool:
        return name in ("localhost", "127.0.0.1") or name.endswith(".localhost") or bool(await self._node_at(name))

    async def _node_at(self, address: str) -> str:
        """The name of the node that has it; empty if none does."""
        for node in await self._view.some(core.NODE):
            if any(each["address"] == address for each in node["status"].get("addresses") or ()):
                return name_of(node)
        return ""

    async def _backend(self, request: HttpRequest, namespace: str) -> Backend | None:
        if service := service_named(request.host, await self._view.cluster_domain()):
            return Backend(*service, str(request.port))
        return await service_at(self._view, request, namespace, has_route=False)

    async def _ingress(self, entrance: Entrance, path: str) -> Destination:
        hop = entrance.hops[-1]
        if hop.case != "matched":
            statuses = {"redirect": HTTPStatus.FOUND, "malformed_path": HTTPStatus.BAD_REQUEST}
            statuses |= dict.fromkeys(("no_class", "absent_class"), HTTPStatus.NOT_FOUND)
            return _only(_from_proxy(statuses.get(hop.case, HTTPStatus(503)), f"{place_of(hop)}: " + describe(hop)))
        behind = await self._service(entrance.backends[0], is_proxied=True)
        responses = [
            replace(each, handover=replace(each.handover, path=path)) if each.handover else behind_proxy(each)
            for each in behind.responses
        ]
        return Destination(responses, "round-robin")

    async def _service(self, backend: Backend, *, is_proxied: bool, host: str = "") -> Destination:
        """`host` is the address that the client gave."""
        found = await self._endpoints(backend, is_proxied=is_proxied)
        if isinstance(found, Response):
            return _only(found)
        service, endpoints = found
        pods = await self._pods_by_ip(namespace_of(service))
        entry = await self._node_at(host) if address_in(host) else ""
        policy = "externalTrafficPolicy" if entry else "internalTrafficPolicy"
        is_local = service["spec"].get(policy) == "Local"
        if is_local and (node := self._only_node(entry)) and not is_proxied:
            endpoints = [each for each in endpoints if each[0] in pods and node_name(pods[each[0]]) == node]
            if not endpoints:
                subject = f"{namespace_of(service)}/{name_of(service)} ({policy}: Local, {node})"
                return _only(failed(Fault.TIMEOUT, Message(t"Service {subject} has no ready endpoints")))
        responses = [
            await self._pod(pods[each[0]], each, is_proxied=is_proxied)
            if each[0] in pods
            else await self._outside(each, is_proxied=is_proxied)
            for each in endpoints
        ]
        if entry and not is_local:
            responses = [_masquerade(each, host) for each in responses]
        if service["spec"].get("sessionAffinity") != "ClientIP":
            return Destination(responses)
        timeout_s = service["spec"]["sessionAffinityConfig"]["clientIP"]["timeoutSeconds"]
        return Destination(responses, affinity=Affinity(f"{uid_of(service)}:{backend.port}", timeout_s, endpoints))

    async def _outside(self, endpoint: Endpoint, *, is_proxied: bool) -> Response:
        ip, port = endpoint
        if not (self._has_host and ip == HOST_ADDRESS):
            return failed(
                Fault.NOT_SIMULATED,
                Message(t"the request would go to {with_port(ip, port)}, which is no simulated pod"),
            )
        host = {"metadata": {"name": ip, "namespace": "(outside)"}, "spec": {"containers": [], "hostNetwork": True}}
        if not is_proxied and (
            denial := await self.denial(host | {"status": {"podIPs": [{"ip": ip}]}}, ip, ("TCP", port))
        ):
            return failed(Fault.TIMEOUT, denial, FailureType.DENIED)
        return Response(handover=Handover("", ip, port, is_proxied))

    def _only_node(self, entry: str) -> str:
        """The node to which a traffic policy `Local` keeps the request; empty for any. The external policy does not
        apply to pods, and a terminal is on no node."""
        own = node_name(self._source)
        return ("" if own else entry) if entry else own

    async def _endpoints(
        self, backend: Backend, *, is_proxied: bool = False
    ) -> tuple[Object, list[Endpoint]] | Response:
        """The Service with its ready endpoints, or the failure of a connection."""
        view, key = self._view, ObjectKey(backend.namespace, backend.service)
        listed = await view.some(core.SERVICE) or await view.all(core.SERVICE, key.namespace)
        services = {ObjectKey(namespace_of(each), name_of(each)): each for each in listed}
        if (service := services.get(key)) is None:
            return failed(Fault.UNKNOWN_HOST, Message(t"Service {key} does not exist"))
        is_headless = service["spec"].get("clusterIP") == "None" and not is_proxied
        if is_headless:  # the name is that of the pods, so the port is not translated
            services[key] = {"spec": {"ports": [{"port": int(backend.port)}]}}
        elif service["spec"].get("type") == "ExternalName" and not is_proxied:  # only an alias in DNS
            services[key] = {"spec": service["spec"] | {"ports": []}}
        upstream = find_upstream(backend, services.get, domain=await view.cluster_domain())
        if isinstance(upstream, str):
            return failed(Fault.NO_CONNECTION, upstream, FailureType.UNSERVED)
        if upstream.external:
            return service, [(upstream.external, upstream.fixed_port)]
        upstream = replace(upstream, fixed_port=upstream.number) if is_headless else upstream
        slices = await view.all(discovery.ENDPOINT_SLICE, upstream.key.namespace)
        own = [each for each in slices if labels_of(each).get(LABEL_SERVICE_NAME) == upstream.key.name]
        is_ipv6 = (service["spec"].get("ipFamilies") or [""])[0] == "IPv6"
        if ready := sorted({each for each in ready_addresses(upstream, own) if (":" in each[0]) == is_ipv6}):
            return service if upstream.key == key else services[upstream.key], ready
        fault = Fault.UNKNOWN_HOST if is_headless else Fault.NO_CONNECTION
        return failed(fault, Message(t"Service {upstream.key} has no ready endpoints"), FailureType.UNSERVED)

    async def _pods_by_ip(self, namespace: str) -> dict[str, Object]:
        return {ip: pod for pod in await self._view.all(core.POD, namespace) for ip in _ips(pod)}

    async def _pod(self, pod: Object, endpoint: Endpoint, *, is_proxied: bool) -> Response:
        server = await self._connect(None if is_proxied else self._source, pod, endpoint)
        if isinstance(server, Response):
            return server
        if application.has_containers(pod):
            return Response(pod=name_of(pod), handover=Handover(namespace_of(pod), *endpoint, is_proxied))
        text = await application.annotation(pod, server, application.RESPONSE, self._view) or "Hello"
        if needed := await application.annotation(pod, server, application.DEPENDENCY, self._view):
            if isinstance(reached := await self._dependency(pod, needed), Response):
                response = application.signed(503, f"cannot connect to {needed}: {reached.fault}", pod, server)
                return replace(response, reason=reached.reason)
            text = f"{text} [{needed} is {with_port(*reached)}]"
        return application.signed(200, text, pod, server)

    async def _dependency(self, pod: Object, address: str) -> Endpoint | Response:
        """The first endpoint that accepts the pod's connection."""
        try:
            request = HttpRequest.of(f"http://{address}")
        except WhyError:
            return failed(Fault.UNKNOWN_HOST, Message(t"{address!r} is not HOST:PORT"))
        endpoints, pods = [(request.host, request.port)], dict[str, Object]()
        if backend := await self._backend(request, namespace_of(pod)):
            if isinstance(found := await self._endpoints(backend), Response):
                return found
            endpoints, pods = found[1], await self._pods_by_ip(namespace_of(found[0]))
        accepting = [each.strip() for each in annotations_of(pod).get(application.OUTSIDE, "").split(",")]
        for endpoint in endpoints:
            if endpoint[0] in pods:
                if not isinstance(failure := await self._connect(pod, pods[endpoint[0]], endpoint), Response):
                    return endpoint
            elif with_port(*endpoint) in accepting:
                return endpoint
            elif address_in(endpoint[0]):
                failure = failed(Fault.TIMEOUT, Message(t"nothing listens at {with_port(*endpoint)}"))
            else:
                failure = failed(
                    Fault.UNKNOWN_HOST,
                    Message(t"the name {endpoint[0]} does not resolve: no Service has it"),
                )
        assert isinstance(failure, Response)
        return failure

    async def _connect(self, client: Object | None, pod: Object, endpoint: Endpoint) -> Object | Response:
        """The container that accepts the connection. Without `client`, it comes from the Ingress."""
        ip, port = endpoint
        if denial := await self._denial(client, pod, ip, ("TCP", port)):
            return failed(Fault.TIMEOUT, denial, FailureType.DENIED)
        return {} if application.has_containers(pod) else application.server_at(pod, port)

    async def denial(self, pod: Object, ip: str, port: tuple[str, int]) -> str | None:
        """Why a NetworkPolicy drops the source's packets; None if none does."""
        return await self._denial(self._source, pod, ip, port)

    async def _denial(self, client: Object | None, pod: Object, ip: str, port: tuple[str, int]) -> str | None:
        server = await self._end(pod, ip)
        if client is None:
            own = family_of(ip).every_address
            source = await self._end(ingress_pod(own), own)
        else:
            own = next((each for each in _ips(client) if (":" in each) == (":" in ip)), _CLIENT_IPS[":" in ip])
            source = await self._end({"status": {"podIPs": [{"ip": own}]}} | client, own)
        for direction, end, other in ((Direction.EGRESS, source, server), (Direction.INGRESS, server, source)):
            if client is not None or direction is Direction.INGRESS:  # no policy isolates the Ingress itself
                policies = await self._view.all(networking.NETWORK_POLICY, namespace_of(end.document))
                if not is_admitted(hop := policy_hop(policies, direction, end, other, port)):
                    return describe(hop)
        return None

    async def _end(self, pod: Object, ip: str) -> End:
        namespaces = {name_of(each): labels_of(each) for each in await self._view.some(core.NAMESPACE)}
        return End(pod, ip, namespaces.get(namespace_of(pod)))


def _ips(pod: Object) -> list[str]:
    """A mirror pod only shows its node's address."""
    if is_terminal(pod) or is_component_pod(pod):
        return []
    return [each["ip"] for each in status_of(pod).get("podIPs") or ()]


def _masquerade(response: Response, address: str) -> Response:
    return replace(response, handover=replace(response.handover, client=address)) if response.handover else response

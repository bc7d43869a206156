"""Follows a URL to the endpoints that may get the request.

The client is a pod without labels in the given namespace. It resolves the hosts of Ingresses, and names that end in
`.localhost`, to the Ingress controller.
"""

from dataclasses import replace
from http import HTTPStatus

from kajitori.api.kinds import core, discovery, networking
from kajitori.api.meta import Object, ObjectKey, annotations_of, labels_of, name_of, namespace_of
from kajitori.api.objects.ingresses import class_names
from kajitori.api.objects.pods import is_terminal
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.client.interface import Client
from kajitori.kit.addresses import with_port
from kajitori.learn.traffic import application
from kajitori.learn.traffic.responses import Destination, Fault, Response, failed
from kajitori.network.envoy.resources.clusters import (
    Backend,
    address_in,
    find_upstream,
    ready_addresses,
    service_named,
)
from kajitori.network.policy.documents import Direction
from kajitori.why.explanation import WhyError
from kajitori.why.http_request import HttpRequest
from kajitori.why.ingress_routes import Entrance, through_ingress
from kajitori.why.policies import End, policy_hop
from kajitori.why.reader import Reader
from kajitori.why.urls import service_at
from kajitori.why.view import Unreadable, View

_CLIENT_IPS = {False: "192.0.2.254", True: "2001:db8::fe"}
"""The address of the terminal, for a server without and with IPv6. Both are from the ranges for documentation."""
Endpoint = tuple[str, int]


async def destination(client: Client, url: str, namespace: str, host: str = "") -> Destination:
    """`host` is the Host header, if it differs from the URL's. Raises WhyError, StatusError and Disconnected."""
    view = View(client)
    request = HttpRequest.of(url if "://" in url else f"http://{url}")
    try:
        found = await _Router(view, namespace).follow(request, host)
    except Unreadable as error:
        raise WhyError(str(error)) from None
    return replace(found, notes=view.notes)


def _only(response: Response) -> Destination:
    return Destination([response])


def _from_proxy(status: HTTPStatus, reason: str) -> Response:
    return Response(status.value, f"{status.value} {status.phrase}\n", reason=reason)


class _Router:
    def __init__(self, view: View, namespace: str) -> None:
        self._view, self._namespace = view, namespace

    async def follow(self, request: HttpRequest, host: str) -> Destination:
        view, name = self._view, request.host
        if backend := await self._backend(request, self._namespace):
            return await self._service(backend, is_proxied=False)
        if address_in(name):
            pods = await view.some(core.POD) or await view.all(core.POD, self._namespace)
            if pod := next((each for each in pods if name in _ips(each)), None):
                return _only(await self._pod(pod, (name, request.port), is_proxied=False))
        ingresses = await Reader(view.client, view.notes).visible(networking.INGRESS, self._namespace)
        rules = (rule for each in ingresses for rule in each["spec"].get("rules") or ())
        hosts = [rule["host"] for rule in rules if rule.get("host")]
        if not (await self._is_node(name) or request.virtual_host(hosts)):
            if address_in(name):
                return _only(failed(Fault.TIMEOUT, f"no Service, pod or node has the address {name}"))
            why = f"the namespace {self._namespace} has no Service {name}, and no Ingress has that host"
            return _only(failed(Fault.UNKNOWN_HOST, why))
        if request.port != (443 if request.scheme == "https" else 80):
            return _only(failed(Fault.NO_CONNECTION, f"no Service has the node port {request.port}"))
        routed = replace(request, host=HttpRequest.of(f"http://{host}").host) if host else request
        if entrance := await through_ingress(Reader(view.client, view.notes), routed, ingresses):
            return await self._ingress(entrance)
        if not class_names(await view.some(networking.INGRESS_CLASS)):
            return _only(failed(Fault.NO_CONNECTION, "there is no IngressClass of Kajitori's Ingress controller"))
        return _only(_from_proxy(HTTPStatus.NOT_FOUND, f"no Ingress has a rule for {routed.host}{routed.path}"))

    async def _is_node(self, name: str) -> bool:
        if name in ("localhost", "127.0.0.1") or name.endswith(".localhost"):
            return True
        nodes = await self._view.some(core.NODE)
        return any(each["address"] == name for node in nodes for each in node["status"].get("addresses") or ())

    async def _backend(self, request: HttpRequest, namespace: str) -> Backend | None:
        if service := service_named(request.host, await self._view.cluster_domain()):
            return Backend(*service, str(request.port))
        return await service_at(self._view, request, namespace, has_route=False)

    async def _ingress(self, entrance: Entrance) -> Destination:
        hop = entrance.hops[-1]
        if hop.reason != "Matched":
            statuses = {"Redirect": HTTPStatus.FOUND, "MalformedPath": HTTPStatus.BAD_REQUEST}
            status = (statuses | {"NoIngressClass": HTTPStatus.NOT_FOUND}).get(hop.reason, HTTPStatus(503))
            return _only(_from_proxy(status, f"{hop.subject}: {hop.message}"))
        behind = await self._service(entrance.backends[0], is_proxied=True)
        responses = [
            each if each.fault in (None, Fault.NOT_SIMULATED) else _from_proxy(HTTPStatus(503), each.reason)
            for each in behind.responses
        ]
        return Destination(responses, "round-robin")

    async def _service(self, backend: Backend, *, is_proxied: bool) -> Destination:
        found = await self._endpoints(backend, is_proxied=is_proxied)
        if isinstance(found, Response):
            return _only(found)
        service, endpoints = found
        pods = await self._pods_by_ip(namespace_of(service))
        responses = [
            await self._pod(pods[each[0]], each, is_proxied=is_proxied) if each[0] in pods else _outside(each)
            for each in endpoints
        ]
        return Destination(responses, "sticky" if service["spec"].get("sessionAffinity") == "ClientIP" else "random")

    async def _endpoints(
        self, backend: Backend, *, is_proxied: bool = False
    ) -> tuple[Object, list[Endpoint]] | Response:
        """The Service with its ready endpoints, or the failure of a connection."""
        view, key = self._view, ObjectKey(backend.namespace, backend.service)
        listed = await view.some(core.SERVICE) or await view.all(core.SERVICE, key.namespace)
        services = {ObjectKey(namespace_of(each), name_of(each)): each for each in listed}
        if (service := services.get(key)) is None:
            return failed(Fault.UNKNOWN_HOST, f"Service {key} does not exist")
        is_headless = service["spec"].get("clusterIP") == "None" and not is_proxied
        if is_headless:  # the name is that of the pods, so the port is not translated
            services[key] = {"spec": {"ports": [{"port": int(backend.port)}]}}
        elif service["spec"].get("type") == "ExternalName" and not is_proxied:  # only an alias in DNS
            services[key] = {"spec": service["spec"] | {"ports": []}}
        upstream = find_upstream(backend, services.get, domain=await view.cluster_domain())
        if isinstance(upstream, str):
            return failed(Fault.NO_CONNECTION, upstream)
        if upstream.external:
            return service, [(upstream.external, upstream.fixed_port)]
        upstream = replace(upstream, fixed_port=upstream.number) if is_headless else upstream
        slices = await view.all(discovery.ENDPOINT_SLICE, upstream.key.namespace)
        own = [each for each in slices if labels_of(each).get(LABEL_SERVICE_NAME) == upstream.key.name]
        is_ipv6 = (service["spec"].get("ipFamilies") or [""])[0] == "IPv6"
        if ready := sorted({each for each in ready_addresses(upstream, own) if (":" in each[0]) == is_ipv6}):
            return service if upstream.key == key else services[upstream.key], ready
        fault = Fault.UNKNOWN_HOST if is_headless else Fault.NO_CONNECTION
        return failed(fault, f"Service {upstream.key} has no ready endpoints")

    async def _pods_by_ip(self, namespace: str) -> dict[str, Object]:
        return {ip: pod for pod in await self._view.all(core.POD, namespace) for ip in _ips(pod)}

    async def _pod(self, pod: Object, endpoint: Endpoint, *, is_proxied: bool) -> Response:
        client = {"metadata": {"name": "terminal", "namespace": self._namespace}, "spec": {"containers": []}}
        server = await self._connect(None if is_proxied else client, pod, endpoint)
        if isinstance(server, Response):
            return server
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
            return failed(Fault.UNKNOWN_HOST, f"{address!r} is not HOST:PORT")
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
                failure = failed(Fault.TIMEOUT, f"nothing listens at {with_port(*endpoint)}")
            else:
                failure = failed(Fault.UNKNOWN_HOST, f"the name {endpoint[0]} does not resolve: no Service has it")
        assert isinstance(failure, Response)
        return failure

    async def _connect(self, client: Object | None, pod: Object, endpoint: Endpoint) -> Object | Response:
        """The container that accepts the connection. Without `client`, policies must allow every client."""
        ip, port = endpoint
        server, source = await self._end(pod, ip), None
        if client is not None:
            own = next((each for each in _ips(client) if (":" in each) == (":" in ip)), _CLIENT_IPS[":" in ip])
            source = await self._end({"status": {"podIPs": [{"ip": own}]}} | client, own)
        for direction, end, other in ((Direction.EGRESS, source, server), (Direction.INGRESS, server, source)):
            if end is not None:
                policies = await self._view.all(networking.NETWORK_POLICY, namespace_of(end.document))
                if (hop := policy_hop(policies, direction, end, other, ("TCP", port))).state != "ok":
                    return failed(Fault.TIMEOUT, hop.message)
        return application.server_at(pod, port)

    async def _end(self, pod: Object, ip: str) -> End:
        namespaces = {name_of(each): labels_of(each) for each in await self._view.some(core.NAMESPACE)}
        return End(pod, ip, namespaces.get(namespace_of(pod)))


def _ips(pod: Object) -> list[str]:
    return [] if is_terminal(pod) else [each["ip"] for each in (pod.get("status") or {}).get("podIPs") or ()]


def _outside(endpoint: Endpoint) -> Response:
    return failed(Fault.NOT_SIMULATED, f"the request would go to {with_port(*endpoint)}, which is no simulated pod")

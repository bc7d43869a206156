"""Traces the way of a request for a URL: Ingress or HTTPRoute, Service, endpoints and pods. Nothing is sent."""

from collections.abc import Sequence
from dataclasses import replace

from kajitori.api.gateway.kinds import GATEWAY
from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, key_of, name_of, spec_of, status_of
from kajitori.api.objects.components import is_component_pod
from kajitori.api.objects.exposure import is_internal
from kajitori.api.objects.firewalls import allow_command
from kajitori.api.objects.forwarded_ports import LOOPBACK, HostAddresses, Place
from kajitori.api.objects.ingresses import class_names, class_of
from kajitori.api.objects.pods import phase
from kajitori.api.services import load_balancer_addresses
from kajitori.kit.translations import Message
from kajitori.machines.facts import facts_of
from kajitori.network.envoy.resources.clusters import Backend, service_named
from kajitori.why.explanation import Ref
from kajitori.why.exposures import Exposure, find_exposures, find_target, node_ips
from kajitori.why.facts.network_log import find_by_ip
from kajitori.why.facts.services import paths_of
from kajitori.why.gateway_routes import through_gateways
from kajitori.why.hops import describe_place, hop, lacks_rule, place_of
from kajitori.why.http_request import HttpRequest
from kajitori.why.ingress_routes import Entrance, through_ingress
from kajitori.why.observations import Observation
from kajitori.why.services import Sender, pod_hops, service_hops
from kajitori.why.view import Noted, View

_PATHS_MAX = 8
_FIREWALLS_MAX = 3
_ALTERNATIVES_MAX = 8


async def trace_from_inside(view: View, request: HttpRequest, own: str) -> list[Observation]:
    """Return the steps to an address that only pods can use; none for any other. `own` is the user's namespace."""
    domain = await view.cluster_domain()
    if service := service_named(request.host, domain):
        hops = await service_hops(view, Backend(*service, str(request.port)), Sender.POD)
    elif not HostAddresses(await view.some(core.NODE)).is_known or not (
        found := await _find_inside(view, request, own)
    ):
        return []
    elif found["kind"] == "Pod":
        hops = await pod_hops(view, found, request.port, Sender.POD)
    else:
        hops = await service_hops(view, Backend(*key_of(found), str(request.port)), Sender.POD)
    view.note(Message("this address is for clients in the cluster, so the result holds for a pod"))
    return hops


async def trace_from_outside(view: View, request: HttpRequest, namespace: str) -> list[Observation]:
    if service := service_named(request.host):
        at, domain = Ref.to(core.SERVICE, service.name, service.namespace), await view.cluster_domain()
        return [hop("wrong_domain", at, domain=domain, name=service.name, namespace=service.namespace)]
    hosts = HostAddresses(await view.some(core.NODE))
    if not hosts.is_known or not (hops := await _follow_from_host(view, request, hosts, namespace)):
        return await _follow_routes(view, request, namespace)
    if not request.is_ip and not request.is_local:
        view.note(Message(t"{request.host} was not looked up: it must resolve to the cluster's host"))
    return hops


def describe_firewalls(request: HttpRequest, nodes: Sequence[Object]) -> list[str]:
    """Only the kernel knows which ports a firewall allows, so this names those firewalls that may be in the way."""
    if request.is_local:
        return []
    machines = [(name_of(node), facts) for node in nodes if (facts := facts_of(node))]
    addressed = [(name, facts) for name, facts in machines if request.host in facts.addresses]
    notes: list[str] = [
        Message(
            t"the firewall of {name} drops incoming connections by default: if other machines get no response, "
            t"run `{allow_command(facts.firewall, request.port)}` there"
        )
        for name, facts in addressed or machines
        if facts.firewall
    ]
    return notes[:_FIREWALLS_MAX]


async def _follow_from_host(
    view: View, request: HttpRequest, hosts: HostAddresses, namespace: str
) -> list[Observation]:
    """Follow the request to whatever serves its port. An address that the cluster does not know has no steps."""
    target = find_target(request, hosts)
    exposures = []
    async for each in find_exposures(view, hosts):
        exposures.append(each)
        if target and each.serves(target, request.scheme):
            if each.scheme and not target.address:  # a name may lead to any Gateway with this port, so routes decide
                return await _follow_routes(view, replace(request, port=target.port), namespace)
            return await _follow_exposure(view, replace(request, port=target.port), each, namespace)
    if target and (of_first_node := _find_behind_gateway_address(target, request.scheme, exposures)):
        return await _follow_exposure(view, replace(request, port=target.port), of_first_node, namespace)
    return await _explain_closed(view, request, exposures, hosts, namespace)


def _find_behind_gateway_address(target: Place, scheme: str, exposures: Sequence[Exposure]) -> Exposure | None:
    """A Gateway's IPv4 address is one more of the machine, so its other ports are those of the first node."""
    of_gateways = {each.places[0].address for each in exposures if each.scheme and each.owner and each.places}
    if target.address not in of_gateways or ":" in target.address:
        return None
    on_loopback = target._replace(address=LOOPBACK)
    return next((each for each in exposures if each.serves(on_loopback, scheme)), None)


async def _explain_closed(
    view: View, request: HttpRequest, exposures: Sequence[Exposure], hosts: HostAddresses, namespace: str
) -> list[Observation]:
    """Explain a request that nothing serves. Returns no steps if a router or another controller may still serve it."""
    own = {*node_ips(await view.some(core.NODE)), *(place.address for each in exposures for place in each.places)}
    is_elsewhere = request.is_ip and not request.is_local and request.host not in own
    if is_elsewhere or (not hosts.forwards and await _is_for_other_controller(view, request)):
        return []
    case = "not_forwarded" if hosts.forwards and request.is_ip and not request.is_local else "not_exposed"
    has_read_all = view.has_listed(core.SERVICE, "") and view.has_listed(core.POD, "")
    if not has_read_all or await _may_serve_unexposed(view, request, find_target(request, hosts)):
        case += "/unsure"
    advice = Message("see the addresses with `kubectl get services,ingresses -A`")
    if url := await _find_alternative(view, request, exposures, hosts, namespace):
        advice = Message(t"use the URL {url}")
    about = {"scheme": request.scheme.upper(), "port": request.port, "host": request.host, "advice": advice}
    if request.is_local:
        view.note(Message("other programs on the host, such as kubectl port-forward, were not checked"))
    return [hop(case, Ref("", "Host", "", ""), **about)]


async def _find_inside(view: View, request: HttpRequest, own: str) -> Object | None:
    """Return the Service or pod with this IP, or the Service `NAME[.NAMESPACE]` if no Ingress has that host."""
    if request.is_ip and not request.is_local:
        return await find_by_ip(request.host, own, view)
    name, _, namespace = request.host.partition(".")
    if "." in namespace or _paths(request, await view.some(networking.INGRESS)):
        return None
    return await view.find(core.SERVICE, name, namespace or own)


async def _is_for_other_controller(view: View, request: HttpRequest, places: Sequence[Place] = ()) -> bool:
    """Whether an Ingress of another installed controller has rules for the host, or is published at one of `places`."""
    classes = await view.some(networking.INGRESS_CLASS)
    others = set(map(name_of, classes)) - set(class_names(classes))
    ingresses = [each for each in await view.some(networking.INGRESS) if class_of(each) in others]
    # Its status names no port, and Services share addresses. So only the standard ports count.
    published = {Place(ip, port) for each in ingresses for ip in load_balancer_addresses(each) for port in (80, 443)}
    return bool(_paths(request, ingresses)) or not published.isdisjoint(places)


async def _may_serve_unexposed(view: View, request: HttpRequest, target: Place | None) -> bool:
    """Whether the API server or a pod on the node's network may listen there. Neither has to declare its port."""
    if target is None:
        return False
    api = [each for each in await view.some(core.SERVICE) if key_of(each) == ("default", "kubernetes")]
    api_ports = [port["targetPort"] for each in api for port in each["spec"]["ports"]]
    if target.port in api_ports:
        return request.scheme == "https"
    on_node = [each for each in await view.some(core.POD) if each["spec"].get("hostNetwork")]
    return any(phase(each) == "Running" and not is_component_pod(each) for each in on_node)


async def _find_alternative(
    view: View, request: HttpRequest, exposures: Sequence[Exposure], hosts: HostAddresses, namespace: str
) -> str:
    """Return the URL that the user probably means: that of the same port in the cluster, or of a route for the name."""
    wanted = (request.host, request.port, "TCP")
    exact = [each for each in exposures if wanted in each.places]
    same_port = [each for each in exposures if any(place.port == request.port for place in each.places)]
    routes = [each for each in exposures if each.scheme == request.scheme]
    has_name = not request.is_ip and request.host != "localhost"
    for each in (routes + same_port if has_name else exact + same_port + routes)[:_ALTERNATIVES_MAX]:
        if other := each.on_host(request, hosts):
            with view.noting(Noted()):
                hops = await _follow_exposure(view, replace(other, port=each.places[0].port), each, namespace)
            if not lacks_rule(hops):
                return other.url
    return ""


async def _follow_exposure(view: View, request: HttpRequest, exposure: Exposure, namespace: str) -> list[Observation]:
    """`request` has the port in the cluster."""
    if exposure.scheme:
        return await _follow_routes(view, request, namespace, exposure)
    if await _is_for_other_controller(view, request, exposure.places):
        return await _follow_routes(view, request, namespace)
    owner = exposure.owner or {}
    if exposure.pod_port:
        return await pod_hops(view, owner, exposure.pod_port, Sender.POD)
    if not exposure.backend:
        return [hop("not_http", Ref.of(owner))]
    hops = await service_hops(view, exposure.backend, Sender.POD)
    is_restricted = spec_of(owner).get("loadBalancerSourceRanges") and str(request.port) == exposure.backend.port
    return [hop("source_ranges", Ref.of(owner)), *hops] if is_restricted else hops


async def _follow_routes(
    view: View, request: HttpRequest, namespace: str, at: Exposure | None = None
) -> list[Observation]:
    """Follow the rules of the Ingress or the Gateway `at` which the request arrives; without it, any that match."""
    gateway = at.owner if at else None
    is_elsewhere = gateway or (at and await _is_for_other_controller(view, request))
    ingresses = [] if is_elsewhere else await view.visible(networking.INGRESS, namespace)
    is_complete = bool(is_elsewhere) or view.has_listed(networking.INGRESS, "")
    entrances = [*filter(None, [await through_ingress(view, request, ingresses, with_certificate=True)])]
    entrances += await through_gateways(view, request, namespace)
    if gateway:
        entrances = [each for each in entrances if each.hops[0].root == Ref.of(gateway)]
    elif at:
        hidden = [Ref.of(each) for each in await view.some(GATEWAY) if is_internal(each)]
        entrances = [each for each in entrances if each.hops[0].root not in hidden]
    routed = [each for each in entrances if not lacks_rule(each.hops)]
    paths = _paths(request, ingresses)
    is_claimed = at or paths or any(each.is_specific for each in entrances)
    if not is_claimed and (backend := await service_at(view, request, namespace, has_route=bool(routed))):
        return await service_hops(view, backend, Sender.POD)
    if not routed and (paths or not entrances):
        return [_no_rule(request, paths, is_complete=is_complete, has_arrived=at is not None)]
    chosen: Entrance = max(routed or entrances, key=lambda each: each.is_specific)
    for other in routed:
        if other is not chosen and other.is_specific == chosen.is_specific:
            subject = describe_place(place_of(other.hops[0]))
            view.note(Message(t"{subject} also matches; the host's IP address decides which one is used"))
    sender = Sender.BUILT_IN_PROXY if chosen.is_built_in else Sender.OTHER_PROXY
    behind = [step for each in dict.fromkeys(chosen.backends) for step in await service_hops(view, each, sender)]
    return [*chosen.hops, *behind]


async def service_at(view: View, request: HttpRequest, own: str, *, has_route: bool) -> Backend | None:
    """The Service with this short name, IP address or node port."""
    host, port = request.host, request.port
    name, _, namespace = host.partition(".")
    if host != "localhost" and "." not in namespace and await view.find(core.SERVICE, name, namespace or own):
        return Backend(namespace or own, name, str(port))
    is_node = host in ("localhost", "127.0.0.1") or any(
        each["address"] == host
        for node in await view.some(core.NODE)
        for each in status_of(node).get("addresses") or ()
    )
    by_ip = None
    for service in await view.some(core.SERVICE) or await view.some(core.SERVICE, own):
        spec = service["spec"]
        external = [*(spec.get("externalIPs") or ()), *load_balancer_addresses(service)]
        for each in spec.get("ports") or ():
            if (is_node and each.get("nodePort") == port) or (
                host in external and each["port"] == port and not has_route
            ):
                return Backend(*key_of(service), str(each["port"]))
        by_ip = Backend(*key_of(service), str(port)) if host in (spec.get("clusterIPs") or ()) else by_ip
    return by_ip


def _paths(request: HttpRequest, ingresses: Sequence[Object]) -> list[str]:
    """The paths that Ingresses have for the request's host."""
    paths = (path for ingress in ingresses for host, path in paths_of(ingress) if host == request.host)
    return sorted({(e.get("path") or "/") + (" (Exact)" if e.get("pathType") == "Exact" else "") for e in paths})


def _no_rule(request: HttpRequest, paths: list[str], *, is_complete: bool, has_arrived: bool) -> Observation:
    about = {"host": request.host, "port": request.port, "path": request.path, "paths": ", ".join(paths[:_PATHS_MAX])}
    if not has_arrived and not paths and request.is_ip:
        return hop("unknown_address", Ref.to(core.SERVICE, ""), **about)
    case = "no_path" if paths else "no_host"
    return hop(case if is_complete else f"{case}/unsure", Ref.to(networking.INGRESS, ""), **about)

"""Explains the way of a request for a URL: Ingress or HTTPRoute, Service, endpoints and pods. Nothing is sent."""

from collections.abc import Sequence

from kajitori.api.kinds import networking
from kajitori.api.meta import Object
from kajitori.client.interface import Client
from kajitori.network.envoy.resources.clusters import Backend, service_named
from kajitori.why.chain import Chain, Hop
from kajitori.why.gateway_routes import through_gateways
from kajitori.why.http_request import HttpRequest
from kajitori.why.ingress_routes import Entrance, through_ingress
from kajitori.why.reader import Reader
from kajitori.why.services import service_hops

_FROM_A_POD = "check a client with `kajitori why pod/CLIENT --to POD:PORT`"
_FROM_THE_PROXY = "allow the proxy; the built-in one needs an ipBlock with its node's IP, unless the pod runs there"
_PATHS_MAX = 8


async def explain_url(client: Client, url: str, namespace: str = "") -> Chain:
    """`namespace` is searched if the user may not list routes in all namespaces. Raises WhyError, StatusError and
    Disconnected."""
    request = HttpRequest.of(url)
    chain = Chain(request.url)
    reader = Reader(client, chain.notes)
    if service := service_named(request.host):
        chain.hops += await service_hops(reader, Backend(*service, str(request.port)), _FROM_A_POD)
        return chain
    ingresses = await reader.visible(networking.INGRESS, namespace)
    is_complete = not chain.notes
    entrances = [*filter(None, [await through_ingress(reader, request, ingresses)])]
    entrances += await through_gateways(reader, request, namespace)
    routed = [each for each in entrances if each.hops[-1].reason != "NoRule"]
    paths = _paths(request, ingresses)
    if not routed and (paths or not entrances):
        chain.hops.append(_no_rule(request, paths, is_complete=is_complete))
        return chain
    chosen: Entrance = max(routed or entrances, key=lambda each: each.is_specific)
    for other in routed:
        if other is not chosen and other.is_specific == chosen.is_specific:
            reader.note(f"{other.hops[0].subject} also matches; the host's IP address decides which one is used")
    chain.hops += chosen.hops
    for backend in dict.fromkeys(chosen.backends):
        chain.hops += await service_hops(reader, backend, _FROM_THE_PROXY)
    return chain


def _paths(request: HttpRequest, ingresses: Sequence[Object]) -> list[str]:
    """The paths that Ingresses have for the request's host."""
    rules = (rule for ingress in ingresses for rule in (ingress.get("spec") or {}).get("rules") or ())
    own = (rule for rule in rules if rule.get("host") == request.host)
    return sorted({path.get("path") or "/" for rule in own for path in (rule.get("http") or {}).get("paths") or ()})


def _no_rule(request: HttpRequest, paths: list[str], *, is_complete: bool) -> Hop:
    if paths:
        message = f"no rule of {request.host} matches the path {request.path} (404)"
        fix = f"add a rule, or use one of: {', '.join(paths[:_PATHS_MAX])}"
    else:
        message = f"no Ingress has a rule for {request.host}, and no Gateway listens for it on port {request.port}"
        fix = "check the host name, or create an Ingress"
    return Hop("Ingress", "", "", "broken" if is_complete else "unknown", "NoRule", message, fix)

"""The URLs at which an object opens."""

from collections.abc import Iterator
from dataclasses import replace

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object
from kajitori.api.objects.forwarded_ports import LOOPBACK, HostAddresses
from kajitori.api.objects.ingresses import class_names
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.why.exposures import Exposure, of_ingress, of_object
from kajitori.why.http_request import HttpRequest
from kajitori.why.view import View

_ROOT = HttpRequest("http", LOOPBACK, 80, "/", "")


async def links(cluster: Cluster, params: Params) -> list[Object]:
    """Return the rules of an Ingress, or the exposed ports of a Service or a Gateway. `url` is empty unless
    the host is known to reach it."""
    obj = await cluster.json(Target.of(params, named=True).path())
    view = View(cluster.client, cluster.clock)
    nodes = await view.some(core.NODE)
    if obj["kind"] == "Ingress":
        own_classes = class_names(await view.some(networking.INGRESS_CLASS))
        return list(_rules(obj, HostAddresses(nodes, own_classes)))
    hosts = HostAddresses(nodes)
    names = {each["port"]: each.get("hostname") for each in obj["spec"].get("listeners") or ()}
    rows = []
    for each in (one for one in of_object(obj, nodes) if one.places):
        port = each.places[0].port
        scheme = "https" if each.backend and each.backend.port == "443" else "http"
        request = replace(_ROOT, scheme=scheme, host=names.get(port) or LOOPBACK)
        rows.append({"rule": f"{port}/TCP", "url": _url(each, request, hosts)})
    return rows


def _rules(ingress: Object, hosts: HostAddresses) -> Iterator[Object]:
    spec = ingress["spec"]
    rules = [(e.get("host"), path) for e in spec.get("rules") or () for path in (e.get("http") or {}).get("paths", ())]
    if "defaultBackend" in spec:
        rules.append((None, {"backend": spec["defaultBackend"], "pathType": "defaultBackend"}))
    by_scheme = {each.scheme: each for each in of_ingress(hosts)} if hosts.find_ingress_places(ingress) else {}
    for host, rule in rules:
        is_secure = any(host in (each.get("hosts") or [host]) for each in spec.get("tls") or ())
        request = replace(_ROOT, host=host or LOOPBACK, path=rule.get("path") or "/")
        url = _url(by_scheme.get("https" if is_secure else "http"), request, hosts)
        yield {"rule": f"{host or '*'}{request.path} ({rule['pathType']})", "url": url, **rule["backend"]}


def _url(exposure: Exposure | None, request: HttpRequest, hosts: HostAddresses) -> str:
    is_pattern = not set("*([$").isdisjoint(request.host + request.path)
    found = exposure.on_host(request, hosts) if exposure and hosts.is_known and not is_pattern else None
    return found.url if found and (request.is_ip or found.host == request.host) else ""

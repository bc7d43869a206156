"""The URLs at which an object opens."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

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


class _Rule(NamedTuple):
    """One path of an Ingress, or its default backend. A rule without a `host` matches every host."""

    host: str | None
    path: str
    path_type: str
    backend: Object


async def links(cluster: Cluster, params: Params) -> list[Object]:
    """Return the rules of an Ingress, or the exposed ports of a Service or a Gateway. `url` is empty unless
    the host is known to reach it."""
    obj = await cluster.json(Target.of(params, named=True).path())
    view = View(cluster.client, cluster.clock)
    nodes = await view.some(core.NODE)
    if obj["kind"] == "Ingress":
        own_classes = class_names(await view.some(networking.INGRESS_CLASS))
        return list(_describe_rules(obj, HostAddresses(nodes, own_classes)))
    hosts = HostAddresses(nodes)
    names = {each["port"]: each.get("hostname") for each in obj["spec"].get("listeners") or ()}
    rows = []
    for each in (one for one in of_object(obj, nodes) if one.places):
        port = each.places[0].port
        scheme = "https" if each.backend and each.backend.port == "443" else "http"
        request = replace(_ROOT, scheme=scheme, host=names.get(port) or LOOPBACK)
        rows.append({"rule": f"{port}/TCP", "url": _url(each, request, hosts)})
    return rows


def _describe_rules(ingress: Object, hosts: HostAddresses) -> Iterator[Object]:
    """Yield a row for each rule of an Ingress, with its URL and its backend."""
    is_served = bool(hosts.find_ingress_places(ingress))
    exposures = {each.scheme: each for each in of_ingress(hosts)} if is_served else {}
    for rule in _list_rules(ingress):
        exposure = exposures.get(_choose_scheme(ingress, rule.host))
        request = replace(_ROOT, host=rule.host or LOOPBACK, path=rule.path)
        label = f"{rule.host or '*'}{rule.path} ({rule.path_type})"
        yield {"rule": label, "url": _url(exposure, request, hosts), **rule.backend}


def _list_rules(ingress: Object) -> Iterator[_Rule]:
    spec = ingress["spec"]
    for rule in spec.get("rules") or ():
        for path in (rule.get("http") or {}).get("paths", ()):
            yield _Rule(rule.get("host"), path.get("path") or "/", path["pathType"], path["backend"])
    if "defaultBackend" in spec:
        yield _Rule(host=None, path="/", path_type="defaultBackend", backend=spec["defaultBackend"])


def _choose_scheme(ingress: Object, host: str | None) -> str:
    """Return `https` if a TLS entry of the Ingress lists the host, or lists no hosts at all."""
    for entry in ingress["spec"].get("tls") or ():
        if not entry.get("hosts") or host in entry["hosts"]:
            return "https"
    return "http"


def _url(exposure: Exposure | None, request: HttpRequest, hosts: HostAddresses) -> str:
    is_pattern = not set("*([$").isdisjoint(request.host + request.path)
    found = exposure.on_host(request, hosts) if exposure and hosts.is_known and not is_pattern else None
    return found.url if found and (request.is_ip or found.host == request.host) else ""

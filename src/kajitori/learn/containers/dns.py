"""The cluster's zone (the Kubernetes DNS specification), from the API server's cache.

The real DNS server needs dnspython and sockets, which the playground lacks.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kajitori.api.kinds import core, discovery
from kajitori.api.meta import Object, labels_of, name_of, namespace_of
from kajitori.api.objects.services import is_endpoint_ready
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.learn.traffic.routing import HOST_ADDRESS
from kajitori.network.envoy.resources.clusters import address_in

SERVER = "10.96.0.10"
_HOST_NAMES = ("host.docker.internal", "host.minikube.internal")
_ALIASES_MAX = 8


class Records(NamedTuple):
    """`alias` is the target of a CNAME record."""

    name: str
    addresses: tuple[str, ...] = ()
    alias: str = ""


def _endpoints(objects: Objects, service: Object) -> Iterator[tuple[str, str]]:
    """The host name and address of each ready endpoint."""
    for each in objects.cached_list(discovery.ENDPOINT_SLICE, namespace_of(service)):
        if labels_of(each).get(LABEL_SERVICE_NAME) == name_of(service):
            for endpoint in each.get("endpoints") or ():
                if is_endpoint_ready(endpoint):
                    address = endpoint["addresses"][0]
                    yield endpoint.get("hostname") or address.replace(".", "-"), address


def look_up(objects: Objects, name: str, depth: int = 0) -> Records | None:
    """For a full name in lower case. None is NXDOMAIN."""
    if name in _HOST_NAMES:
        return Records(name, (HOST_ADDRESS,))
    labels = name.removesuffix(f".{CLUSTER_DOMAIN}").split(".") if name.endswith(f".{CLUSTER_DOMAIN}") else []
    match labels:
        case [dashed, _, "pod"] if address_in(dashed.replace("-", ".")):
            return Records(name, (dashed.replace("-", "."),))
        case [*host, service_name, namespace, "svc"] if service := objects.cached(
            core.SERVICE, service_name, namespace
        ):
            spec = service["spec"]
        case _:
            return None
    if spec.get("type") == "ExternalName" and not host:
        alias = spec["externalName"].removesuffix(".")
        behind = look_up(objects, alias, depth + 1) if depth < _ALIASES_MAX else None
        return Records(name, behind.addresses if behind else (), alias)
    if not host and spec.get("clusterIP") != "None":
        return Records(name, (spec["clusterIP"],))
    addresses = sorted({address for own, address in _endpoints(objects, service) if host in ([], [own])})
    return Records(name, tuple(addresses)) if addresses else None


def name_of_address(objects: Objects, address: str) -> str:
    """That of its PTR record; empty if there is none."""
    for service in objects.cached_list(core.SERVICE):
        name = f"{name_of(service)}.{namespace_of(service)}.svc.{CLUSTER_DOMAIN}"
        if service["spec"].get("clusterIP") == address:
            return name
        if host := next((own for own, each in _endpoints(objects, service) if each == address), ""):
            return f"{host}.{name}"
    return ""

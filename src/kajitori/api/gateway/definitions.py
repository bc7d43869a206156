"""The Gateway API's CustomResourceDefinitions, which every cluster with an Ingress has, and the class `kajitori`.

The annotations are those of the API's own releases: tools read from them which version is installed.
"""

from collections.abc import Iterator, Mapping

from kajitori.api.gateway import gateways, kinds, policies, routes
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.shapes import column, definition, version

RELEASE = "v1.6.1"
VERSION_ANNOTATION = "gateway.networking.k8s.io/bundle-version"
_CHANNEL_ANNOTATION = "gateway.networking.k8s.io/channel"
_APPROVAL = {"api-approved.kubernetes.io": "https://github.com/kubernetes-sigs/gateway-api"}
SHAPES = {
    kinds.GATEWAY_CLASS: gateways.GATEWAY_CLASS,
    kinds.GATEWAY: gateways.GATEWAY,
    kinds.LISTENER_SET: gateways.LISTENER_SET,
    kinds.HTTP_ROUTE: routes.HTTP_ROUTE,
    kinds.GRPC_ROUTE: routes.GRPC_ROUTE,
    kinds.TLS_ROUTE: routes.TLS_ROUTE,
    kinds.TCP_ROUTE: routes.TCP_ROUTE,
    kinds.UDP_ROUTE: routes.UDP_ROUTE,
    kinds.REFERENCE_GRANT: policies.REFERENCE_GRANT,
    kinds.BACKEND_TLS_POLICY: policies.BACKEND_TLS_POLICY,
}
_SHORT_NAMES = {
    kinds.GATEWAY_CLASS: "gc",
    kinds.GATEWAY: "gtw",
    kinds.LISTENER_SET: "lset",
    kinds.REFERENCE_GRANT: "refgrant",
    kinds.BACKEND_TLS_POLICY: "btlspolicy",
}
_ALSO_SERVED = {
    kinds.GATEWAY_CLASS: "v1beta1",
    kinds.GATEWAY: "v1beta1",
    kinds.HTTP_ROUTE: "v1beta1",
    kinds.REFERENCE_GRANT: "v1",
}
_HOSTNAMES = {"Hostnames": ".spec.hostnames"}
_COLUMNS: Mapping[Resource, Mapping[str, str]] = {
    kinds.GATEWAY_CLASS: {
        "Controller": ".spec.controllerName",
        "Accepted": '.status.conditions[?(@.type=="Accepted")].status',
    },
    kinds.GATEWAY: {
        "Class": ".spec.gatewayClassName",
        "Address": ".status.addresses[*].value",
        "Programmed": '.status.conditions[?(@.type=="Programmed")].status',
    },
    kinds.LISTENER_SET: {
        "Accepted": '.status.conditions[?(@.type=="Accepted")].status',
        "Programmed": '.status.conditions[?(@.type=="Programmed")].status',
    },
    kinds.HTTP_ROUTE: _HOSTNAMES,
    kinds.GRPC_ROUTE: _HOSTNAMES,
}
GATEWAY_CLASS: Object = {
    "apiVersion": kinds.GATEWAY_CLASS.api_version,
    "kind": kinds.GATEWAY_CLASS.kind,
    "metadata": {"name": kinds.CLASS},
    "spec": {"controllerName": kinds.CONTROLLER, "description": "served by the Envoy that serves Ingresses"},
}


def definitions() -> Iterator[Object]:
    for resource in SHAPES:
        yield _definition(resource)


def _definition(resource: Resource) -> Object:
    names = {"categories": ["gateway-api"]}
    if short := _SHORT_NAMES.get(resource):
        names["shortNames"] = [short]
    meta: Object = {"annotations": {VERSION_ANNOTATION: RELEASE, _CHANNEL_ANNOTATION: "standard", **_APPROVAL}}
    if resource is kinds.BACKEND_TLS_POLICY:
        meta["labels"] = {"gateway.networking.k8s.io/policy": "Direct"}
    columns = [column(name, path) for name, path in _COLUMNS.get(resource, {}).items()]
    served = sorted({resource.version, _ALSO_SERVED.get(resource, resource.version)})
    return definition(resource, [version(resource, name, SHAPES[resource], columns) for name in served], meta, **names)

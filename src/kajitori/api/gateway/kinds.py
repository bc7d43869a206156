"""The kinds of the Gateway API as clients know them."""

from kajitori.api.resource import Resource

GROUP = "gateway.networking.k8s.io"
CONTROLLER = "kajitori.io/gateway"
CLASS = "kajitori"


def _kind(kind: str, plural: str, *, version: str = "v1", namespaced: bool = True) -> Resource:
    return Resource(group=GROUP, version=version, kind=kind, plural=plural, namespaced=namespaced)


GATEWAY_CLASS = _kind("GatewayClass", "gatewayclasses", namespaced=False)
GATEWAY = _kind("Gateway", "gateways")
LISTENER_SET = _kind("ListenerSet", "listenersets")
HTTP_ROUTE = _kind("HTTPRoute", "httproutes")
GRPC_ROUTE = _kind("GRPCRoute", "grpcroutes")
TLS_ROUTE = _kind("TLSRoute", "tlsroutes")
TCP_ROUTE = _kind("TCPRoute", "tcproutes")
UDP_ROUTE = _kind("UDPRoute", "udproutes")
REFERENCE_GRANT = _kind("ReferenceGrant", "referencegrants", version="v1beta1")
BACKEND_TLS_POLICY = _kind("BackendTLSPolicy", "backendtlspolicies")

ROUTES = (HTTP_ROUTE, GRPC_ROUTE, TLS_ROUTE, TCP_ROUTE, UDP_ROUTE)
WITH_STATUS = (GATEWAY_CLASS, GATEWAY, LISTENER_SET, *ROUTES, BACKEND_TLS_POLICY)
EVERY = (*WITH_STATUS, REFERENCE_GRANT)
EXPERIMENTAL_GROUP = "gateway.networking.x-k8s.io"
UNSUPPORTED = (
    Resource(
        group=EXPERIMENTAL_GROUP,
        version="v1alpha1",
        kind="XBackendTrafficPolicy",
        plural="xbackendtrafficpolicies",
        namespaced=True,
    ),
    Resource(group=EXPERIMENTAL_GROUP, version="v1alpha1", kind="XMesh", plural="xmeshes", namespaced=False),
)
"""Kinds of the experimental channel that no route refers to, so that only an event can say that they have no effect."""
_EARLIER = {
    GRPC_ROUTE: "v1alpha2",
    TLS_ROUTE: "v1alpha2",
    TCP_ROUTE: "v1alpha2",
    UDP_ROUTE: "v1alpha2",
    BACKEND_TLS_POLICY: "v1alpha3",
}


def earlier_version(resource: Resource) -> Resource | None:
    """The kind in releases that lack its present version. The fields are the same."""
    return _kind(resource.kind, resource.plural, version=_EARLIER[resource]) if resource in _EARLIER else None

"""External authentication: `lua/location.lua` asks a service about each request, for Ingresses and Gateways alike.

The filter `GATE` then admits only a request that the script has marked, so every failure denies access.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from kajitori.network.envoy.resources.filters import for_one_route

Resource = dict[str, Any]

CLIENT_HEADERS = {"x-real-ip": "${remote_addr}", "x-forwarded-for": "${remote_addr}"}
"""Every HTTP service gets these, instead of the client's own."""
_EXT_AUTHZ = "type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz"


def http_auth_service(
    cluster: str, timeout_ms: int, headers: Mapping[str, str], response_headers: Iterable[str]
) -> Resource:
    """The script's instructions. `headers` are templates for the request to the service, and `response_headers` are
    copied from its response to the request for the backend."""
    return {
        "cluster": cluster,
        "timeout_ms": str(timeout_ms),
        "headers": [[name, text] for name, text in headers.items()],
        "response_headers": tuple(response_headers),
    }


def grpc_auth_filter(cluster: str, timeout_ms: int, request_headers: Iterable[str], body_bytes_max: int) -> Resource:
    """The configuration of the filter `GRPC_AUTH`. The script cannot speak gRPC, so Envoy's own client asks a service
    with its protocol `ext_authz`. Without `request_headers`, the service gets all."""
    settings: Resource = {
        "grpc_service": {
            "envoy_grpc": {"cluster_name": cluster, "authority": "auth"},
            "timeout": f"{timeout_ms / 1000}s",
        },
        "transport_api_version": "V3",
        "status_on_error": {"code": "InternalServerError"},
        "validate_mutations": True,
    }
    if names := [{"exact": name} for name in request_headers]:
        settings["allowed_headers"] = {"patterns": names}
    if body_bytes_max:
        settings["with_request_body"] = {"max_request_bytes": body_bytes_max, "pack_as_bytes": True}
    return for_one_route("ext_authz", _EXT_AUTHZ, **settings)

"""The addresses behind the Service `kubernetes`: its Endpoints and its EndpointSlice."""

from collections.abc import Iterator, Sequence

from kajitori.api.kinds import core, discovery
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_SERVICE_NAME, LABEL_SKIP_MIRROR


def published(addresses: Sequence[str], port: int) -> Iterator[tuple[Resource, Object]]:
    """Both objects, for API servers at these addresses, which are all of one family."""
    yield (
        core.ENDPOINTS,
        {
            "apiVersion": "v1",
            "kind": "Endpoints",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {LABEL_SKIP_MIRROR: "true"},
            },
            "subsets": [
                {
                    "addresses": [{"ip": address} for address in addresses],
                    "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
                }
            ],
        },
    )
    yield (
        discovery.ENDPOINT_SLICE,
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {LABEL_SERVICE_NAME: "kubernetes"},
            },
            "addressType": "IPv6" if any(":" in address for address in addresses) else "IPv4",
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in addresses],
            "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
        },
    )

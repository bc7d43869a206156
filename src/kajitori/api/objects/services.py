"""Facts about a Service that several components need."""

from kajitori.api.meta import Object


def cluster_ips_field(spec: Object) -> list[str]:
    """A Service's `clusterIPs`, or its `clusterIP` if it has only that older field. A headless one has `["None"]`."""
    if spec.get("clusterIPs"):
        return list(spec["clusterIPs"])
    return [spec["clusterIP"]] if spec.get("clusterIP") else []


def cluster_ips(spec: Object) -> list[str]:
    """A Service's addresses inside the cluster; none for a headless or an ExternalName Service."""
    if spec.get("type") == "ExternalName":
        return []
    return [ip for ip in cluster_ips_field(spec) if ip not in ("", "None")]


def is_endpoint_ready(endpoint: Object) -> bool:
    """Whether an endpoint of an EndpointSlice takes new traffic. The API defines a missing condition as true."""
    return (endpoint.get("conditions") or {}).get("ready") is not False

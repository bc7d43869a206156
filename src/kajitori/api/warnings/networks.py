"""Warnings about services, their endpoints, ingresses and network policies."""

from collections.abc import Iterator

from kajitori.api.meta import Object, labels_of, spec_of
from kajitori.api.warnings.addresses import address_warnings, cidr_warnings
from kajitori.api.well_known import (
    ANNOTATION_INGRESS_CLASS,
    ANNOTATION_TOPOLOGY_HINTS,
    ANNOTATION_TOPOLOGY_MODE,
    LABEL_ENDPOINTS_MANAGED_BY,
    LABEL_SLICE_MANAGED_BY,
)

_MANAGED_ENDPOINTS = (LABEL_ENDPOINTS_MANAGED_BY, ("endpoint-controller",))
_MANAGED_SLICES = (
    LABEL_SLICE_MANAGED_BY,
    ("endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"),
)


def service_warnings(new: Object, old: Object | None) -> list[str]:
    return list(_service(new))


def _service(service: Object) -> Iterator[str]:  # noqa: C901
    spec = spec_of(service)
    kind, external = spec.get("type"), spec.get("externalIPs") or ()
    headless = kind == "ClusterIP" and spec.get("clusterIP") == "None"
    if ANNOTATION_TOPOLOGY_HINTS in (service["metadata"].get("annotations") or ()):
        yield (f"annotation {ANNOTATION_TOPOLOGY_HINTS} is deprecated, please use {ANNOTATION_TOPOLOGY_MODE} instead")
    if spec.get("clusterIP") not in (None, "", "None"):
        for index, address in enumerate(spec.get("clusterIPs") or ()):
            yield from address_warnings(f"spec.clusterIPs[{index}]", address)
    if headless:
        if spec.get("loadBalancerIP"):
            yield "spec.loadBalancerIP is ignored for headless services"
        if external:
            yield "spec.externalIPs is ignored for headless services"
        if spec.get("sessionAffinity", "None") != "None":
            yield "spec.SessionAffinity is ignored for headless services"
    for index, address in enumerate(external):
        yield from address_warnings(f"spec.externalIPs[{index}]", address)
    if external and not headless and kind != "ExternalName":
        yield "spec.externalIPs is deprecated and may no longer be implemented in some clusters"
    yield from address_warnings("spec.loadBalancerIP", spec.get("loadBalancerIP") or "")
    for index, block in enumerate(spec.get("loadBalancerSourceRanges") or ()):
        yield from cidr_warnings(f"spec.loadBalancerSourceRanges[{index}]", block)
    if kind == "ExternalName" and external:
        yield 'spec.externalIPs is ignored when spec.type is "ExternalName"'
    if kind != "ExternalName" and spec.get("externalName"):
        yield 'spec.externalName is ignored when spec.type is not "ExternalName"'
    if spec.get("trafficDistribution") == "PreferClose":
        yield 'spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"'


def endpoints_warnings(new: Object, old: Object | None) -> list[str]:
    if _is_managed(new, *_MANAGED_ENDPOINTS):
        return []
    return [
        text
        for i, subset in enumerate(new.get("subsets") or ())
        for group in ("addresses", "notReadyAddresses")
        for j, address in enumerate(subset.get(group) or ())
        for text in address_warnings(f"subsets[{i}].{group}[{j}].ip", address.get("ip") or "")
    ]


def endpoint_slice_warnings(new: Object, old: Object | None) -> list[str]:
    found = []
    if old is None and new.get("addressType") == "FQDN":
        found.append("spec.addressType: FQDN endpoints are deprecated")
    if not _is_managed(new, *_MANAGED_SLICES):
        found += [
            text
            for i, endpoint in enumerate(new.get("endpoints") or ())
            for j, address in enumerate(endpoint.get("addresses") or ())
            for text in address_warnings(f"endpoints[{i}].addresses[{j}]", address)
        ]
    return found


def _is_managed(obj: Object, label: str, controllers: tuple[str, ...]) -> bool:
    """Whether one of our own controllers wrote the object. These write canonical addresses, so there is nothing to
    check."""
    return labels_of(obj).get(label) in controllers


def ingress_warnings(new: Object, old: Object | None) -> list[str]:
    annotated = ANNOTATION_INGRESS_CLASS in (new["metadata"].get("annotations") or ())
    if old is not None or not annotated or spec_of(new).get("ingressClassName") is not None:
        return []
    return [f"annotation \"{ANNOTATION_INGRESS_CLASS}\" is deprecated, please use 'spec.ingressClassName' instead"]


def network_policy_warnings(new: Object, old: Object | None) -> list[str]:
    return [
        text
        for direction, peers in (("ingress", "from"), ("egress", "to"))
        for i, rule in enumerate(spec_of(new).get(direction) or ())
        for j, peer in enumerate(rule.get(peers) or ())
        if (block := peer.get("ipBlock"))
        for text in _block(f"spec.{direction}[{i}].{peers}[{j}].ipBlock", block)
    ]


def _block(at: str, block: Object) -> Iterator[str]:
    yield from cidr_warnings(f"{at}.cidr", block.get("cidr") or "")
    for index, excepted in enumerate(block.get("except") or ()):
        yield from cidr_warnings(f"{at}.except[{index}]", excepted)


def node_warnings(new: Object, old: Object | None) -> list[str]:
    spec = spec_of(new)
    found = []
    if spec.get("configSource") is not None:
        found.append("spec.configSource: the feature is removed")
    if spec.get("externalID"):
        found.append("spec.externalID: this field is deprecated, and is unused by Kubernetes")
    for index, block in enumerate(spec.get("podCIDRs") or ()):
        found += cidr_warnings(f"spec.podCIDRs[{index}]", block)
    return found

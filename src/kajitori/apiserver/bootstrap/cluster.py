"""The cluster's own objects: namespaces, classes, the `kubernetes` Service."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from ipaddress import ip_address

from kajitori.api.kinds import core, networking, scheduling, storage
from kajitori.api.meta import Object
from kajitori.api.objects import local_path
from kajitori.api.objects.default_classes import OF_STORAGE, default_class
from kajitori.api.resource import Resource
from kajitori.api.well_known import (
    ANNOTATION_DEFAULT_INGRESS_CLASS,
    CONFIG_MAP_TOKEN_TRACKING,
    LABEL_NAMESPACE_NAME,
)
from kajitori.apiserver.bootstrap.joining import JoiningFacts, joining

NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
_PRIORITY_CLASSES = (
    (
        "system-cluster-critical",
        2_000_000_000,
        "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
    ),
    (
        "system-node-critical",
        2_000_001_000,
        "Used for system critical pods that must not be moved from their current node.",
    ),
)
_INGRESS_CLASS: Object = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "IngressClass",
    "metadata": {"name": "kajitori", "annotations": {ANNOTATION_DEFAULT_INGRESS_CLASS: "true"}},
    "spec": {"controller": "kajitori.io/ingress"},
}


@dataclass(frozen=True, slots=True)
class ClusterFacts:
    """Facts about this cluster for its objects. `address` is where pods reach the API server; a loopback address is not
    published."""

    address: str
    port: int
    service_ip: str
    service_cidrs: tuple[str, ...]
    dns_ips: tuple[str, ...]
    """The address of the Service kube-dns."""
    trusted: Mapping[str, str]
    """The CAs that this server trusts, published for extension API servers."""
    administrators: str = ""
    """A group that gets every permission by a binding. If the binding is deleted, it is not created again."""
    has_ingress: bool = True
    """Whether one of our nodes serves Ingresses. Only then is there a default IngressClass."""
    has_dns: bool = True
    """Whether there is a Service kube-dns; an API server that runs alone has none."""
    has_volumes: bool = True
    """Whether our nodes provide local-path volumes."""
    has_local_volumes: bool = False
    """Whether a new default class provisions them with the type `local`."""
    has_pod_groups: bool = False
    """Whether Workloads and PodGroups are served, so that the default roles include them."""
    local_registry: str = ""
    now: str = ""
    """The current time, for objects that record one."""
    joining: JoiningFacts | None = None
    """Facts for joining machines; None if no other machine reaches this server."""


def namespaces() -> Iterator[tuple[Resource, Object]]:
    for name in NAMESPACES:
        labels = {LABEL_NAMESPACE_NAME: name}
        yield (
            core.NAMESPACE,
            {
                "apiVersion": "v1",
                "kind": "Namespace",
                "metadata": {"name": name, "labels": labels},
                "spec": {"finalizers": ["kubernetes"]},
                "status": {"phase": "Active"},
            },
        )


def defaults(facts: ClusterFacts) -> Iterator[tuple[Resource, Object]]:
    """Objects that are created if they are missing. After that they belong to the user."""
    for name, value, description in _PRIORITY_CLASSES:
        yield (
            scheduling.PRIORITY_CLASS,
            {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": name},
                "value": value,
                "description": description,
                "preemptionPolicy": "PreemptLowerPriority",
            },
        )
    if facts.has_dns:
        yield core.SERVICE, _dns_service(facts)
    if facts.has_ingress:
        yield networking.INGRESS_CLASS, _INGRESS_CLASS
    if facts.now:
        metadata = {"name": CONFIG_MAP_TOKEN_TRACKING, "namespace": "kube-system"}
        yield core.CONFIG_MAP, {"metadata": metadata, "data": {"since": facts.now[:10]}}


def service_cidr(facts: ClusterFacts) -> Iterator[tuple[Resource, Object]]:
    ready = {"type": "Ready", "status": "True", "reason": "", "message": "Kubernetes Service CIDR is ready"}
    yield (
        networking.SERVICE_CIDR,
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "ServiceCIDR",
            "metadata": {"name": "kubernetes"},
            "spec": {"cidrs": list(facts.service_cidrs)},
            "status": {"conditions": [ready | {"lastTransitionTime": facts.now}]} if facts.now else {},
        },
    )


def with_second_family(found: Object, wanted: Object) -> Object:
    """The default ServiceCIDR follows the flag only from single-stack to dual-stack."""
    cidrs = wanted["spec"]["cidrs"]
    return {**found, "spec": wanted["spec"]} if len(cidrs) == 2 and found["spec"]["cidrs"] == cidrs[:1] else found


def volume_classes(facts: ClusterFacts, present: Collection[Object]) -> Iterator[tuple[Resource, Object]]:
    """The default StorageClass for our volumes. If there is any class for them, none is created, because the first
    releases used another name. It does not take the place of the user's default class."""
    if facts.has_volumes and not any(found.get("provisioner") == local_path.PROVISIONER for found in present):
        is_default = not default_class(present, OF_STORAGE)
        yield (
            storage.STORAGE_CLASS,
            local_path.storage_class(local_path.CLASS, is_default=is_default, is_local=facts.has_local_volumes),
        )


def _dns_service(facts: ClusterFacts) -> Object:
    """The Service has no selector: each node runs a DNS server, which maintains its own EndpointSlice."""
    labels = {
        "k8s-app": "kube-dns",
        "kubernetes.io/cluster-service": "true",
        "kubernetes.io/name": "CoreDNS",
    }
    ports = [
        {"name": name, "protocol": protocol, "port": 53, "targetPort": 53}
        for name, protocol in (("dns", "UDP"), ("dns-tcp", "TCP"))
    ]
    ports.append({"name": "metrics", "protocol": "TCP", "port": 9153, "targetPort": 9153})
    annotations = {"prometheus.io/port": "9153", "prometheus.io/scrape": "true"}
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "kube-dns", "namespace": "kube-system", "labels": labels, "annotations": annotations},
        "spec": {
            "type": "ClusterIP",
            "clusterIP": facts.dns_ips[0],
            "clusterIPs": list(facts.dns_ips),
            "ipFamilies": [f"IPv{ip_address(ip).version}" for ip in facts.dns_ips],
            "ipFamilyPolicy": "SingleStack" if len(facts.dns_ips) == 1 else "PreferDualStack",
            "internalTrafficPolicy": "Cluster",
            "sessionAffinity": "None",
            "ports": ports,
        },
        "status": {"loadBalancer": {}},
    }


def own(facts: ClusterFacts) -> Iterator[tuple[Resource, Object]]:
    """Objects that are updated at every start, because they depend on this server."""
    yield core.CONFIG_MAP, extension_authentication(facts)
    if facts.local_registry:
        yield core.CONFIG_MAP, _local_registry_hosting(facts.local_registry)
    if facts.joining is not None:
        yield from joining(facts.joining)


def _local_registry_hosting(host: str) -> Object:
    """Tools such as Tilt push their images to this registry (KEP-1755)."""
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "local-registry-hosting", "namespace": "kube-public"},
        "data": {"localRegistryHosting.v1": f'host: "{host}"\n'},
    }


def api_service(facts: ClusterFacts) -> Iterator[tuple[Resource, Object]]:
    yield (
        core.SERVICE,
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {"component": "apiserver", "provider": "kubernetes"},
            },
            "spec": {
                "clusterIP": facts.service_ip,
                "clusterIPs": [facts.service_ip],
                "internalTrafficPolicy": "Cluster",
                "ipFamilies": [f"IPv{ip_address(facts.service_ip).version}"],
                "ipFamilyPolicy": "SingleStack",
                "ports": [{"name": "https", "port": 443, "protocol": "TCP", "targetPort": facts.port}],
                "sessionAffinity": "None",
                "type": "ClusterIP",
            },
            "status": {"loadBalancer": {}},
        },
    )


def extension_authentication(facts: ClusterFacts) -> Object:
    """The ConfigMap from which extension API servers learn the CAs that this one trusts."""
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "extension-apiserver-authentication", "namespace": "kube-system"},
        "data": dict(facts.trusted),
    }

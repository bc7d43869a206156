"""Priorities, which order groups and versions in discovery, and the APIServices of this server's own versions.

Source: kube-apiserver's priorities of its groups (v1.36); the API reference of apiregistration.k8s.io/v1.
"""

from kajitori.api.kinds.apiregistration import API_SERVICE
from kajitori.api.meta import Object

MANAGED = "kube-aggregator.kubernetes.io/automanaged"
ON_START, ALWAYS = "onstart", "true"
"""Values of that label: created once when a server starts, or kept for as long as the kind exists."""

Priority = tuple[int, int]
"""The group's priority, and the version's in its group: higher comes first."""

_GROUPS = {
    "": 18000,
    "apiregistration.k8s.io": 20000,
    "apps": 17800,
    "events.k8s.io": 17750,
    "authentication.k8s.io": 17700,
    "authorization.k8s.io": 17600,
    "autoscaling": 17500,
    "batch": 17400,
    "certificates.k8s.io": 17300,
    "networking.k8s.io": 17200,
    "policy": 17100,
    "rbac.authorization.k8s.io": 17000,
    "storage.k8s.io": 16800,
    "admissionregistration.k8s.io": 16700,
    "apiextensions.k8s.io": 16700,
    "scheduling.k8s.io": 16600,
    "coordination.k8s.io": 16500,
    "node.k8s.io": 16300,
    "discovery.k8s.io": 16200,
    "resource.k8s.io": 16200,
    "flowcontrol.apiserver.k8s.io": 16100,
    "internal.apiserver.k8s.io": 16000,
    "storagemigration.k8s.io": 15800,
}
_VERSION = 15
_VERSIONS = {
    ("", "v1"): 1,
    ("autoscaling", "v2"): 30,
    ("flowcontrol.apiserver.k8s.io", "v1"): 21,
    ("resource.k8s.io", "v1"): 21,
}
CUSTOM: Priority = (1000, 100)
METRICS_GROUP = "metrics.k8s.io"
_METRICS: Priority = (100, 100)
"""The priorities that metrics-server sets in its own APIService."""


def default_priority(group: str, version: str) -> Priority:
    """The priority of a version that this server serves itself. Groups that are not in the table are custom
    resources."""
    if group == METRICS_GROUP:
        return _METRICS
    if group not in _GROUPS:
        return CUSTOM
    return _GROUPS[group], _VERSIONS.get((group, version), _VERSION)


def is_built_in(group: str) -> bool:
    return group in _GROUPS


def name_of_version(group: str, version: str) -> str:
    return f"{version}.{group}"


def local_service(group: str, version: str, managed: str) -> Object:
    """The APIService of a version that this server serves itself; `managed` is its label, "" for none."""
    priority = default_priority(group, version)
    spec: Object = {"group": group} if group else {}
    spec |= {"groupPriorityMinimum": priority[0], "version": version, "versionPriority": priority[1]}
    return {
        "kind": API_SERVICE.kind,
        "apiVersion": API_SERVICE.api_version,
        "metadata": {
            "name": name_of_version(group, version),
            **({"labels": {MANAGED: managed}} if managed else {}),
        },
        "spec": spec,
    }

"""Checks whether a pod fits on this node: the last check, for pods that came without the scheduler or at the same
time."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase

from kajitori.api.meta import Object, labels_of, status_of
from kajitori.api.objects.node_fit import matches_affinity, taints_of, untolerated
from kajitori.api.objects.pods import amount, containers_of, host_ports, host_ports_clash, pod_requests, safe_sysctls
from kajitori.api.objects.resource_claims import claimed_resources
from kajitori.api.validation.resources import is_extended
from kajitori.api.well_known import LABEL_OS
from kajitori.kit.user_namespace import ALL_IDS
from kajitori.kubelet.pods.security import has_strict_groups
from kajitori.upstream.features import active

AFFINITY = "NodeAffinity"
_REASONS = {"cpu": "OutOfcpu", "memory": "OutOfmemory", "ephemeral-storage": "OutOfephemeral-storage"}


STRICT_GROUPS_REJECTED = "SupplementalGroupsPolicy=Strict is not supported in this node"


@dataclass(frozen=True, slots=True)
class HostFeatures:
    """The optional pod features that this machine supports, or its operator allows."""

    apparmor: bool = False
    unsafe_sysctls: tuple[str, ...] = ()
    """Names of sysctls, or beginnings of names with `*`, that are allowed beside the safe ones."""
    ids: int = ALL_IDS
    """The number of user and group ids, which is small on a rootless node."""


def rejection(
    pod: Object,
    others: Iterable[Object],
    allocatable: Mapping[str, str],
    node: Object | None,
    host: HostFeatures = HostFeatures(),
) -> tuple[str, str] | None:
    """Return the reason and message with which this node rejects a pod, or None if the pod may run.

    `others` are the pods that already hold resources here. `node` is None until the Node object is known; its labels
    and taints are then not checked.
    """
    return (
        _forbidden_sysctl(pod, host.unsafe_sysctls)
        or _wrong_system(pod, node)
        or _does_not_fit(pod, others, allocatable, node)
        or _unenforceable_apparmor(pod, host)
        or _unmapped_ids(pod, host.ids)
    )


def _forbidden_sysctl(pod: Object, allowed: Iterable[str]) -> tuple[str, str] | None:
    for sysctl in (pod["spec"].get("securityContext") or {}).get("sysctls") or ():
        name = sysctl["name"].replace("/", ".")  # both separators are allowed
        if name not in safe_sysctls(active().minor) and not any(fnmatchcase(name, pattern) for pattern in allowed):
            return "SysctlForbidden", f'forbidden sysctl: "{name}" not allowlisted'
    return None


def _wrong_system(pod: Object, node: Object | None) -> tuple[str, str] | None:
    """Return the reason and message if the pod needs another OS, or a groups policy that the node lacks."""
    if labels_of(pod).get(LABEL_OS, "linux") != "linux":
        return (
            "PodOSSelectorNodeLabelDoesNotMatch",
            "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label",
        )
    if ((pod["spec"].get("os") or {}).get("name") or "linux") != "linux":
        return "PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"
    if has_strict_groups(pod) and node is not None:
        features = status_of(node).get("features") or {}
        if not features.get("supplementalGroupsPolicy"):
            return "SupplementalGroupsPolicyNotSupported", STRICT_GROUPS_REJECTED
    return None


def _unenforceable_apparmor(pod: Object, host: HostFeatures) -> tuple[str, str] | None:
    """Reject a pod whose AppArmor profile could not be enforced, instead of ignoring the profile."""
    contexts = [pod["spec"].get("securityContext"), *(c.get("securityContext") for c in containers_of(pod["spec"]))]
    profiles = [context["appArmorProfile"] for context in contexts if context and context.get("appArmorProfile")]
    if not host.apparmor and any(profile["type"] != "Unconfined" for profile in profiles):
        return "AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host"
    return None


def _unmapped_ids(pod: Object, ids: int) -> tuple[str, str] | None:
    """Return the reason and message if the pod needs a user or group ID that a rootless node lacks; otherwise None.

    `ids` is the number of IDs that the node has.
    """
    if ids == ALL_IDS:
        return None
    limit = f"this rootless node has only the ids 0 to {ids - 1}"
    if pod["spec"].get("hostUsers") is False:
        return "IDNotMapped", f"hostUsers: false needs ids for a further user namespace, and {limit}: remove the field"
    for pod_or_container in (pod["spec"], *containers_of(pod["spec"])):
        context = pod_or_container.get("securityContext") or {}
        requested = [(name, context.get(name) or 0) for name in ("runAsUser", "runAsGroup", "fsGroup")]
        requested += [("supplementalGroups", group) for group in context.get("supplementalGroups") or ()]
        for name, number in requested:
            if number >= ids:
                fix = "use a lower one, or extend the user's ranges in /etc/subuid and /etc/subgid"
                return "IDNotMapped", f"{name} is {number}, but {limit}: {fix}"
    return None


def _node_requests(pod: Object) -> dict[str, int]:
    """The pod's resource requests, without the extended resources that it gets through a ResourceClaim."""
    claimed = claimed_resources(pod)
    return {name: amount for name, amount in pod_requests(pod).items() if name not in claimed}


def _does_not_fit(
    pod: Object, others: Iterable[Object], allocatable: Mapping[str, str], node: Object | None
) -> tuple[str, str] | None:
    """Return the reason and message if the pod fails one of the scheduler's checks on this node; otherwise None.

    It checks the number of pods, resource requests, node affinity, host ports and NoExecute taints.
    """
    admitted = list(others)
    limit = int(allocatable.get("pods", "110"))
    if len(admitted) + 1 > limit:
        return (
            "OutOfpods",
            f"Node didn't have enough resource: pods, requested: 1, used: {len(admitted)}, capacity: {limit}",
        )
    used: dict[str, int] = {}
    for other in admitted:
        for name, number in _node_requests(other).items():
            used[name] = used.get(name, 0) + number
    for name, wanted in _node_requests(pod).items():
        if not wanted or (name not in allocatable and is_extended(name)):
            # An extended resource that the node lacks is ignored: whether any node has it is for the cluster to decide.
            continue
        capacity = amount(name, allocatable.get(name, "0"))
        taken = used.get(name, 0)
        if taken + wanted > capacity:
            reason = _REASONS.get(name, f"OutOf{name}")
            amounts = f"requested: {wanted}, used: {taken}, capacity: {capacity}"
            return reason, f"Node didn't have enough resource: {name}, {amounts}"
    if node is not None and not matches_affinity(pod["spec"], node):
        return AFFINITY, "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector"
    ports = host_ports(pod["spec"])
    if ports and host_ports_clash(ports, [port for other in admitted for port in host_ports(other["spec"])]):
        return "NodePorts", "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports"
    if node is not None and untolerated(pod["spec"], taints_of(node), ("NoExecute",)):
        return "TaintToleration", "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate"
    return None

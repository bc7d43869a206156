"""Finds the nodes that come closest to fitting an unschedulable pod, and the smallest change that would make it fit."""

from collections.abc import Iterator

import numpy as np

from kajitori.api.meta import Object
from kajitori.api.objects.pods import find_clashing_ports
from kajitori.api.selectors.label_documents import describe_expression, node_selector_requirement
from kajitori.api.values import quantity
from kajitori.api.well_known import TAINT_UNSCHEDULABLE
from kajitori.kit.translations import Message, encode_message
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.feasibility.filtering import nominated_before, placed
from kajitori.scheduler.feasibility.resource_fit import ResourceFilter
from kajitori.scheduler.framework import Cluster, Filter, Unschedulable
from kajitori.scheduler.model.node_table import NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.features import NodeDeclaredFeatures, missing_features
from kajitori.scheduler.plugins.node import NodeAffinity, NodeUnschedulable
from kajitori.scheduler.plugins.ports import NodePorts
from kajitori.scheduler.plugins.taints import TaintToleration
from kajitori.scheduler.plugins.volumes import VolumeBinding

NEAR_MISSES_MAX = 3
_OBSTACLES_MAX = 10
_WEIGHTS: dict[type, float] = {NodeUnschedulable: 0.01, NodeAffinity: 3, VolumeBinding: 3}
"""A cordon is also a taint, and counts once. The nodes that a pod selects, or that have its volume, come first,
because it is meant for them."""
_FIXES = {
    "PodTopologySpread": Message(
        "raise maxSkew, use whenUnsatisfiable: ScheduleAnyway, or add a node to another domain"
    ),
    "InterPodAffinity": Message(
        "make the pod affinity or anti-affinity rule preferred instead of required, or add a node"
    ),
    "VolumeBinding": Message("provide a PersistentVolume or a StorageClass that this node can use"),
    "VolumeZone": Message("add a node in the volume's zone"),
    "VolumeRestrictions": Message("wait until the other pod releases the volume, or use another volume"),
    "NodeVolumeLimits": Message("move a pod with volumes off the node, or add a node"),
    "DynamicResources": Message(
        "free a matching device, or relax the claim's requests; see `kubectl get resourceslices`"
    ),
}

Obstacle = tuple[str, str]
"""The problem of a node, such as "lacks 250m CPU", and its fix."""


def near_misses(pod: PodView, profile: Profile, cluster: Cluster) -> list[Object]:
    """The closest nodes, each with all its obstacles. Empty if a filter rejects the pod for all nodes."""
    nodes = cluster.nodes
    try:
        distance = _distance(pod, profile, cluster)
    except Unschedulable:
        return []
    found = []
    for row in np.argsort(distance, kind="stable")[: min(NEAR_MISSES_MAX, len(nodes))].tolist():
        node = nodes.names[row]
        with placed(nominated := nominated_before(pod, node, cluster), node, cluster):
            obstacles = [
                _document_obstacle(plugin.name, problem, fix)
                for plugin, reasons in profile.filtering.rejecting(pod, row, cluster)
                for problem, fix in _described(plugin, pod, row, nodes, list(reasons))
            ]
        if obstacles:
            found.append({"node": node, "obstacles": obstacles[:_OBSTACLES_MAX], "nominated": bool(nominated)})
    return found


def _document_obstacle(plugin: str, problem: str, fix: str) -> Object:
    """With `messages`, a client can show both texts in another language."""
    messages = {"problem": encode_message(problem), "fix": encode_message(fix)}
    return {"plugin": plugin, "problem": problem, "fix": fix, "messages": messages}


def _distance(pod: PodView, profile: Profile, cluster: Cluster) -> np.typing.NDArray[np.float64]:
    """Per node: a weight for each filter that rejects it, and for each resource the missing share of the request."""
    nodes = cluster.nodes
    distance = np.where(nodes.alive, 0.0, np.inf)
    for plugin in profile.filters:
        mask = plugin.filter(pod, cluster)
        if isinstance(plugin, ResourceFilter) and mask is not None:
            for resource, asked in plugin.asked(pod):
                missing = nodes.requested_of(resource) + asked - nodes.limit_of(resource)
                distance += np.clip(missing / asked, 0, 1) * ~mask
        elif mask is not None:
            distance += ~mask * _WEIGHTS.get(type(plugin), 1)
    return distance


def _described(plugin: Filter, pod: PodView, row: int, nodes: NodeTable, reasons: list[str]) -> list[Obstacle]:
    node, found = nodes.names[row], list[Obstacle]()
    if isinstance(plugin, ResourceFilter):
        found += _resources(plugin, pod, row, nodes)
    elif isinstance(plugin, NodeUnschedulable):
        found.append((Message("is cordoned"), Message("uncordon the node")))
    elif isinstance(plugin, TaintToleration):
        return list(_taints(pod, row, nodes))
    elif isinstance(plugin, NodeAffinity) and plugin.enforced not in reasons:
        found += _labels(pod, node, nodes.labels[row])
    elif isinstance(plugin, NodePorts):
        taken = sorted({port[-1] for port in find_clashing_ports(pod.host_ports, nodes.host_ports[row])})
        found += [
            (Message(t"already uses host port {port}"), Message("choose another hostPort, or use a Service"))
            for port in taken
        ]
    elif isinstance(plugin, NodeDeclaredFeatures):
        fix = Message("upgrade the node, or do not use the feature")
        found += [(Message(t"does not declare the feature {name}"), fix) for name in missing_features(pod, row, nodes)]
    return found or [
        (Message(t"is rejected by {plugin.name}: {reason}"), _fix(plugin.name, reason)) for reason in reasons
    ]


def _fix(plugin: str, reason: str) -> str:
    if "existing pods anti-affinity" in reason:  # no change to this pod's own rules helps
        return Message("remove the pod whose anti-affinity rule excludes this one, or add a node")
    if "missing required label" in reason:
        return Message("add the topologyKey's label to the nodes, or use whenUnsatisfiable: ScheduleAnyway")
    return _FIXES.get(plugin, "")


def _resources(plugin: ResourceFilter, pod: PodView, row: int, nodes: NodeTable) -> Iterator[Obstacle]:
    for resource, asked in plugin.asked(pod):
        allocatable = nodes.limit_of(resource).item(row)
        free = allocatable - nodes.requested_of(resource).item(row)
        if free >= asked:
            continue
        name, missing = "CPU" if resource == "cpu" else resource, _amount(resource, asked - free)
        if resource == "pods":
            yield (
                Message(t"is at its limit of {allocatable} pods"),
                Message("remove a pod from the node, or add a node"),
            )
        elif not allocatable:
            yield (
                Message(t"has no {name}"),
                Message(t"add a node that offers {name}, or remove the request"),
            )
        else:
            fix = Message(t"free {missing} on the node")
            if asked > allocatable:
                fix = Message("add a larger node")
            requested, left, total = (_amount(resource, each) for each in (asked, max(free, 0), allocatable))
            if free > 0:
                fix = Message(t"lower the pod's {name} request to {left}, or {fix}")
            yield Message(t"lacks {missing} {name} ({requested} requested, {left} free of {total})"), fix


def _amount(resource: str, amount: int) -> str:
    if resource == "cpu":
        return quantity.from_milli(amount)
    in_bytes = resource in ("memory", "ephemeral-storage") or resource.startswith("hugepages-")
    return quantity.from_value(amount, "binary" if in_bytes and amount % 1024 == 0 else "decimal")


def _taints(pod: PodView, row: int, nodes: NodeTable) -> Iterator[Obstacle]:
    for key, value, effect in nodes.taint_classes[nodes.taint_class[row]]:
        is_cordon = key == TAINT_UNSCHEDULABLE and nodes.unschedulable[row]
        if effect != "PreferNoSchedule" and not is_cordon and not pod.tolerates(key, value, effect):
            taint = f"{key}={value}:{effect}" if value else f"{key}:{effect}"
            if key.startswith("node.kubernetes.io/"):
                fix = Message(t"repair the node; see `kubectl describe node {nodes.names[row]}`")
            else:
                fix = Message(t"tolerate the taint {taint}")
            yield Message(t"has the taint {taint}"), fix


def _labels(pod: PodView, node: str, labels: dict[str, str]) -> Iterator[Obstacle]:
    def actual(key: str) -> str:
        return Message(t" (it has {key}={labels[key]})") if key in labels else ""

    for key, value in (pod.spec.get("nodeSelector") or {}).items():
        if labels.get(key) != value:
            yield (
                Message(t"lacks the label {key}={value}") + actual(key),
                Message(t"change the nodeSelector {key}={value}, or label the node"),
            )
    unmet_by_term = [
        [
            describe_expression(each) + actual(each["key"])
            for field, facts in (("matchExpressions", labels), ("matchFields", {"metadata.name": node}))
            for each in term.get(field) or ()
            if not node_selector_requirement(each).matches(facts)
        ]
        for term in (pod.required_nodes or {}).get("nodeSelectorTerms") or ()
    ]
    for requirement in min(unmet_by_term, key=len, default=[]):
        yield (
            Message(t"does not match the node affinity {requirement}"),
            Message("change the node affinity, or label the node"),
        )

"""Selects the nodes for a DaemonSet's pods, and binds a pod to one of them. Pure."""

from typing import NamedTuple

from kajitori.api.meta import Object
from kajitori.api.objects.node_fit import daemon_spec, matches_affinity, taints_of, untolerated
from kajitori.controllers.pods import pod_from_template


class Fit(NamedTuple):
    may_start: bool
    may_stay: bool


def fit(template: Object, node: Object) -> Fit:
    """Whether a pod should be started on the node, and whether a pod that runs there may stay."""
    spec = daemon_spec(template)
    if not matches_affinity(spec, node):
        return Fit(may_start=False, may_stay=False)
    taints = taints_of(node)
    may_start = not untolerated(spec, taints, ("NoSchedule", "NoExecute"))
    may_stay = not untolerated(spec, taints, ("NoExecute",))
    return Fit(may_start, may_stay)


def make_pod(daemonset: Object, node: str, pod_labels: dict[str, str]) -> Object:
    """A pod for one node. It names the node in its affinity, so that the scheduler still does the binding."""
    template = daemonset["spec"]["template"]
    pod = pod_from_template({**template, "spec": daemon_spec(template)}, daemonset)
    pod["metadata"]["labels"] |= pod_labels
    spec = pod["spec"]
    only = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    affinity = spec.setdefault("affinity", {})
    node_affinity = affinity.setdefault("nodeAffinity", {})
    # The template's own terms have been checked against this node. Terms are alternatives, so keeping them would allow
    # other nodes.
    node_affinity["requiredDuringSchedulingIgnoredDuringExecution"] = {"nodeSelectorTerms": [only]}
    return pod


def node_of(pod: Object) -> str:
    """The node where a daemon pod runs or is going to run."""
    if pod["spec"].get("nodeName"):
        return str(pod["spec"]["nodeName"])
    affinity = (pod["spec"].get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    for term in required.get("nodeSelectorTerms") or ():
        for field in term.get("matchFields") or ():
            if field["key"] == "metadata.name" and field["operator"] == "In" and len(field["values"]) == 1:
                return str(field["values"][0])
    return ""

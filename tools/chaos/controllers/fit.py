"""Whether a pod fits a node, according to kubernetes.io. Each rule yields the reasons why it does not."""

from collections.abc import Callable, Iterable, Iterator

from kajitori.api.meta import Object, is_deleting, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pod_claims import claims_of
from kajitori.api.objects.pods import is_terminal, node_name
from tools.chaos.controllers.devices import device_claims_of, free_devices, suits
from tools.chaos.controllers.meaning import (
    REQUIRED,
    allows_node,
    amount,
    at,
    requests_of,
    selects,
    selects_node,
    taints_with,
    tolerations_for,
)
from tools.chaos.controllers.world import State

Rule = Callable[[State, Object, Object], Iterator[str]]
_CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}


def _placed(state: State, pod: Object) -> list[Object]:
    """The other pods that have a node and have not ended."""
    placed = (each for each in state.everywhere("Pod") if node_name(each) and not is_terminal(each))
    return [each for each in placed if uid_of(each) != uid_of(pod)]


def _others(state: State, pod: Object, nodes: Iterable[Object]) -> list[Object]:
    """The other pods that take up room on these nodes."""
    names = set(map(name_of, nodes))
    return [each for each in _placed(state, pod) if node_name(each) in names]


def _domain(nodes: list[Object], node: Object, key: str) -> list[Object]:
    return [each for each in nodes if key in labels_of(node) and labels_of(each).get(key) == labels_of(node)[key]]


def _untolerated(pod: Object, node: Object) -> list[Object]:
    return [each for each in taints_with(node, "NoSchedule", "NoExecute") if not tolerations_for(pod["spec"], each)]


def taints(_state: State, pod: Object, node: Object) -> Iterator[str]:
    if _untolerated(pod, node) or (at(node, "spec", "unschedulable") and not tolerations_for(pod["spec"], _CORDON)):
        yield "the node is tainted or cordoned"


def node_labels(_state: State, pod: Object, node: Object) -> Iterator[str]:
    if not allows_node(pod["spec"], node):
        yield "its nodeSelector or node affinity excludes the node"


def requests(state: State, pod: Object, node: Object) -> Iterator[str]:
    for name, wanted in requests_of(pod["spec"]).items():
        used = sum(requests_of(each["spec"])[name] for each in _others(state, pod, [node]))
        if wanted and used + wanted > amount(at(node, "status", "allocatable").get(name, "0")):
            yield f"the node has too little {name}"


def _host_ports(pod: Object) -> list[Object]:
    sidecars = [each for each in at(pod, "spec", "initContainers") if each.get("restartPolicy") == "Always"]
    return [
        port for each in (*sidecars, *pod["spec"]["containers"]) for port in at(each, "ports") if at(port, "hostPort")
    ]


def ports(state: State, pod: Object, node: Object) -> Iterator[str]:
    for wanted in _host_ports(pod):
        for taken in (port for each in _others(state, pod, [node]) for port in _host_ports(each)):
            addresses = {wanted.get("hostIP", ""), taken.get("hostIP", "")} - {"", "0.0.0.0"}
            if len(addresses) < 2 and all(wanted[field] == taken[field] for field in ("hostPort", "protocol")):
                yield f"port {wanted['hostPort']} is taken"


def _term_selects(state: State, term: Object, owner: Object, other: Object) -> bool:
    selector = term.get("namespaceSelector")
    named = term.get("namespaces") or ([namespace_of(owner)] if selector is None else [])
    selected = [name_of(each) for each in state.everywhere("Namespace") if selects(selector, each)]
    return namespace_of(other) in (*named, *selected) and selects(term.get("labelSelector"), other)


def anti_affinity(state: State, pod: Object, node: Object) -> Iterator[str]:
    for where in state.everywhere("Node"):
        for other in _others(state, pod, [where]):
            for owner, avoided in ((pod, other), (other, pod)):
                for term in at(owner, "spec", "affinity", "podAntiAffinity", REQUIRED):
                    if _domain([where], node, term["topologyKey"]) and _term_selects(state, term, owner, avoided):
                        yield f"{name_of(owner)} has an anti-affinity to {name_of(avoided)}"


def affinity(state: State, pod: Object, node: Object) -> Iterator[str]:
    terms, nodes = at(pod, "spec", "affinity", "podAffinity", REQUIRED), state.everywhere("Node")

    def is_wanted(other: Object) -> bool:
        return all(_term_selects(state, term, pod, other) for term in terms)

    for key in (term["topologyKey"] for term in terms):
        is_first = key in labels_of(node) and is_wanted(pod) and not any(map(is_wanted, _others(state, pod, nodes)))
        if not is_first and not any(map(is_wanted, _others(state, pod, _domain(nodes, node, key)))):
            yield f"no pod of its affinity is in that {key}"


def spread(state: State, pod: Object, node: Object) -> Iterator[str]:
    hard = [
        each for each in at(pod, "spec", "topologySpreadConstraints") if each["whenUnsatisfiable"] == "DoNotSchedule"
    ]
    for constraint in hard:
        key, selector = constraint["topologyKey"], constraint.get("labelSelector")
        counts: dict[str, int] = {}
        for each in state.everywhere("Node"):
            is_excluded = constraint.get("nodeAffinityPolicy") != "Ignore" and not allows_node(pod["spec"], each)
            is_tainted = constraint.get("nodeTaintsPolicy") == "Honor" and _untolerated(pod, each)
            if not is_excluded and not is_tainted and all(one["topologyKey"] in labels_of(each) for one in hard):
                pods = [one for one in _others(state, pod, [each]) if namespace_of(one) == namespace_of(pod)]
                # As in upstream, an empty selector counts no pod.
                count = sum(selects(selector or None, one) and not is_deleting(one) for one in pods)
                counts[labels_of(each)[key]] = counts.get(labels_of(each)[key], 0) + count
        least = min(counts.values()) if len(counts) >= constraint.get("minDomains", 1) else 0
        domain = labels_of(node).get(key)
        if domain is None or counts.get(domain, 0) + selects(selector, pod) - least > constraint["maxSkew"]:
            yield f"it exceeds the maxSkew for {key}"


def volumes(state: State, pod: Object, node: Object) -> Iterator[str]:
    for _, name in claims_of(pod):
        claim = state.get("PersistentVolumeClaim", name, namespace_of(pod))
        volume = state.get("PersistentVolume", at(claim, "spec").get("volumeName", ""))
        if volume is None:
            yield f"claim {name} has no volume"
        elif not selects_node(at(volume, "spec", "nodeAffinity", "required"), node):
            yield f"the node cannot reach the volume of claim {name}"
        if "ReadWriteOncePod" in at(claim, "spec", "accessModes"):
            for other in _placed(state, pod):  # also on a deleted Node, whose machine may still run
                if any(name == used for _, used in claims_of(other)):
                    yield f"{name_of(other)} uses claim {name}, which is ReadWriteOncePod"


def devices(state: State, pod: Object, node: Object) -> Iterator[str]:
    for claim in device_claims_of(state, pod):
        if claim is None or is_deleting(claim):
            yield "one of its ResourceClaims is missing"
        elif results := at(claim, "status", "allocation", "devices", "results"):
            if any(each["pool"] != name_of(node) for each in results):
                yield "its devices are on another node"
        elif not suits(claim, free_devices(state, name_of(node), claim)):
            yield "the node has too few free devices"


RULES_OF_ORDER: tuple[Rule, ...] = (affinity, spread)
"""Whether these hold depends on the order in which pods were placed."""
RULES: tuple[Rule, ...] = (taints, node_labels, requests, ports, anti_affinity, volumes, devices, *RULES_OF_ORDER)


def misfits(state: State, pod: Object, node: str, rules: Iterable[Rule] = RULES) -> Iterator[str]:
    if (found := state.get("Node", node)) is None:
        yield "the node does not exist"
        return
    for rule in rules:
        yield from rule(state, pod, found)

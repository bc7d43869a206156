"""Whether a pod may run on a node: node selector, required node affinity, taints. The scheduler has the same rules as
arrays, for all nodes at once."""

from collections.abc import Iterable, Sequence

from kajitori.api.meta import Object, labels_of, name_of
from kajitori.api.selectors import node_selector_requirement
from kajitori.api.well_known import (
    TAINT_DISK_PRESSURE,
    TAINT_MEMORY_PRESSURE,
    TAINT_NETWORK_UNAVAILABLE,
    TAINT_NOT_READY,
    TAINT_PID_PRESSURE,
    TAINT_UNREACHABLE,
    TAINT_UNSCHEDULABLE,
)
from kajitori.upstream.features import enabled

DECLARED_FEATURES = (
    "InPlacePodLevelResourcesVerticalScaling",
    "InPlacePodVerticalScalingInitContainers",
    "RestartAllContainersOnContainerExits",
)
"""Features that pods may require of a node, because older nodes lack them (KEP-5328)."""


def declared_features() -> Object:
    """That part of a node's status."""
    return {"declaredFeatures": list(filter(enabled, DECLARED_FEATURES))} if enabled("NodeDeclaredFeatures") else {}


# Daemons stay on a node in trouble, because they may repair it. The scheduler reads these tolerations too.
_DAEMON_TOLERATIONS = (
    (TAINT_NOT_READY, "NoExecute"),
    (TAINT_UNREACHABLE, "NoExecute"),
    (TAINT_DISK_PRESSURE, "NoSchedule"),
    (TAINT_MEMORY_PRESSURE, "NoSchedule"),
    (TAINT_PID_PRESSURE, "NoSchedule"),
    (TAINT_UNSCHEDULABLE, "NoSchedule"),
)
_HOST_NETWORK_TOLERATION = (TAINT_NETWORK_UNAVAILABLE, "NoSchedule")


def taints_of(node: Object) -> list[Object]:
    return list(node["spec"].get("taints") or ())


def tolerates(tolerations: Iterable[Object], taint: Object) -> bool:
    """Whether one of the tolerations matches the taint."""
    key, value, effect = taint["key"], taint.get("value") or "", taint.get("effect") or ""
    return any(matches_taint(toleration, key, value, effect) for toleration in tolerations)


def matches_taint(toleration: Object, key: str, value: str, effect: str) -> bool:
    """Whether a toleration matches the taint with this key, value and effect."""
    if toleration.get("effect") and toleration["effect"] != effect:
        return False
    if toleration.get("key") and toleration["key"] != key:
        return False
    operator = toleration.get("operator") or "Equal"
    if operator == "Exists":
        return True
    return bool(toleration.get("key")) and operator == "Equal" and (toleration.get("value") or "") == value


def untolerated(pod_spec: Object, taints: Iterable[Object], effects: Sequence[str]) -> list[Object]:
    tolerations = pod_spec.get("tolerations") or ()
    return [t for t in taints if t.get("effect") in effects and not tolerates(tolerations, t)]


def matches_affinity(pod_spec: Object, node: Object) -> bool:
    """Whether nodeName, nodeSelector and the required node affinity allow the node."""
    if pod_spec.get("nodeName") and pod_spec["nodeName"] != name_of(node):
        return False
    labels = labels_of(node)
    if any(labels.get(key) != value for key, value in (pod_spec.get("nodeSelector") or {}).items()):
        return False
    affinity = (pod_spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    return required is None or matches_terms(required.get("nodeSelectorTerms") or (), node)


def matches_terms(terms: Iterable[Object], node: Object) -> bool:
    """One term is enough; an empty term matches nothing."""
    return any(_matches_term(term, node) for term in terms)


def _matches_term(term: Object, node: Object) -> bool:
    expressions, fields = term.get("matchExpressions") or (), term.get("matchFields") or ()
    if not expressions and not fields:
        return False
    labels, named = labels_of(node), {"metadata.name": name_of(node)}
    return all(node_selector_requirement(e).matches(labels) for e in expressions) and all(
        node_selector_requirement(f).matches(named) for f in fields
    )


def daemon_spec(template: Object) -> Object:
    """The template's pod spec with the tolerations of a daemon."""
    spec = template["spec"]
    wanted = [*_DAEMON_TOLERATIONS, *([_HOST_NETWORK_TOLERATION] if spec.get("hostNetwork") else [])]
    present = list(spec.get("tolerations") or ())
    known = {(t.get("key"), t.get("effect"), t.get("operator")) for t in present}
    added = [
        {"key": key, "operator": "Exists", "effect": effect}
        for key, effect in wanted
        if (key, effect, "Exists") not in known
    ]
    return {**spec, "tolerations": [*present, *added]}

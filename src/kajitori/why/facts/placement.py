"""The change to a pod or a node that lets the pod be scheduled. It needs only objects, so it works in any cluster."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, key_of, labels_of, name_of
from kajitori.api.objects.node_fit import matches_affinity, taints_of, untolerated
from kajitori.api.objects.pods import amounts, is_active, is_critical, is_terminal, pod_requests
from kajitori.api.values import quantity
from kajitori.api.well_known import TAINT_UNSCHEDULABLE
from kajitori.why.facts.names import closest
from kajitori.why.facts.scheduling import rejection_of, smallest_change
from kajitori.why.facts.status import status_of
from kajitori.why.kinds import is_a
from kajitori.why.repairs import Command, Edit, edit_pods, kubectl, patch, put
from kajitori.why.view import Unreadable, View

REQUIRED, _PREFERRED = (
    "requiredDuringSchedulingIgnoredDuringExecution",
    "preferredDuringSchedulingIgnoredDuringExecution",
)
_HANDLED = {
    "NodeUnschedulable",
    "TaintToleration",
    "NodeAffinity",
    "NodeResourcesFit",
    "InterPodAffinity",
    "PodTopologySpread",
}
Step = tuple[str, Edit | None]
"""A fix, and the change of the pod spec that applies it."""


async def placement(pod: Object, decision: Object | None, view: View) -> tuple[str, list[Command]]:
    nearest = next(iter(decision["nearMisses"]), None) if decision else None
    nodes = [each for each in await view.some(core.NODE) if not nearest or name_of(each) == nearest["node"]]
    sentence = smallest_change(decision) if decision else ""
    if not nodes or (decision and not nearest):
        return sentence, []
    node = min(nodes, key=lambda each: len(list(_fixed_obstacles(pod, each))) + bool(each["spec"].get("unschedulable")))
    error = " ".join(each["problem"] for each in nearest["obstacles"]) if nearest else rejection_of(pod)
    steps = [*_fixed_obstacles(pod, node), *_rules(error), *await _resources(pod, node, view)]
    uncordon = kubectl("uncordon", name_of(node)) if node["spec"].get("unschedulable") else []
    fixes = ["uncordon the node"] * len(uncordon) + [fix for fix, _ in steps]
    sentence = sentence or (f"to fit on {name_of(node)}, {'; and '.join(fixes)}" if fixes else "")
    edits = [edit for _, edit in steps if edit]
    if len(edits) < len(steps) or (nearest and not {each["plugin"] for each in nearest["obstacles"]} <= _HANDLED):
        return sentence, []
    commands = await edit_pods(view, pod, lambda spec: [edit(spec) for edit in edits])
    if "pod anti-affinity rules" in error and not is_a(top := (await view.owners(pod))[-1], core.POD):
        # The old pods keep their required rule, so one of them has to go before a new one fits.
        if not is_a(top, apps.DEPLOYMENT):
            return sentence, []
        if commands and top["spec"]["strategy"].get("rollingUpdate"):
            down = top["spec"]["replicas"] - status_of(top).get("readyReplicas", 0) + 1
            sentence += f"; and set maxUnavailable to {down}, because the old pods keep the rule"
            commands += patch(top, partial(put, path="spec.strategy.rollingUpdate.maxUnavailable", value=down))
    return sentence, uncordon + commands if commands or not edits else []


async def outranking(pod: Object, decision: Object | None, view: View) -> list[str]:
    """The pods of higher priority that take the resources of the nearest node."""
    nearest, own = next(iter(decision["nearMisses"]), None) if decision else None, pod["spec"].get("priority", 0)
    with suppress(Unreadable):
        if nearest and any("free " in each["fix"] for each in nearest["obstacles"]):  # freeing some would help
            others = (each for each in await view.pods_on(nearest["node"]) if is_active(each) and not is_critical(each))
            return [
                f"{key_of(e)} ({e['spec'].get('priorityClassName')})"
                for e in others
                if e["spec"].get("priority", 0) > own
            ]
    return []


def _fixed_obstacles(pod: Object, node: Object) -> Iterator[Step]:
    spec, labels = pod["spec"], labels_of(node)
    for taint in untolerated(spec, taints_of(node), ("NoSchedule", "NoExecute")):
        if not taint["key"].startswith("node.kubernetes.io/"):
            yield f"tolerate the taint {taint['key']}", partial(_tolerate, taint)
        elif taint["key"] != TAINT_UNSCHEDULABLE:
            yield f"repair the node ({taint['key']})", None
    for key, value in (spec.get("nodeSelector") or {}).items():
        if labels.get(key) != value:
            meant = key if key in labels else closest(key, labels)
            is_typo = meant and (labels[meant] == value or closest(value, [labels[meant]]))
            yield (
                f"change the nodeSelector {key}={value}, or label the node",
                partial(_select, key, meant, labels[meant]) if is_typo else None,
            )
    if not matches_affinity({"affinity": spec.get("affinity")}, node):
        yield "change the node affinity, or label the node", None


def _rules(error: str) -> Iterator[Step]:
    if "existing pods anti-affinity" in error:
        yield "remove the pod whose anti-affinity rule excludes this one, or add a node", None
    for words, kind in (("pod anti-affinity rules", "podAntiAffinity"), ("pod affinity rules", "podAffinity")):
        if words in error:
            yield f"make the {kind} preferred instead of required, or add a node", partial(_prefer, kind)
    if "topology spread" in error:
        yield "use whenUnsatisfiable: ScheduleAnyway", _spread_loosely


async def _resources(pod: Object, node: Object, view: View) -> list[Step]:
    used: defaultdict[str, int] = defaultdict(int)
    try:
        others = [each for each in await view.pods_on(name_of(node)) if not is_terminal(each)]
    except Unreadable:
        return [("check the node's free resources", None)]
    for name, each in (pair for other in others for pair in pod_requests(other).items()):
        used[name] += each
    allocatable = amounts(status_of(node).get("allocatable"))
    steps: list[Step] = [("add a node", None)] if len(others) >= allocatable.get("pods", 0) else []
    for name, asked in pod_requests(pod).items():
        if asked > (free := allocatable.get(name, 0) - used[name]):
            # How a shortage is shared among several pods or containers is the user's decision.
            top = (await view.owners(pod))[-1]
            is_alone = (
                len(pod["spec"]["containers"]) == 1 and not is_a(top, core.POD) and top["spec"].get("replicas", 1) == 1
            )
            value = quantity.from_milli(free) if name == "cpu" else quantity.from_value(free, "binary")
            is_clear = is_alone and free > 0 and name in ("cpu", "memory")
            steps.append((f"request less {name}, or add a node", partial(_request, name, value) if is_clear else None))
    return steps


def _tolerate(taint: Object, spec: Object) -> None:
    spec.setdefault("tolerations", []).append(
        {name: taint[name] for name in ("key", "value", "effect") if name in taint}
    )


def _select(old: str, key: str, value: str, spec: Object) -> None:
    del spec["nodeSelector"][old]
    spec["nodeSelector"][key] = value


def _prefer(kind: str, spec: Object) -> None:
    rules = spec["affinity"][kind]
    rules.setdefault(_PREFERRED, []).extend({"weight": 100, "podAffinityTerm": each} for each in rules.pop(REQUIRED))


def _spread_loosely(spec: Object) -> None:
    for each in spec["topologySpreadConstraints"]:
        each["whenUnsatisfiable"] = "ScheduleAnyway"
        each.pop("minDomains", None)


def _request(name: str, value: str, spec: Object) -> None:
    put(spec["containers"][0], f"resources.requests.{name}", value)

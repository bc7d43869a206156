"""The change to a pod or a node that lets the pod be scheduled. It needs only objects, so it works in any cluster."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, key_of, labels_of, name_of, status_of
from kajitori.api.objects.node_fit import matches_affinity, taints_of, untolerated
from kajitori.api.objects.pods import amounts, is_active, is_critical, is_terminal, pod_requests
from kajitori.api.well_known import TAINT_UNSCHEDULABLE
from kajitori.kit.translations import Message
from kajitori.why.facts.names import closest
from kajitori.why.facts.scheduling import fits_when_empty, rejection_of, smallest_change, word_fixes
from kajitori.why.repairs import Command, Edit, edit_pods
from kajitori.why.view import Unreadable, View

Step = tuple[str, Edit | None]
"""A fix, and the change of the pod spec that applies it. Only a typing error has one."""


async def placement(pod: Object, decision: Object | None, view: View) -> tuple[str, list[Command]]:
    nearest = next(iter(decision["nearMisses"]), None) if decision else None
    nodes = [each for each in await view.some(core.NODE) if not nearest or name_of(each) == nearest["node"]]
    sentence = smallest_change(decision) if decision else ""
    if not nodes or (decision and not nearest):
        return sentence, []
    node = min(nodes, key=partial(_rank_node, pod))
    error = "" if nearest else rejection_of(pod)  # the fixes of a near miss cover the rules
    steps = [*_fixed_obstacles(pod, node), *_rules(error), *await _resources(pod, node, view)]
    if node["spec"].get("unschedulable"):
        steps.insert(0, (Message("uncordon the node"), None))
    sentence = sentence or word_fixes(name_of(node), [fix for fix, _ in steps])
    edits = [edit for _, edit in steps if edit]
    if len(edits) < len(steps) or (nearest and any(each["plugin"] != "NodeAffinity" for each in nearest["obstacles"])):
        return sentence, []
    return sentence, await edit_pods(view, pod, lambda spec: [edit(spec) for edit in edits])


async def outranking(pod: Object, decision: Object | None, view: View) -> list[str]:
    """The pods of higher priority that take the resources of the nearest node."""
    nearest, own = next(iter(decision["nearMisses"]), None) if decision else None, pod["spec"].get("priority", 0)
    with suppress(Unreadable):
        if nearest and await _would_freeing_help(pod, nearest, view):
            others = (each for each in await view.pods_on(nearest["node"]) if is_active(each) and not is_critical(each))
            return [
                f"{key_of(e)} ({e['spec'].get('priorityClassName')})"
                for e in others
                if e["spec"].get("priority", 0) > own
            ]
    return []


async def _would_freeing_help(pod: Object, miss: Object, view: View) -> bool:
    plugins = {each["plugin"] for each in miss["obstacles"]}
    node = await view.get(core.NODE, miss["node"]) if "NodeResourcesFit" in plugins else None
    return "DynamicResources" in plugins or (node is not None and fits_when_empty(pod, node))


def _rank_node(pod: Object, node: Object) -> tuple[bool, int]:
    """The nodes that the pod selects come first, because it is meant for them."""
    obstacles = len(list(_fixed_obstacles(pod, node))) + bool(node["spec"].get("unschedulable"))
    return not matches_affinity(pod["spec"], node), obstacles


def _fixed_obstacles(pod: Object, node: Object) -> Iterator[Step]:
    spec, labels = pod["spec"], labels_of(node)
    for taint in untolerated(spec, taints_of(node), ("NoSchedule", "NoExecute")):
        if not taint["key"].startswith("node.kubernetes.io/"):
            yield Message(t"tolerate the taint {taint['key']}"), None
        elif taint["key"] != TAINT_UNSCHEDULABLE:
            yield Message(t"repair the node ({taint['key']})"), None
    for key, value in (spec.get("nodeSelector") or {}).items():
        if labels.get(key) != value:
            meant = key if key in labels else closest(key, labels)
            is_typo = meant and (labels[meant] == value or closest(value, [labels[meant]]))
            yield (
                Message(t"change the nodeSelector {key}={value}, or label the node"),
                partial(_select, key, meant, labels[meant]) if is_typo else None,
            )
    if not matches_affinity({"affinity": spec.get("affinity")}, node):
        yield Message("change the node affinity, or label the node"), None


def _rules(error: str) -> Iterator[Step]:
    if "existing pods anti-affinity" in error:
        yield Message("remove the pod whose anti-affinity rule excludes this one, or add a node"), None
    for words, kind in (("pod anti-affinity rules", "podAntiAffinity"), ("pod affinity rules", "podAffinity")):
        if words in error:
            yield Message(t"make the {kind} preferred instead of required, or add a node"), None
    if "missing required label" in error:
        yield Message("add the topologyKey's label to the nodes, or use whenUnsatisfiable: ScheduleAnyway"), None
    elif "topology spread" in error:
        yield Message("use whenUnsatisfiable: ScheduleAnyway"), None


async def _resources(pod: Object, node: Object, view: View) -> list[Step]:
    used: defaultdict[str, int] = defaultdict(int)
    try:
        others = [each for each in await view.pods_on(name_of(node)) if not is_terminal(each)]
    except Unreadable:
        return [(Message("check the node's free resources"), None)]
    for name, each in (pair for other in others for pair in pod_requests(other).items()):
        used[name] += each
    allocatable = amounts(status_of(node).get("allocatable"))
    steps: list[Step] = [(Message("add a node"), None)] if len(others) >= allocatable.get("pods", 0) else []
    for name, asked in pod_requests(pod).items():
        if asked > allocatable.get(name, 0) - used[name]:
            steps.append((Message(t"request less {name}, or add a node"), None))
    return steps


def _select(old: str, key: str, value: str, spec: Object) -> None:
    del spec["nodeSelector"][old]
    spec["nodeSelector"][key] = value

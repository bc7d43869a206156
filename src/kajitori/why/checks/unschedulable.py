"""No node fits a pod. The fix is the smallest change that clears every obstacle on the nearest node."""

import json

from kajitori.api.kinds import core
from kajitori.api.kinds.pod_groups import pod_group_of
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.api.objects.pods import containers_of, is_active, node_name
from kajitori.api.selectors import from_label_selector
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import declared_ports, quote_default_limits
from kajitori.why.facts.names import listed, pairs
from kajitori.why.facts.placement import outranking, placement
from kajitori.why.facts.preemption import find_preemption, has_preempted
from kajitori.why.facts.scheduling import ask_scheduler, decision_of, is_unscheduled, rejection_of, without_noise
from kajitori.why.facts.status import quoted
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import owner_key
from kajitori.why.observations import ONGOING, UNDER_WAY, Observation, Observations, Period, since
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View, selected

_SCALE_UP_S = 900
"""The time that Cluster Autoscaler and Karpenter give a new node."""
_DEMANDS = {"nodeSelector": "affinity/selector", "affinity": "affinity", "topologySpreadConstraints": "topology spread"}
_QUOTED_MAX = 500
_NODES = (Ref.to(core.NODE, ""),)
_SCALING = ("TriggeredScaleUp", "Nominated")
_NOT_SCALING = ("NotTriggerScaleUp", "FailedScaleUp")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    spec, period = pod["spec"], since(pod["metadata"]["creationTimestamp"])
    if gates := spec.get("schedulingGates"):
        yield Observation("gated", {"gates": listed(each["name"] for each in gates)}, period=period)
    if not is_unscheduled(pod):
        return
    if group := pod_group_of(pod):
        view.note(
            Message(t"the pod belongs to the PodGroup {group.name}; a gang starts only if minCount of its pods fit")
        )
    response, decision = await ask_scheduler(pod, view), await decision_of(pod, view)
    # The scheduler also nominates a node for a pod that only waits for its volumes.
    node = status_of(pod).get("nominatedNodeName")
    if node and await has_preempted(pod, node, view):
        yield Observation("preempting", {"node": node}, period=period)
    elif response and (waiting := response["waitingFor"]):
        plugin = f" ({waiting['plugin']})" if waiting["plugin"] else ""
        yield Observation("waiting", {"error": waiting["message"] + plugin}, period=period)
    elif node:
        yield Observation("nominated", {"node": node}, period=period)
    elif error := (decision or {}).get("message") or rejection_of(pod):
        is_open = "unbound immediate" in error or bool(response and not decision)
        scaling = await _ask_autoscaler(pod, error, view)
        yield scaling or await _find_change(pod, error, period if is_open else ONGOING, view)
    elif response:
        yield Observation("queued", period=UNDER_WAY)
    else:
        name = spec.get("schedulerName")
        commands = await edit_pods(view, pod, lambda each: each.update(schedulerName="default-scheduler"))
        period = period if name == "default-scheduler" else ONGOING
        yield Observation("no_scheduler", {"scheduler": name}, commands=commands, period=period)


async def _ask_autoscaler(pod: Object, error: str, view: View) -> Observation | None:
    """The last report of a node autoscaler on the pod."""
    for event in await view.events(pod):
        source = event.get("reportingComponent") or (event.get("source") or {}).get("component") or ""
        if event.get("reason") in _SCALING:
            period = since(pod["metadata"]["creationTimestamp"], _SCALE_UP_S)
            return Observation("scaling_up", {"error": error}, [quoted(event)], period=period)
        if event.get("reason") in _NOT_SCALING or (
            source in ("karpenter", "eks-auto-mode/compute") and event.get("type") == "Warning"
        ):
            return Observation("not_scaling", {"error": error}, [quoted(event)])
    return None


async def _find_change(pod: Object, error: str, period: Period, view: View) -> Observation:
    decision = await decision_of(pod, view)
    change, commands = await placement(pod, decision, view)
    error = without_noise(error)
    about = {"error": error, "change": change}
    if "Insufficient" in error and (preemption := await find_preemption(pod, view)):
        about |= {"victim": preemption.victim, "preemptor": preemption.preemptor}
        return Observation("preempted", about, [preemption.evidence], risk=Risk.PLACEMENT)
    if higher := await outranking(pod, decision, view):
        return Observation("outranked", about | {"pods": listed(higher)}, risk=Risk.PLACEMENT, rests_on=_NODES)
    risk = Risk.PLACEMENT if change and not commands else None
    evidence = [*_quote_demands(pod, error, decision), await _name_avoided(pod, view)]
    if "free ports" in error:
        evidence.append(await _name_port_holders(pod, view))
    signature = f"{error} {change} {evidence}"
    return Observation(
        "no_fit", about, evidence, commands, period=period, risk=risk, signature=signature, rests_on=_NODES
    )


async def _name_avoided(pod: Object, view: View) -> Evidence:
    """Name the workloads beside whose pods this one must not run."""
    rules = (pod["spec"].get("affinity") or {}).get("podAntiAffinity") or {}
    names: set[str] = set()
    for term in rules.get("requiredDuringSchedulingIgnoredDuringExecution") or ():
        for namespace in term.get("namespaces") or [namespace_of(pod)]:
            avoided = selected(await view.some(core.POD, namespace), from_label_selector(term.get("labelSelector")))
            by_owner = {owner_key(each): each for each in avoided if node_name(each)}
            names.update([name_of(await view.workload_of(each)) for each in by_owner.values()])
    return Evidence(Message("its anti-affinity excludes the pods of"), listed(sorted(names)) if names else "")


async def _name_port_holders(pod: Object, view: View) -> Evidence:
    """Name the workloads whose pods have one of its host ports, as far as the user may list them."""
    wanted, holders = _list_host_ports(pod), set[str]()
    others = await view.some(core.POD) or await view.some(core.POD, namespace_of(pod))
    by_owner = {owner_key(each): each for each in others if node_name(each) and is_active(each)}
    for other in by_owner.values():
        for port, protocol in wanted & _list_host_ports(other):
            holders.add(f"{port}/{protocol}: {Ref.of(await view.workload_of(other))}")
    return Evidence(Message("its host ports are held by"), "\n".join(sorted(holders)))


def _list_host_ports(pod: Object) -> set[tuple[int, str]]:
    return {(each["hostPort"], each.get("protocol", "TCP")) for each in declared_ports(pod) if each.get("hostPort")}


def _quote_demands(pod: Object, error: str, decision: Object | None) -> list[Evidence]:
    """The fields of the pod that the scheduler's message is about."""
    fields = (name for name, words in _DEMANDS.items() if words in error and pod["spec"].get(name))
    found = [Evidence(name, json.dumps(pod["spec"][name])[:_QUOTED_MAX]) for name in fields]
    if "Insufficient" in error and not decision:  # its nearest misses have the requests
        requests = (
            (each["name"], (each.get("resources") or {}).get("requests")) for each in containers_of(pod["spec"])
        )
        found.append(
            Evidence(Message("requests"), "\n".join(f"{name}: {pairs(each)}" for name, each in requests if each))
        )
    if "Insufficient" in error:
        found.append(quote_default_limits(pod))
    return found

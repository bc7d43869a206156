"""No node fits a pod. The fix is the smallest change that clears every obstacle on the nearest node."""

import json

from kajitori.api.kinds import core
from kajitori.api.kinds.pod_groups import pod_group_of
from kajitori.api.meta import Object, annotations_of, status_of
from kajitori.api.objects.pods import containers_of
from kajitori.api.well_known import ANNOTATION_LIMIT_RANGER
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import Evidence, State
from kajitori.why.facts.names import listed, pairs
from kajitori.why.facts.placement import outranking, placement
from kajitori.why.facts.scheduling import ask_scheduler, decision_of, is_unscheduled, rejection_of
from kajitori.why.facts.status import age_s, quoted, state_since
from kajitori.why.gate.risks import Risk
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View

_SCALE_UP_S = 900
"""The time that Cluster Autoscaler and Karpenter give a new node."""
_DEMANDS = {"nodeSelector": "affinity/selector", "affinity": "affinity", "topologySpreadConstraints": "topology spread"}
_QUOTED_MAX = 500
_SCALING = ("TriggeredScaleUp", "Nominated")
_NOT_SCALING = ("NotTriggerScaleUp", "FailedScaleUp")


@check(
    "scheduling",
    core.POD,
    rank=Rank.GENERAL,
    gated=Text(
        "SchedulingGated",
        "the pod has scheduling gates: {gates}",
        "remove spec.schedulingGates, or check the controller that owns the gates",
    ),
    no_fit=Text("Unschedulable", "{error}", "{change}"),
    outranked=Text(
        "Unschedulable",
        "{error} Pods of higher priority take the capacity: {pods}",
        "add a node, scale those pods down, or raise this pod's priority; or, {change}",
    ),
    scaling_up=Text("TriggeredScaleUp", "{error} A node autoscaler is adding a node", "wait, or check the autoscaler"),
    not_scaling=Text("NotTriggerScaleUp", "{error} The node autoscaler adds no node", "correct what its event reports"),
    preempting=Text("Preempting", "the pod is waiting for preempted pods to leave {node}"),
    waiting=Text("Waiting", "{error}"),
    queued=Text("Queued", "the pod is waiting for its turn in the scheduling queue"),
    no_scheduler=Text(
        "NotAttempted",
        "no scheduler has reported on the pod",
        "check that the scheduler {scheduler} is running, or use another schedulerName",
    ),
)
async def find(pod: Object, view: View) -> Findings:
    spec, state = pod["spec"], state_since(pod["metadata"]["creationTimestamp"], view.now_s)
    if gates := spec.get("schedulingGates"):
        yield Finding("gated", {"gates": listed(each["name"] for each in gates)}, state=state)
    if not is_unscheduled(pod):
        return
    if group := pod_group_of(pod):
        view.note(f"the pod belongs to the PodGroup {group.name}; a gang starts only if minCount of its pods fit")
    response, decision = await ask_scheduler(pod, view), await decision_of(pod, view)
    if node := status_of(pod).get("nominatedNodeName"):
        yield Finding("preempting", {"node": node}, state=state)
    elif response and (waiting := response["waitingFor"]):
        plugin = f" ({waiting['plugin']})" if waiting["plugin"] else ""
        yield Finding("waiting", {"error": waiting["message"] + plugin}, state=state)
    elif error := (decision or {}).get("message") or rejection_of(pod):
        is_open = "unbound immediate" in error or bool(response and not decision)
        yield await _ask_autoscaler(pod, error, view) or await _find_change(
            pod, error, state if is_open else "broken", view
        )
    elif response:
        yield Finding("queued", state="progressing")
    else:
        name = spec.get("schedulerName")
        commands = await edit_pods(view, pod, lambda each: each.update(schedulerName="default-scheduler"))
        yield Finding(
            "no_scheduler",
            {"scheduler": name},
            commands=commands,
            state=state if name == "default-scheduler" else "broken",
        )


async def _ask_autoscaler(pod: Object, error: str, view: View) -> Finding | None:
    """The last report of a node autoscaler on the pod."""
    for event in await view.events(pod):
        source = event.get("reportingComponent") or (event.get("source") or {}).get("component") or ""
        if event.get("reason") in _SCALING:
            state: State = "progressing" if age_s(pod, view.now_s) < _SCALE_UP_S else "unknown"
            return Finding("scaling_up", {"error": error}, [quoted(event)], state=state)
        if event.get("reason") in _NOT_SCALING or (
            source in ("karpenter", "eks-auto-mode/compute") and event.get("type") == "Warning"
        ):
            return Finding("not_scaling", {"error": error}, [quoted(event)])
    return None


async def _find_change(pod: Object, error: str, state: State, view: View) -> Finding:
    decision = await decision_of(pod, view)
    change, commands = await placement(pod, decision, view)
    about = {"error": error, "change": change}
    if higher := await outranking(pod, decision, view):
        return Finding("outranked", about | {"pods": listed(higher)}, risk=Risk.PLACEMENT)
    risk = Risk.PLACEMENT if change and not commands else None
    return Finding("no_fit", about, _quote_demands(pod, error, decision), commands, state=state, risk=risk)


def _quote_demands(pod: Object, error: str, decision: Object | None) -> list[Evidence]:
    """The fields of the pod that the scheduler's message is about."""
    fields = (name for name, words in _DEMANDS.items() if words in error and pod["spec"].get(name))
    found = [Evidence(name, json.dumps(pod["spec"][name])[:_QUOTED_MAX]) for name in fields]
    if "Insufficient" in error and not decision:  # its nearest misses have the requests
        requests = (
            (each["name"], (each.get("resources") or {}).get("requests")) for each in containers_of(pod["spec"])
        )
        found.append(Evidence("requests", "\n".join(f"{name}: {pairs(each)}" for name, each in requests if each)))
    if "Insufficient" in error:
        found.append(Evidence("defaults of a LimitRange", annotations_of(pod).get(ANNOTATION_LIMIT_RANGER, "")))
    return found

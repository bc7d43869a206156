"""No node fits a pod. The fix is the smallest change that clears every obstacle on the nearest node."""

from kajitori.api.kinds import core
from kajitori.api.kinds.pod_groups import pod_group_of
from kajitori.api.meta import Object
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.facts.names import listed
from kajitori.why.facts.placement import outranking, placement
from kajitori.why.facts.scheduling import ask_scheduler, decision_of, is_unscheduled, rejection_of
from kajitori.why.facts.status import state_since, status_of
from kajitori.why.repairs import edit_pods
from kajitori.why.view import View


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
        change, commands = await placement(pod, decision, view)
        if higher := await outranking(pod, decision, view):
            yield Finding("outranked", {"error": error, "pods": listed(higher), "change": change})
            return
        is_open = "unbound immediate" in error or bool(response and not decision)
        yield Finding(
            "no_fit", {"error": error, "change": change}, commands=commands, state=state if is_open else "broken"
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

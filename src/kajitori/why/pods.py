"""Explains one pod."""

from dataclasses import replace

from kajitori.api.errors import NotFound, ServiceUnavailable, StatusError
from kajitori.api.kinds import apps, core
from kajitori.api.kinds.pod_groups import pod_group_of
from kajitori.api.meta import (
    Object,
    condition_is,
    condition_of,
    controller_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
)
from kajitori.api.objects.pods import is_ready, is_terminal, node_name, phase
from kajitori.client.interface import Client
from kajitori.why.claims import claim_causes, device_claim_causes
from kajitori.why.containers import restart_causes, restarted, runtime_causes
from kajitori.why.explanation import Cause, Explanation
from kajitori.why.reader import Reader, without_scheduler

REVISION_LABEL = "controller-revision-hash"


async def explain_pod(client: Client, pod: Object, now_s: float) -> Explanation:
    found = Explanation("Pod", namespace_of(pod), name_of(pod), node=node_name(pod))
    reader = Reader(client, found.notes)
    if found.node or is_terminal(pod):
        await _assigned(pod, reader, found, now_s)
    else:
        await _pending(pod, reader, found)
    if not is_healthy(pod) and not is_deleting(pod) and (outdated := await _outdated(pod, reader)):
        found.causes = [outdated, *(replace(cause, fix="") for cause in found.causes)]
    if is_deleting(pod):
        found.ok, found.summary = False, "is terminating"
        if finalizers := ", ".join(pod["metadata"].get("finalizers") or ()):
            fix = "check the controllers that own these finalizers"
            found.causes.insert(0, Cause("workload", "Finalizers", f"deletion waits for: {finalizers}", fix))
    return found


def is_healthy(pod: Object) -> bool:
    return phase(pod) == "Succeeded" or (phase(pod) == "Running" and is_ready(pod))


async def _outdated(pod: Object, reader: Reader) -> Cause | None:
    """A StatefulSet does not replace a pod that is not ready, even if its template has been corrected."""
    owner, name, namespace = controller_of(pod) or {}, name_of(pod), namespace_of(pod)
    if (owner.get("apiVersion"), owner.get("kind")) != ("apps/v1", "StatefulSet"):
        return None
    try:
        statefulset = await reader.get(apps.STATEFUL_SET, owner["name"], namespace) or {}
    except NotFound:
        return None
    revision, ordinal = (statefulset.get("status") or {}).get("updateRevision"), name.rpartition("-")[2]
    if not revision or labels_of(pod).get(REVISION_LABEL) == revision or not ordinal.isdecimal():
        return None
    if int(ordinal) - (statefulset["spec"].get("ordinals") or {}).get("start", 0) < partition_of(statefulset):
        return None
    message = f"the pod has an old revision of the template of StatefulSet {owner['name']}, and is not ready"
    fix = f"delete it, so that it is recreated from the current template: `kubectl delete pod -n {namespace} {name}`"
    return Cause("workload", "OutdatedRevision", message, fix)


def partition_of(statefulset: Object) -> int:
    """The number of pods that keep their revision in a rolling update."""
    strategy = statefulset["spec"].get("updateStrategy") or {}
    return int((strategy.get("rollingUpdate") or {}).get("partition") or 0)


async def _assigned(pod: Object, reader: Reader, found: Explanation, now_s: float) -> None:
    found.ok, where = is_healthy(pod), f" on {found.node}" if found.node else ""
    found.summary = {
        "Succeeded": f"completed{where}",
        "Failed": f"failed{where}",
        "Running": f"is running{where}" + ("" if found.ok else ", but is not ready"),
    }.get(phase(pod), f"is scheduled{where}, but has not started")
    if found.ok and restarted(pod, now_s):
        found.ok, found.summary = False, f"{found.summary} and ready, but has restarted recently"
    if not found.ok:
        causes, images = await _of_node(found.node, reader) if not is_terminal(pod) else ([], [])
        events = await reader.events(pod)
        found.causes += causes + restart_causes(pod, events, now_s) + runtime_causes(pod, events, images)
        if phase(pod) == "Pending":
            found.causes += await claim_causes(pod, reader)
    try:
        found.decision = (await reader.ask_scheduler(found.namespace, {"pod": found.name}))["record"]
    except StatusError as error:
        reader.note(f"no scores: {without_scheduler(error)}")
        return
    if found.decision and (found.decision["result"], found.decision["node"]) != ("scheduled", found.node):
        found.decision = None
    if found.decision is None and found.node:
        reader.note("no scores: the pod was assigned without this scheduler process, or its record has expired")


async def _of_node(name: str, reader: Reader) -> tuple[list[Cause], list[str]]:
    """The causes in a node, and the names of its images."""
    try:
        node = await reader.get(core.NODE, name)
    except NotFound:
        return [Cause("node", "NodeNotFound", f"node {name} does not exist", "recreate the pod, or add the node")], []
    listed = ((node or {}).get("status") or {}).get("images") or ()
    images = [each for image in listed for each in image.get("names") or ()]
    if node is None or condition_is(node, "Ready"):
        return [], images
    message = (condition_of(node, "Ready") or {}).get("message") or "it has reported no status"
    fix = f"check the node and its kubelet: `kubectl describe node {name}`"
    return [Cause("node", "NodeNotReady", f"node {name} is not ready: {message}", fix)], images


async def _pending(pod: Object, reader: Reader, found: Explanation) -> None:
    found.summary = "is pending"
    if gates := ", ".join(gate["name"] for gate in pod["spec"].get("schedulingGates") or ()):
        fix = "remove spec.schedulingGates, or check the controller that owns the gates"
        found.causes.append(Cause("scheduling", "SchedulingGated", f"the pod has scheduling gates: {gates}", fix))
        return
    found.causes += await claim_causes(pod, reader) + await device_claim_causes(pod, reader)
    if group := pod_group_of(pod):
        reader.note(f"the pod belongs to the PodGroup {group.name}; a gang starts only if minCount of its pods fit")
    condition = condition_of(pod, "PodScheduled") or {}
    reported = Cause("scheduling", condition.get("reason") or "Unschedulable", condition.get("message") or "")
    try:
        response = await reader.ask_scheduler(found.namespace, {"pod": found.name})
    except StatusError as error:
        reader.note(f"no details from the scheduler: {without_scheduler(error)}")
        if reported.message:
            found.causes.append(reported)
        elif isinstance(error, ServiceUnavailable) or not found.causes:
            scheduler = pod["spec"].get("schedulerName")
            fix = f"check that the scheduler {scheduler!r} is running, or recreate the pod with another schedulerName"
            found.causes.append(Cause("scheduling", "NotAttempted", "no scheduler has reported on the pod", fix))
        return
    now, last = response["now"], response["record"] or {}
    if waiting := response["waitingFor"]:
        plugin = f" ({waiting['plugin']})" if waiting["plugin"] else ""
        found.causes.append(Cause("scheduling", "Waiting", waiting["message"] + plugin))
    elif now and now["result"] != "scheduled":
        found.decision = now
        found.causes += decision_causes(now, (pod.get("status") or {}).get("nominatedNodeName") or "")
    elif last.get("message"):
        found.causes.append(Cause("scheduling", reported.reason, last["message"]))
        if now:
            reader.note(f"by itself, the pod would now fit on {now['node']}; the scheduler will retry")
    else:
        found.causes.append(Cause("scheduling", "Queued", "the pod is waiting for its turn in the scheduling queue"))


def decision_causes(decision: Object, nominated: str = "") -> list[Cause]:
    """The causes in a decision without a node. The fix is the smallest change that would make the pod fit."""
    if decision["result"] == "error":
        return [Cause("scheduling", "SchedulerError", decision["message"], "see the scheduler's log")]
    fix = "" if decision["nodes"] else "add a node"
    if nearest := next(iter(decision["nearMisses"]), None):
        fixes = dict.fromkeys(each["fix"] for each in nearest["obstacles"] if each["fix"])
        fix = f"to fit on {nearest['node']}, {'; and '.join(fixes)}" if fixes else ""
    causes = [Cause("scheduling", "Unschedulable", decision["message"], fix)]
    if node := nominated or decision["node"]:
        victims = f" ({', '.join(decision['victims'])})" if decision["victims"] else ""
        verb = "is waiting for preempted pods to leave" if nominated else "can preempt pods of lower priority on"
        causes.append(Cause("scheduling", "Preempting", f"the pod {verb} {node}{victims}"))
    return causes

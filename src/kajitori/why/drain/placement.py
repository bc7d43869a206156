"""Where would the replacements run? The scheduler tries the drain. All raises Unreadable."""

from collections.abc import Sequence

from kajitori.api.errors import StatusError, TooManyRequests
from kajitori.api.kinds import core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.node_fit import matches_terms
from kajitori.api.objects.pods import node_name
from kajitori.kit.translations import Message
from kajitori.machines.facts import facts_of
from kajitori.machines.model import is_cordoned_by_rolling
from kajitori.machines.rolling.forecast import Fate, Remark
from kajitori.why.drain.local_data import bound_volumes
from kajitori.why.drain.replacements import Replacement
from kajitori.why.queries import query_scheduler, without_scheduler
from kajitori.why.view import View

_DOWN = "and is down until the machine is back"
_COMES_BACK = "is evicted once, but its replacement may run on this machine despite the cordon"
_CONTAINER_FIELDS = ("name", "image", "resources", "ports", "restartPolicy")
_PORTABLE_VOLUMES = {"configMap", "secret", "projected", "downwardAPI", "emptyDir", "ephemeral"}
_RETRY_S = 5.0


async def check_placement(
    replacements: Sequence[Replacement], leaving: Sequence[Object], nodes: Sequence[str], view: View
) -> list[Remark]:
    # Somebody else's cordon outlasts the run.
    own = [each for each in await view.all(core.NODE) if name_of(each) in nodes]
    returning = [name_of(e) for e in own if is_cordoned_by_rolling(e) or not e["spec"].get("unschedulable")]
    drain = {"nodes": returning, "pods": list(map(uid_of, leaving))}
    found = [Remark(each.old, Fate.HARMLESS, _COMES_BACK) for each in replacements if node_name(each.new)]
    scheduled = [each for each in replacements if not node_name(each.new)]
    for scheduler in dict.fromkeys(each.new["spec"].get("schedulerName") for each in scheduled):
        group = [each for each in scheduled if each.new["spec"].get("schedulerName") == scheduler]
        results = await _try_drain(group, drain, view) or [{} for _ in group]
        for each, result in zip(group, results, strict=True):
            if remark := await _judge(each.old, result, nodes, view):
                found.append(remark)
    return found


async def _try_drain(replacements: Sequence[Replacement], drain: Object, view: View) -> list[Object]:
    """The scheduler's result for each replacement. Empty, with a note, if it cannot be asked."""
    question = {"workloads": [{"pod": _for_trial(each), "replicas": 1} for each in replacements], "drain": drain}
    namespace = namespace_of(replacements[0].old)
    try:
        try:
            response = await query_scheduler(view.client, namespace, question)
        except TooManyRequests:
            await view.clock.sleep(_RETRY_S)
            response = await query_scheduler(view.client, namespace, question)
    except StatusError as error:
        view.note(Message(t"placement was checked only for volumes: {without_scheduler(error)}"))
        return []
    if not all(each["complete"] for each in response["workloads"]):
        view.note(Message("placement was checked only in part: the trial reached its limit of time"))
    if any(each.new["spec"].get("resourceClaims") for each in replacements):
        view.note(Message("devices were not checked, because claims are allocated only for real pods"))
    return list(response["workloads"])


def _for_trial(replacement: Replacement) -> Object:
    """The pod without what placement does not depend on, because all pods of a machine must fit into one request."""
    spec = dict(replacement.new["spec"])
    for field in ("containers", "initContainers"):
        spec[field] = [
            {name: each[name] for name in _CONTAINER_FIELDS if name in each} for each in spec.get(field) or ()
        ]
    spec["volumes"] = [each for each in spec.get("volumes") or () if _PORTABLE_VOLUMES.isdisjoint(each)]
    metadata = {"name": name_of(replacement.old), "namespace": namespace_of(replacement.old)}
    return {"metadata": {**metadata, "labels": dict(labels_of(replacement.new))}, "spec": spec}


async def _judge(pod: Object, result: Object, nodes: Sequence[str], view: View) -> Remark | None:
    if result.get("fitting"):
        return None if result["nodes"].keys().isdisjoint(nodes) else Remark(pod, Fate.HARMLESS, _COMES_BACK)
    during, after = result.get("firstUnschedulable"), result.get("afterwards")
    if during and during["node"]:
        return Remark(pod, Fate.HARMLESS, f"preempts pods of lower priority on {during['node']}")
    if after and not after["node"]:
        return Remark(pod, Fate.LOST, f"cannot return: {_describe(after)}")
    if await _is_pinned(pod, nodes, view):
        node = await view.get(core.NODE, nodes[0])
        if node and (facts := facts_of(node)) and facts.volume_problem:
            return Remark(pod, Fate.LOST, f"cannot return to {nodes[0]}: {facts.volume_problem}")
        return Remark(pod, Fate.WAITS, f"cannot move because of its volume, {_DOWN}")
    return Remark(pod, Fate.WAITS, f"fits on no other node, {_DOWN}: {_describe(during)}") if during else None


def _describe(decision: Object) -> str:
    return str(decision["message"]).partition(" preemption:")[0].rstrip(".")


async def _is_pinned(pod: Object, nodes: Sequence[str], view: View) -> bool:
    """Whether only these nodes can use one of the pod's volumes."""
    for volume in await bound_volumes(pod, view):
        if required := (volume["spec"].get("nodeAffinity") or {}).get("required"):
            others = (each for each in await view.all(core.NODE) if name_of(each) not in nodes)
            if not any(matches_terms(required["nodeSelectorTerms"], each) for each in others):
                return True
    return False

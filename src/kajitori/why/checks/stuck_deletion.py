"""An object is not removed, because of a finalizer, a user of its volume, or the content of its namespace."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_is, condition_of, is_deleting, name_of, status_of
from kajitori.api.objects.pods import node_name
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import FINALIZER_PV_PROTECTION, FINALIZER_PVC_PROTECTION
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.claims import holders_of
from kajitori.why.facts.containers import containers
from kajitori.why.facts.names import listed
from kajitori.why.facts.operators import operators_of
from kajitori.why.facts.status import GRACE_S, describe_age, listed_conditions
from kajitori.why.kinds import is_a, is_custom
from kajitori.why.observations import ONGOING, UNDER_WAY, Observation, Observations, Period, since
from kajitori.why.view import View, read_each

_OWN = {
    FINALIZER_PVC_PROTECTION,
    FINALIZER_PV_PROTECTION,
    "foregroundDeletion",
    "orphan",
    "customresourcecleanup.apiextensions.k8s.io",
}
_CONTENT_MAX = 5


@check(in_deletion=True)
async def find(obj: Object, view: View) -> Observations:
    if not is_deleting(obj):
        return
    found, time = [each async for each in _holds(obj, view)], obj["metadata"]["deletionTimestamp"]
    if is_a(obj, core.NAMESPACE) and condition_is(obj, "NamespaceDeletionDiscoveryFailure"):
        error = (condition_of(obj, "NamespaceDeletionDiscoveryFailure") or {}).get("message", "")
        found.append(Observation("discovery", {"error": error}))
    for each in [one for one in await _content(obj, view) if is_deleting(one)][:_CONTENT_MAX]:
        found += [finding async for finding in _holds(each, view)]
    finalizers = listed(
        [
            *(obj["metadata"].get("finalizers") or ()),
            *(obj["spec"].get("finalizers") or () if is_a(obj, core.NAMESPACE) else ()),
        ]
    )
    if not found and is_a(obj, core.POD):
        found = _find_stop_hooks(obj, view.now_s)
    if not found:
        case = "stopping" if is_a(obj, core.POD) else "waiting"
        found.append(Observation(case, {"time": time, "finalizers": finalizers}, period=await _find_period(obj, view)))
    for finding in found:
        yield finding


async def _find_period(obj: Object, view: View) -> Period:
    """A kubelet that has been down gives its pods their whole grace period again."""
    time = obj["metadata"]["deletionTimestamp"]
    node = await view.find(core.NODE, node_name(obj)) if is_a(obj, core.POD) else None
    ready_at = (condition_of(node, "Ready") or {}).get("lastTransitionTime") or "" if node else ""
    if node and condition_is(node, "Ready") and ready_at > time:
        return since(ready_at, GRACE_S + obj["metadata"].get("deletionGracePeriodSeconds", 0))
    return since(time)


def _find_stop_hooks(pod: Object, now_s: float) -> list[Observation]:
    time = pod["metadata"]["deletionTimestamp"]
    left_s = parse_timestamp(time) - now_s
    if left_s < 0:  # the kubelet ends a hook with the grace period
        return []
    age = describe_age(pod["metadata"].get("deletionGracePeriodSeconds", 0) - left_s)
    return [
        Observation("hook", {"container": each.name, "age": age, "time": time}, period=UNDER_WAY)
        for each in containers(pod)
        if each.is_running and "preStop" in (each.spec.get("lifecycle") or {})
    ]


async def _holds(obj: Object, view: View) -> Observations:
    ref, finalizers = Ref.of(obj), obj["metadata"].get("finalizers") or []
    if is_a(obj, core.PERSISTENT_VOLUME_CLAIM) and (pods := await holders_of(obj, view)):
        period = UNDER_WAY if all(map(is_deleting, pods)) else ONGOING
        yield Observation("claim_in_use", {"object": ref, "pods": listed(map(name_of, pods))}, root=ref, period=period)
    if is_a(obj, core.PERSISTENT_VOLUME) and status_of(obj).get("phase") == "Bound":
        claim = obj["spec"].get("claimRef") or {}
        yield Observation("volume_in_use", {"claim": f"{claim.get('namespace', '')}/{claim.get('name', '')}"})
    if foreign := [each for each in finalizers if each not in _OWN]:
        period = since(obj["metadata"]["deletionTimestamp"], GRACE_S / 2)
        about = {"object": ref, "finalizers": listed(foreign)}
        operators = await operators_of(obj, view) if is_custom(ref.group) else []
        evidence = _reports_since_deletion(obj)
        if operators:  # its cleanup can still happen
            about["operator"] = listed(map(Ref.of, operators))
            yield Observation("operator", about, evidence, root=ref, period=period)
        else:
            yield Observation("finalizer", about, evidence, root=ref, period=period)


def _reports_since_deletion(obj: Object) -> list[Evidence]:
    """The conditions that changed after the deletion began, in which a controller may say why its cleanup fails."""
    return [
        Evidence(Message(t"condition {each.get('type')}"), str(each["message"]))
        for each in listed_conditions(obj)
        if each.get("message") and str(each.get("lastTransitionTime") or "") >= obj["metadata"]["deletionTimestamp"]
    ]


async def _content(obj: Object, view: View) -> list[Object]:
    """The objects that have to go first."""
    if is_a(obj, core.NAMESPACE):
        kinds = [
            each for each in await view.kinds() if each.namespaced and "delete" in each.verbs and each.kind != "Event"
        ]
        await read_each(kinds, lambda each: view.some(each, name_of(obj)))
        return [each for kind in kinds for each in await view.some(kind, name_of(obj))]
    if obj["kind"] == "CustomResourceDefinition" and (
        kind := await view.kind(obj["spec"]["group"], obj["spec"]["names"]["kind"])
    ):
        return await view.all(kind)
    return []

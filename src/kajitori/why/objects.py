"""Explains an existing object: a pod, a Service, or a workload down to the pods that keep it from being ready."""

from collections import defaultdict
from collections.abc import Hashable, Iterator

from kajitori.api.errors import NotFound
from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import (
    Object,
    condition_is,
    condition_of,
    controller_of,
    labels_of,
    name_of,
    namespace_of,
    uid_of,
)
from kajitori.api.objects.pods import is_terminal, phase
from kajitori.api.resource import Resource
from kajitori.api.selectors import from_label_set
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock, SystemClock
from kajitori.why.admission import rejection_cause
from kajitori.why.containers import restarted
from kajitori.why.explanation import Cause, Explanation, WhyError
from kajitori.why.pods import REVISION_LABEL, explain_pod, is_healthy, partition_of
from kajitori.why.reader import Reader, last_seen
from kajitori.why.service_objects import explain_service

CHILDREN: dict[Resource, Resource] = {
    apps.DEPLOYMENT: apps.REPLICA_SET,
    apps.REPLICA_SET: core.POD,
    apps.STATEFUL_SET: core.POD,
    apps.DAEMON_SET: core.POD,
    core.REPLICATION_CONTROLLER: core.POD,
    batch.JOB: core.POD,
    batch.CRON_JOB: batch.JOB,
}
"""The kind that each workload owns."""
_KINDS = (core.POD, *CHILDREN, core.SERVICE)
_CHILDREN_MAX = 5


def resource_named(word: str) -> Resource:
    """The kind for a word as kubectl accepts it: `pod`, `deploy`, `jobs.batch`. Raises WhyError."""
    name, _, group = word.lower().partition(".")
    for resource in _KINDS:
        is_named = name in (resource.kind.lower(), resource.plural, *resource.short_names)
        if is_named and group in ("", resource.group, f"{resource.version}.{resource.group}"):
            return resource
    kinds = ", ".join(resource.kind.lower() for resource in _KINDS)
    raise WhyError(f"cannot explain the kind {word!r}: use one of {kinds}")


async def explain(client: Client, kind: str, name: str, namespace: str, clock: Clock | None = None) -> Explanation:
    """Raises WhyError, StatusError (such as Forbidden) and Disconnected."""
    resource = resource_named(kind)
    try:
        obj = await client.get(resource, name, namespace)
    except NotFound:
        kind = resource.kind.lower()
        raise WhyError(
            f"{kind} {name!r} was not found in the namespace {namespace!r}: check the name and -n; if it was deleted, "
            f"`kajitori history {kind}/{name} -n {namespace}` shows when and by whom"
        ) from None
    return await _explain(client, resource, obj, (clock or SystemClock()).now())


async def _explain(client: Client, resource: Resource, obj: Object, now_s: float) -> Explanation:
    if resource is core.POD:
        return await explain_pod(client, obj, now_s)
    if resource is core.SERVICE:
        return await explain_service(client, obj)
    found = Explanation(resource.kind, namespace_of(obj), name_of(obj))
    reader = Reader(client, found.notes)
    found.ok, found.summary = state_of(resource, obj)
    found.causes += _own_causes(resource, obj)
    if condition_is(obj, "Complete"):
        return found
    owned = await reader.all(CHILDREN[resource], found.namespace, _labels(resource, obj))
    owned = [each for each in owned if (controller_of(each) or {}).get("uid") == uid_of(obj)]
    owned.sort(key=lambda each: (each["metadata"]["creationTimestamp"], name_of(each)), reverse=True)
    is_settled = found.ok and resource is not batch.CRON_JOB
    if CHILDREN[resource] is core.POD:
        # Pods that a settled workload has given up, such as evicted ones, are no fault of it.
        pods = [pod for pod in owned if restarted(pod, now_s)] if is_settled else owned
        found.children += await _explain_pods(client, pods, reader, now_s)
    else:
        for child in owned[:1] if resource is batch.CRON_JOB else owned:
            if child["spec"].get("replicas") != 0 and len(found.children) < _CHILDREN_MAX:
                explained = await _explain(client, CHILDREN[resource], child, now_s)
                found.children += [] if explained.ok else [explained]
    if is_settled:
        found.summary += ", but containers have restarted recently" if found.children else ""
        found.ok = not found.children
        return found
    if resource is not apps.DEPLOYMENT or not found.children:
        found.causes += await _creation_causes(resource, obj, owned, reader)
    found.ok = found.ok and not found.causes and not found.children
    return found


def state_of(resource: Resource, obj: Object) -> tuple[bool, str]:
    """Whether the workload has what it wants, and a summary."""
    spec, status = obj["spec"], obj.get("status") or {}
    if resource is batch.CRON_JOB:
        return not spec.get("suspend"), f"was last scheduled: {status.get('lastScheduleTime') or 'never'}"
    if resource is batch.JOB:
        counts = ", ".join(f"{status.get(name) or 0} {name}" for name in ("active", "ready", "succeeded", "failed"))
        if condition_is(obj, "Complete"):
            return True, "completed"
        is_running = 0 < (status.get("active") or 0) == status.get("ready") and not status.get("failed")
        parallel = min(spec.get("parallelism", 1), spec.get("completions", 2**31) - (status.get("succeeded") or 0))
        verb = "failed" if condition_is(obj, "Failed") else "has not completed"
        return is_running and status["active"] >= parallel, f"{verb} (pods: {counts})"
    if resource is apps.DAEMON_SET:
        wanted, ready = status.get("desiredNumberScheduled") or 0, status.get("numberReady") or 0
        if not wanted:
            return False, "has no eligible node"
        updated = status.get("updatedNumberScheduled") or 0
    else:
        wanted, ready = spec.get("replicas", 1), status.get("readyReplicas") or 0
        updated = status.get("updatedReplicas") or 0 if resource is apps.DEPLOYMENT else wanted
        if resource is apps.STATEFUL_SET and status.get("updateRevision") != status.get("currentRevision"):
            is_manual = (spec.get("updateStrategy") or {}).get("type") == "OnDelete"
            if not is_manual and (status.get("updatedReplicas") or 0) < wanted - partition_of(obj):
                updated = status.get("updatedReplicas") or 0
    outdated = f", {updated} up to date" if updated < wanted else ""
    is_surging = resource is apps.DEPLOYMENT and (status.get("replicas") or 0) > wanted
    return ready >= wanted and not outdated and not is_surging, f"has {ready} of {wanted} pods ready{outdated}"


def _own_causes(resource: Resource, obj: Object) -> Iterator[Cause]:
    spec, reference = obj["spec"], f"{resource.kind.lower()}/{name_of(obj)} -n {namespace_of(obj)}"
    if spec.get("paused"):
        yield Cause("workload", "Paused", "the rollout is paused", f"run `kubectl rollout resume {reference}`")
    if spec.get("suspend"):
        yield Cause("workload", "Suspended", f"the {resource.kind} is suspended", "set spec.suspend to false")
    for kind, state in (("Progressing", "False"), ("Failed", "True")):
        if condition_is(obj, kind, state) and (condition := condition_of(obj, kind)):
            yield Cause("workload", condition.get("reason") or kind, condition.get("message") or "")
    if resource is apps.DAEMON_SET and not (obj.get("status") or {}).get("desiredNumberScheduled"):
        message = "no node matches the pod template's nodeSelector, node affinity and tolerations"
        yield Cause("scheduling", "NoEligibleNode", message, "label a node, or add tolerations")


async def _creation_causes(resource: Resource, obj: Object, owned: list[Object], reader: Reader) -> list[Cause]:
    """Why the controller cannot create its objects. An event counts unless a creation succeeded after it."""
    if condition_is(obj, "ReplicaFailure") and (condition := condition_of(obj, "ReplicaFailure")):
        return [rejection_cause(condition.get("reason") or "FailedCreate", condition.get("message") or "")]
    newest = owned[0]["metadata"]["creationTimestamp"][:19] if owned else ""
    for event in await reader.events(obj):
        if event.get("reason") not in ("FailedCreate", "ReplicaSetCreateError") or last_seen(event) < newest:
            continue
        # Times are in whole seconds, so within one second only the existing objects show which came first.
        message = event.get("message") or ""
        exists = any(f"Pod {name_of(each)} in StatefulSet" in message for each in owned)
        if last_seen(event) > newest or not (exists or _has_all(resource, obj, owned)):
            return [rejection_cause(event["reason"], message)]
    return []


def _has_all(resource: Resource, obj: Object, owned: list[Object]) -> bool:
    """Whether the controller has nothing to create."""
    spec, status = obj["spec"], obj.get("status") or {}
    if CHILDREN[resource] is not core.POD:
        return bool(owned)
    wanted = status.get("desiredNumberScheduled") or 0 if resource is apps.DAEMON_SET else spec.get("replicas", 1)
    if resource is batch.JOB:
        wanted = min(spec.get("parallelism", 1), spec.get("completions", 2**31) - (status.get("succeeded") or 0))
    return bool(sum(not is_terminal(pod) for pod in owned) >= wanted)


def _labels(resource: Resource, obj: Object) -> str:
    """A selector that narrows the list; the owner reference decides."""
    selector = obj["spec"].get("selector") or {}
    labels = selector if resource is core.REPLICATION_CONTROLLER else selector.get("matchLabels") or {}
    return str(from_label_set(labels))


async def _explain_pods(client: Client, pods: list[Object], reader: Reader, now_s: float) -> list[Explanation]:
    """One explanation for each group of unhealthy pods in the same state, the largest group first."""
    groups: defaultdict[Hashable, list[Object]] = defaultdict(list)
    for pod in pods:
        if not is_healthy(pod) or restarted(pod, now_s):
            groups[_symptoms(pod)].append(pod)
    ordered, found = sorted(groups.values(), key=len, reverse=True), []
    for group in ordered[:_CHILDREN_MAX]:
        found.append(await explain_pod(client, group[0], now_s))
        found[-1].similar = len(group) - 1
    if left_out := sum(map(len, ordered[_CHILDREN_MAX:])):
        reader.note(f"{left_out} more pods are not ready for other reasons")
    return found


def _symptoms(pod: Object) -> Hashable:
    status = pod.get("status") or {}
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    states = [(kind, state.get("reason")) for each in containers for kind, state in (each.get("state") or {}).items()]
    waits_for_gang = ((condition_of(pod, "PodScheduled") or {}).get("message") or "").startswith("pod group")
    is_bound, revision = bool(pod["spec"].get("nodeName")), labels_of(pod).get(REVISION_LABEL)
    return phase(pod), is_healthy(pod), status.get("reason"), is_bound, revision, waits_for_gang, *states

"""Whether an object has reached the state that it asks for, by its own status. Pure."""

from typing import NamedTuple

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, annotations_of, condition_is, is_deleting, status_of
from kajitori.api.objects.pods import is_ready, node_name, phase
from kajitori.api.resource import Resource
from kajitori.api.services import load_balancer_addresses
from kajitori.api.times import parse_timestamp
from kajitori.api.values.durations import human_duration
from kajitori.api.well_known import ANNOTATION_REVISION
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.kinds import is_a, workload_kind
from kajitori.why.view import last_seen

GRACE_S = 60
"""The time that a step without an error may take before it counts as a failure."""
_VOLUME_PHASES = {
    "Pending": Message("is pending"),
    "Bound": Message("is bound"),
    "Available": Message("is available"),
    "Released": Message("is released"),
    "Lost": Message("is lost"),
    "Failed": Message("is failed"),
}


class Summary(NamedTuple):
    """What the status of an object says."""

    is_settled: bool
    """The object has what it wants."""
    text: str
    """It follows the object's name, and is empty if the kind has none."""
    is_negative: bool = False
    """The text already says that something is lacking."""


def has_lasted(time: str | None, now_s: float, least_s: float = GRACE_S) -> bool:
    """Whether a step that began at this time has taken that long. One without a time counts as old."""
    return not time or now_s - parse_timestamp(time) >= least_s


def listed_conditions(obj: Object) -> list[Object]:
    """The conditions that have the usual form. A custom resource may have anything in that field."""
    conditions = status_of(obj).get("conditions")
    return [each for each in conditions if isinstance(each, dict)] if isinstance(conditions, list) else []


def last_written(obj: Object, *, with_status: bool = True) -> str:
    """The time of the last change that the object shows."""
    writes = obj["metadata"].get("managedFields") or ()
    times = [each.get("time") for each in writes if with_status or not each.get("subresource")]
    for each in listed_conditions(obj) if with_status else ():
        times += [each.get("lastUpdateTime"), each.get("lastTransitionTime")]
    return max(str(each or "") for each in (obj["metadata"].get("creationTimestamp"), *times))


def event_age_s(event: Object, now_s: float) -> float:
    seen = last_seen(event)
    return now_s - parse_timestamp(f"{seen}Z") if seen else 0.0


def describe_age(seconds: float) -> str:
    """A node's clock may be ahead of the user's."""
    return human_duration(max(seconds, 0))


def quoted(event: Object) -> Evidence:
    return Evidence(Message(t"event {event.get('reason', '')}"), (event.get("message") or "").strip())


def is_healthy(pod: Object) -> bool:
    return phase(pod) == "Succeeded" or (phase(pod) == "Running" and is_ready(pod))


def is_idle(workload: Object) -> bool:
    """A DaemonSet may be for nodes that the cluster has only at times, such as those with a GPU."""
    return is_a(workload, apps.DAEMON_SET) and not status_of(workload).get("desiredNumberScheduled")


def revision_of(replica_set: Object) -> int:
    text = annotations_of(replica_set).get(ANNOTATION_REVISION, "")
    return int(text) if text.isdecimal() else 0


def partition_of(statefulset: Object) -> int:
    """The number of pods that keep their revision in a rolling update."""
    strategy = statefulset["spec"].get("updateStrategy") or {}
    return int((strategy.get("rollingUpdate") or {}).get("partition") or 0)


def summary_of(obj: Object) -> Summary:
    if is_deleting(obj):
        return Summary(False, Message("is terminating"))
    if is_a(obj, core.POD):
        return Summary(is_healthy(obj), _of_pod(obj))
    if resource := workload_kind(obj):
        return state_of(resource, obj)
    if is_a(obj, core.SERVICE):
        return _of_service(obj)
    if is_a(obj, core.NODE):
        return _of_node(obj)
    if is_a(obj, core.PERSISTENT_VOLUME_CLAIM, core.PERSISTENT_VOLUME):
        reached = status_of(obj).get("phase", "Pending")
        text = _VOLUME_PHASES.get(reached, f"is {reached.lower()}")
        return Summary(True, text, is_negative=reached == "Pending")
    return Summary(True, "")


def _of_pod(pod: Object) -> str:
    node = node_name(pod)
    if phase(pod) == "Succeeded":
        return Message(t"completed on {node}") if node else Message("completed")
    if phase(pod) == "Failed":
        return Message(t"failed on {node}") if node else Message("failed")
    if phase(pod) == "Running":
        running = Message(t"is running on {node}") if node else Message("is running")
        return running if is_healthy(pod) else running + Message(", but is not ready")
    return Message(t"is scheduled on {node}, but has not started") if node else Message("is pending")


def _of_service(service: Object) -> Summary:
    spec, external = service["spec"], ", ".join(load_balancer_addresses(service))
    if spec.get("type") == "ExternalName":
        return Summary(True, Message(t"is an alias of {spec.get('externalName')}"))
    if spec.get("type") == "LoadBalancer" and not external:
        return Summary(True, Message("has no external address"), is_negative=True)
    if spec.get("clusterIP") == "None":
        return Summary(True, Message("is headless"))
    return Summary(True, Message(t"has the address {external or spec.get('clusterIP')}"))


def _of_node(node: Object) -> Summary:
    is_cordoned = node["spec"].get("unschedulable")
    if condition_is(node, "Ready"):
        return Summary(True, Message("is ready and is cordoned") if is_cordoned else Message("is ready"))
    text = Message("is not ready and is cordoned") if is_cordoned else Message("is not ready")
    return Summary(True, text, is_negative=True)


def _of_job(job: Object) -> Summary:
    spec, status = job["spec"], status_of(job)
    if condition_is(job, "Complete"):
        return Summary(True, Message("completed"))
    active, ready, succeeded, failed = (status.get(name) or 0 for name in ("active", "ready", "succeeded", "failed"))
    pods = Message(t" (pods: {active} active, {ready} ready, {succeeded} succeeded, {failed} failed)")
    is_running = 0 < active == ready and not failed
    parallel = min(spec.get("parallelism", 1), spec.get("completions", 2**31) - succeeded)
    outcome = Message("failed") if condition_is(job, "Failed") else Message("has not completed")
    return Summary(is_running and active >= parallel, outcome + pods, is_negative=True)


def state_of(resource: Resource, obj: Object) -> Summary:
    """Return the summary of a workload."""
    spec, status = obj["spec"], status_of(obj)
    if resource is batch.CRON_JOB:
        time = status.get("lastScheduleTime")
        text = Message(t"was last scheduled: {time}") if time else Message("was last scheduled: never")
        return Summary(not spec.get("suspend"), text)
    if resource is batch.JOB:
        return _of_job(obj)
    if resource is apps.DAEMON_SET:
        wanted, ready = status.get("desiredNumberScheduled") or 0, status.get("numberReady") or 0
        if not wanted:
            return Summary(False, Message("has no eligible node"))
        updated = status.get("updatedNumberScheduled") or 0
    else:
        wanted, ready = spec.get("replicas", 1), status.get("readyReplicas") or 0
        updated = status.get("updatedReplicas") or 0 if resource is apps.DEPLOYMENT else wanted
        if resource is apps.STATEFUL_SET and status.get("updateRevision") != status.get("currentRevision"):
            is_manual = (spec.get("updateStrategy") or {}).get("type") == "OnDelete"
            if not is_manual and (status.get("updatedReplicas") or 0) < wanted - partition_of(obj):
                updated = status.get("updatedReplicas") or 0
    if updated < wanted:
        return Summary(False, Message(t"has {ready} of {wanted} pods ready, {updated} up to date"))
    is_surging = resource is apps.DEPLOYMENT and (status.get("replicas") or 0) > wanted
    text = Message(t"has {ready} of {wanted} pods ready")
    return Summary(ready >= wanted and not is_surging, text)

"""Whether an object has reached the state that it asks for, by its own status. Pure."""

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, condition_is, is_deleting, status_of
from kajitori.api.objects.pods import is_ready, node_name, phase
from kajitori.api.resource import Resource
from kajitori.api.services import load_balancer_addresses
from kajitori.api.times import parse_timestamp
from kajitori.api.values.durations import human_duration
from kajitori.why.explanation import Evidence
from kajitori.why.kinds import is_a, workload_kind
from kajitori.why.reader import last_seen

GRACE_S = 60
"""The time that a step without an error may take before it counts as a failure."""


def age_s(obj: Object, now_s: float) -> float:
    return now_s - parse_timestamp(obj["metadata"]["creationTimestamp"])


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
    return Evidence(f"event {event.get('reason', '')}", (event.get("message") or "").strip())


def is_healthy(pod: Object) -> bool:
    return phase(pod) == "Succeeded" or (phase(pod) == "Running" and is_ready(pod))


def is_idle(workload: Object) -> bool:
    """A DaemonSet may be for nodes that the cluster has only at times, such as those with a GPU."""
    return is_a(workload, apps.DAEMON_SET) and not status_of(workload).get("desiredNumberScheduled")


def partition_of(statefulset: Object) -> int:
    """The number of pods that keep their revision in a rolling update."""
    strategy = statefulset["spec"].get("updateStrategy") or {}
    return int((strategy.get("rollingUpdate") or {}).get("partition") or 0)


def summary_of(obj: Object) -> tuple[bool, str]:
    """Whether the object has what it wants, and a summary. That is empty if the kind has none."""
    if is_deleting(obj):
        return False, "is terminating"
    if is_a(obj, core.POD):
        return is_healthy(obj), _of_pod(obj)
    if resource := workload_kind(obj):
        return state_of(resource, obj)
    if is_a(obj, core.SERVICE):
        return True, _of_service(obj)
    if is_a(obj, core.NODE):
        cordoned = " and is cordoned" if obj["spec"].get("unschedulable") else ""
        return True, ("is ready" if condition_is(obj, "Ready") else "is not ready") + cordoned
    if is_a(obj, core.PERSISTENT_VOLUME_CLAIM, core.PERSISTENT_VOLUME):
        return True, f"is {status_of(obj).get('phase', 'Pending').lower()}"
    return True, ""


def _of_pod(pod: Object) -> str:
    where = f" on {node_name(pod)}" if node_name(pod) else ""
    return {
        "Succeeded": f"completed{where}",
        "Failed": f"failed{where}",
        "Running": f"is running{where}" + ("" if is_healthy(pod) else ", but is not ready"),
    }.get(phase(pod), f"is scheduled{where}, but has not started" if where else "is pending")


def _of_service(service: Object) -> str:
    spec, external = service["spec"], ", ".join(load_balancer_addresses(service))
    if spec.get("type") == "ExternalName":
        return f"is an alias of {spec.get('externalName')}"
    if spec.get("type") == "LoadBalancer" and not external:
        return "has no external address"
    return "is headless" if spec.get("clusterIP") == "None" else f"has the address {external or spec.get('clusterIP')}"


def state_of(resource: Resource, obj: Object) -> tuple[bool, str]:
    """Whether the workload has what it wants, and a summary."""
    spec, status = obj["spec"], status_of(obj)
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

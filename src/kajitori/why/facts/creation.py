"""Why a controller cannot create its objects."""

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, condition_is, condition_of, name_of, status_of
from kajitori.api.objects.pods import is_terminal
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.services import WEBHOOKS
from kajitori.why.facts.status import summary_of
from kajitori.why.kinds import CHILDREN, is_a, workload_kind
from kajitori.why.view import View, last_seen


async def owned_by(workload: Object, view: View) -> list[Object]:
    """The newest first."""
    resource, selector = workload_kind(workload), workload["spec"].get("selector") or {}
    assert resource is not None
    labels = selector if resource is core.REPLICATION_CONTROLLER else selector.get("matchLabels")
    owned = await view.owned(CHILDREN[resource], workload, labels)
    return sorted(owned, key=lambda each: (each["metadata"]["creationTimestamp"], name_of(each)), reverse=True)


async def pods_of_workload(workload: Object, view: View) -> list[Object]:
    """Those of all its revisions."""
    pods = []
    for each in await owned_by(workload, view):
        pods += [each] if is_a(each, core.POD) else await owned_by(each, view)
    return pods


async def creation_error(workload: Object, view: View) -> Evidence | None:
    """The API server's rejection. An event counts unless a creation succeeded after it."""
    is_deployment = is_a(workload, apps.DEPLOYMENT)
    progress = condition_of(workload, "Progressing") or {}
    if progress.get("reason") == "ReplicaSetCreateError":  # the counts are still those of the old template
        return Evidence(Message("condition Progressing"), progress.get("message", ""))
    if (summary_of(workload).is_settled and not is_a(workload, batch.CRON_JOB)) or condition_is(workload, "Failed"):
        return None
    if condition_is(workload, "ReplicaFailure") and not is_deployment:  # a Deployment repeats that of its ReplicaSet
        return Evidence(
            Message("condition ReplicaFailure"),
            (condition_of(workload, "ReplicaFailure") or {}).get("message", ""),
        )
    owned = await owned_by(workload, view)
    newest = owned[0]["metadata"]["creationTimestamp"][:19] if owned else ""
    for event in await view.warnings(workload):
        if event.get("reason") not in ("FailedCreate", "ReplicaSetCreateError") or last_seen(event) < newest:
            continue
        # Times are in whole seconds, so within one second only the existing objects show which came first.
        message = event.get("message") or ""
        exists = any(f"Pod {name_of(each)} in StatefulSet" in message for each in owned)
        if last_seen(event) > newest or not (exists or _has_all(workload, owned)):
            return Evidence(Message(t"event {event['reason']}"), message)
    return None


async def failing_webhook(error: str, view: View) -> Object | None:
    """The configuration of the webhook that the API server could not call."""
    for resource in WEBHOOKS if "failed calling webhook" in error else ():
        for each in await view.some(resource):
            if any(f'webhook "{one["name"]}"' in error for one in each.get("webhooks") or ()):
                return each
    return None


async def find_kept_revision(obj: Object, view: View) -> Object | None:
    """For a ReplicaSet or its pod: the old ReplicaSet of which a rolling update may not remove a pod first."""
    owners = await view.owners(obj)
    if len(owners) < 2 or not is_a(top := owners[-1], apps.DEPLOYMENT):
        return None
    if max_unavailable(top) > 0 or status_of(top).get("readyReplicas", 0) < pods_wanted(top):
        return None
    others = (each for each in await owned_by(top, view) if name_of(each) != name_of(owners[-2]))
    return next((each for each in others if status_of(each).get("readyReplicas")), None)


def max_unavailable(deployment: Object) -> int:
    """The number of pods that its strategy may stop before a new one is available."""
    rolling = deployment["spec"]["strategy"].get("rollingUpdate") or {}
    allowed = str(rolling.get("maxUnavailable", "100%"))
    count = int(allowed[:-1]) * pods_wanted(deployment) // 100 if allowed.endswith("%") else int(allowed)
    return max(count, 1) if rolling.get("maxSurge", 0) in (0, "0%") else count


def _has_all(workload: Object, owned: list[Object]) -> bool:
    """Whether the controller has nothing to create."""
    if is_a(workload, apps.DEPLOYMENT, batch.CRON_JOB):
        return bool(owned)
    return sum(not is_terminal(pod) for pod in owned) >= pods_wanted(workload)


def pods_wanted(workload: Object) -> int:
    spec, status = workload["spec"], status_of(workload)
    if is_a(workload, batch.JOB):
        return int(min(spec.get("parallelism", 1), spec.get("completions", 2**31) - (status.get("succeeded") or 0)))
    return int(
        status.get("desiredNumberScheduled") or 0 if is_a(workload, apps.DAEMON_SET) else spec.get("replicas", 1)
    )

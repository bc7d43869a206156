"""Creates a Job's pods, and reads a pod's index, its end and its failures. Pure."""

from kajitori.api.meta import Object, annotations_of, condition_of, is_deleting, name_of, status_of
from kajitori.api.objects.job_policies import IGNORE, INDEX_FAILURES_ANNOTATION, index_failures_of, match_failure_policy
from kajitori.api.objects.pods import is_sidecar, is_terminal, phase
from kajitori.api.times import parse_timestamp
from kajitori.controllers.pods import pod_from_template
from kajitori.kit.numbers import unsigned

FINALIZER = "batch.kubernetes.io/job-tracking"
INDEX_ANNOTATION = "batch.kubernetes.io/job-completion-index"
IGNORED_FAILURES_ANNOTATION = "batch.kubernetes.io/job-index-ignored-failure-count"
INDEX_VARIABLE = "JOB_COMPLETION_INDEX"
_HOSTNAME_LENGTH_MAX = 63
_PREFIX_LENGTH_MAX = 58
"""The length to which the server shortens `generateName`."""


def is_indexed(job: Object) -> bool:
    return bool(job["spec"].get("completionMode") == "Indexed")


def completions_of(job: Object) -> int | None:
    completions = job["spec"].get("completions")
    return None if completions is None else int(completions)


def parallelism_of(job: Object) -> int:
    parallelism = job["spec"].get("parallelism")
    return 1 if parallelism is None else int(parallelism)


def make_pod(job: Object, index: int | None, predecessor: Object | None = None) -> Object:
    """A pod of the Job. It takes over the count of failures from `predecessor`, the failed pod with the same index."""
    pod = pod_from_template(job["spec"]["template"], job)
    meta, spec = pod["metadata"], pod["spec"]
    if FINALIZER not in meta.get("finalizers", ()):
        meta["finalizers"] = [*meta.get("finalizers", ()), FINALIZER]
    if index is None:
        return pod
    meta["annotations"][INDEX_ANNOTATION] = meta["labels"][INDEX_ANNOTATION] = str(index)
    if job["spec"].get("backoffLimitPerIndex") is not None:
        meta["annotations"] |= _failure_counts(job, predecessor)
    # The Job's name is shortened here, or the server would cut the index off a long name.
    suffix = f"-{index}-"
    meta["generateName"] = f"{name_of(job)[: _PREFIX_LENGTH_MAX - len(suffix)]}{suffix}"
    spec["hostname"] = f"{name_of(job)}-{index}"[-_HOSTNAME_LENGTH_MAX:]
    source = {"fieldRef": {"fieldPath": f"metadata.labels['{INDEX_ANNOTATION}']"}}
    for container in [*(spec.get("initContainers") or ()), *spec["containers"]]:
        if all(variable["name"] != INDEX_VARIABLE for variable in container.get("env") or ()):
            container["env"] = [*(container.get("env") or ()), {"name": INDEX_VARIABLE, "valueFrom": source}]
    return pod


def _failure_counts(job: Object, predecessor: Object | None) -> dict[str, str]:
    """The annotations with the failures of an index so far, those of the `predecessor` included."""
    if predecessor is None:
        return {INDEX_FAILURES_ANNOTATION: "0"}
    counted, ignored = index_failures_of(predecessor), _ignored_failures_of(predecessor)
    if match_failure_policy(job, predecessor).action == IGNORE:
        ignored += 1
    else:
        counted += 1
    counts = {INDEX_FAILURES_ANNOTATION: str(counted)}
    return counts | ({IGNORED_FAILURES_ANNOTATION: str(ignored)} if ignored else {})


def index_of(pod: Object) -> int | None:
    """The pod's completion index; None without a valid one."""
    text = annotations_of(pod).get(INDEX_ANNOTATION, "")
    return unsigned(text)


def _ignored_failures_of(pod: Object) -> int:
    return unsigned(annotations_of(pod).get(IGNORED_FAILURES_ANNOTATION, "0")) or 0


def all_failures_of(pod: Object) -> int:
    """Return how often the pod's index had failed before, including failures that the pod failure policy ignores.

    Those lengthen the backoff too.
    """
    return index_failures_of(pod) + _ignored_failures_of(pod)


def is_tracked(pod: Object) -> bool:
    """Whether the pod still has the tracking finalizer."""
    return FINALIZER in (pod["metadata"].get("finalizers") or ())


def replaces_failed_only(job: Object) -> bool:
    """Whether a terminating pod must end before it is counted and replaced (KEP-3939)."""
    return job["spec"].get("podReplacementPolicy") == "Failed" or bool(job["spec"].get("podFailurePolicy"))


def has_failed(job: Object, pod: Object) -> bool:
    """Whether the pod counts as failed. A terminating one does, unless the Job waits for its end."""
    if phase(pod) == "Failed":
        return True
    return is_deleting(pod) and phase(pod) != "Succeeded" and not replaces_failed_only(job)


def finished_at_s(pod: Object) -> float:
    """Return when the pod finished, in epoch seconds: the time at which its last container terminated.

    If that is unknown, the first known of these is used: when it became unready, when it was deleted, when it was
    created.
    """
    ends = _ends(pod)
    if ends and all(ends):
        return max(parse_timestamp(end) for end in ends if end)
    ready = condition_of(pod, "Ready") or {}
    if ready.get("status") == "False" and ready.get("lastTransitionTime"):
        return parse_timestamp(ready["lastTransitionTime"])
    meta = pod["metadata"]
    if is_deleting(pod):
        # `deletionTimestamp` is the end of the grace period, not the time of the request.
        return parse_timestamp(meta["deletionTimestamp"]) - (meta.get("deletionGracePeriodSeconds") or 0)
    return parse_timestamp(meta["creationTimestamp"])


def _ends(pod: Object) -> list[str | None]:
    """Return `finishedAt` of each main container and sidecar; None for one that has not terminated."""
    status = status_of(pod)
    sidecars = {c["name"] for c in pod["spec"].get("initContainers") or () if is_sidecar(c)}
    lasting = [*(status.get("containerStatuses") or ())]
    lasting += [c for c in status.get("initContainerStatuses") or () if c["name"] in sidecars]
    return [((c.get("state") or {}).get("terminated") or {}).get("finishedAt") for c in lasting]


def restarts_of(pod: Object) -> int:
    """The restarts of all containers of a pod, including its init containers; 0 once the pod has ended."""
    if is_terminal(pod):
        return 0
    status = status_of(pod)
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return sum(container.get("restartCount", 0) for container in containers)

"""Would the evictions of a drain fail a Job for good? An evicted pod counts as a failed one. All raises Unreadable."""

from collections import defaultdict
from collections.abc import Sequence

from kajitori.api.kinds.batch import JOB
from kajitori.api.meta import Object, controller_of, is_deleting, name_of, namespace_of, status_of
from kajitori.api.objects.job_policies import FAIL_JOB, IGNORE, fails_index, match_failure_policy
from kajitori.api.objects.pods import is_sidecar, phase
from kajitori.machines.rolling.forecast import Fate, Remark
from kajitori.why.view import View

_EXIT_CODES = (143, 137)
"""Of a container that ends on SIGTERM, and of one that is killed after its grace period."""


async def check_jobs(pods: Sequence[Object], view: View) -> list[Remark]:
    """A remark for each pod that must finish instead of being evicted. `pods` includes those that are terminating."""
    pods_of: defaultdict[tuple[str, str], list[Object]] = defaultdict(list)
    for pod in pods:
        owner = controller_of(pod)
        if owner and (owner["apiVersion"], owner["kind"]) == (JOB.api_version, JOB.kind):
            pods_of[namespace_of(pod), owner["name"]].append(pod)
    found = []
    for (namespace, name), own in pods_of.items():
        job = await view.get(JOB, name, namespace)
        if job and not is_deleting(job):
            found += _check_job(job, own)
    return found


def _check_job(job: Object, pods: Sequence[Object]) -> list[Remark]:
    status = status_of(job)
    failures = status.get("failed", 0) + len((status.get("uncountedTerminatedPods") or {}).get("failed") or ())
    counted = [pod for pod in pods if _may_count(job, pod)]
    found = []
    for pod in (each for each in counted if not is_deleting(each)):
        if harm := _describe_harm(job, pod, failures + len(counted)):
            found.append(Remark(pod, Fate.MUST_FINISH, f"must finish first: its eviction would fail {harm}"))
    return found


def _may_count(job: Object, pod: Object) -> bool:
    """Whether the pod's end may add to the failures in the Job's status."""
    if is_deleting(pod) and job["spec"].get("podReplacementPolicy") != "Failed":
        return False  # It was counted when it began to terminate.
    return any(match_failure_policy(job, each).action != IGNORE for each in _endings(pod))


def _describe_harm(job: Object, pod: Object, failures: int) -> str:
    """What fails for good, and why; empty if nothing does. `failures` are the Job's after the drain."""
    spec, name, endings = job["spec"], name_of(job), _endings(pod)
    if any(match_failure_policy(job, each).action == FAIL_JOB for each in endings):
        return f"Job {name} for good, by its podFailurePolicy"
    if spec.get("backoffLimitPerIndex") is not None and any(fails_index(job, each) for each in endings):
        return f"its index of Job {name} for good"
    if failures > spec["backoffLimit"]:
        return f"Job {name} for good, by its backoffLimit of {spec['backoffLimit']}"
    return ""


def _endings(pod: Object) -> list[Object]:
    """The pod as it would be after its eviction, with each exit code."""
    conditions = {each["type"]: each["status"] for each in status_of(pod).get("conditions") or ()}
    conditions |= {"DisruptionTarget": "True", "Ready": "False", "ContainersReady": "False"}
    initial = (each for each in pod["spec"].get("initContainers") or () if is_sidecar(each) or phase(pod) == "Pending")
    stopped = [each["name"] for each in (*initial, *pod["spec"]["containers"])]

    def status(code: int) -> Object:
        return {
            "conditions": [{"type": kind, "status": value} for kind, value in conditions.items()],
            "containerStatuses": [{"name": name, "state": {"terminated": {"exitCode": code}}} for name in stopped],
        }

    return [{**pod, "status": status(code)} for code in _EXIT_CODES]

"""Rules that must hold at every moment, whatever fails. A report of a broken rule names the object and the time."""

from collections import deque
from dataclasses import dataclass, field

from kajitori.api.kinds.apps import DEPLOYMENT, REPLICA_SET
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, condition_is, controller_of, is_deleting, labels_of, name_of, uid_of
from kajitori.api.objects.pods import is_active, is_ready, phase
from kajitori.controllers.deployment.scaling import max_surge, max_unavailable
from kajitori.controllers.replicas import replicas_of
from kajitori.testing.cluster import ControlPlane
from kajitori.testing.faults import Asked
from tools.chaos.users import PLAY

MEMORY_S = 180.0
"""The time for which a controller may act on old data: the delays of requests, back-off and watches add up."""
CALM_S = 120.0
REQUESTS_PER_MINUTE_MAX = 1500


@dataclass
class Ceiling:
    """The highest value that was allowed recently."""

    seen: deque[tuple[float, int]] = field(default_factory=deque)

    def allow(self, now_s: float, most: int) -> int:
        self.seen.append((now_s, most))
        while self.seen[0][0] < now_s - MEMORY_S:
            self.seen.popleft()
        return max(value for _, value in self.seen)


class Invariants:
    def __init__(self, plane: ControlPlane) -> None:
        self.objects = plane.server.objects
        self.monotonic = plane.clock.monotonic
        self.broken: list[str] = []
        self._reported: set[str] = set()
        self._ceilings: dict[str, Ceiling] = {}
        self._orphans: set[str] = set()
        """ReplicaSets that had no owner at the last check."""
        self._complete: set[str] = set()
        self._disturbed_s: dict[str, float] = {}
        self._succeeded: dict[str, set[str]] = {}
        self._failed: dict[str, set[str]] = {}
        self._evictions: list[float] = []
        self._requests: deque[Asked] = deque()
        self._completions: dict[str, int] = {}
        """The size of each Job when it succeeded. An indexed Job may be resized later, which changes nothing."""
        self.objects.subscribe(JOB, self._job_changed)

    def _job_changed(self, _type: str, job: Object) -> None:
        if condition_is(job, "SuccessCriteriaMet") or condition_is(job, "Complete"):
            self._completions.setdefault(uid_of(job), job["spec"]["completions"])

    def _break(self, invariant: str) -> None:
        if invariant not in self._reported:
            self._reported.add(invariant)
            self.broken.append(f"after {self.monotonic() - 1_800_000_000:.0f} s: {invariant}")

    # Reports from other parts of the simulation.

    def disturb(self, name: str) -> None:
        """Note that something other than the controllers removes pods of this workload, or changes its size."""
        self._disturbed_s[name] = self.monotonic()
        self._complete.discard(name)

    def broke(self, pod: Object) -> None:
        self.disturb(labels_of(pod).get("app", ""))

    def ended(self, pod: Object) -> None:
        owner = controller_of(pod)
        if owner is not None and owner["kind"] == "Job":
            self._failed.setdefault(owner["uid"], set()).add(uid_of(pod))

    def asked(self, asked: Asked) -> None:
        now_s = self.monotonic()
        self._requests.append(Asked(now_s, asked.method, asked.target))
        while self._requests[0].at_s < now_s - 60:
            self._requests.popleft()
        if len(self._requests) == REQUESTS_PER_MINUTE_MAX:
            targets = [f"{a.method} {a.target.partition('?')[0]}" for a in self._requests]
            often = max(set(targets), key=targets.count)
            self._break(f"{len(targets)} requests in a minute, {targets.count(often)} of them {often}")

    def evicted(self, pod: Object) -> None:
        """Note an eviction that was allowed."""
        self._evictions.append(self.monotonic())
        deployment = self.objects.cached(DEPLOYMENT, "web", PLAY)
        calm = self.monotonic() - self._disturbed_s.get("web", 0) > CALM_S
        if deployment is None or not calm or "web" not in self._complete or not is_ready(pod):
            return
        pods = [p for p in self.objects.cached_list(POD, PLAY) if labels_of(p).get("app") == "web"]
        healthy = sum(is_ready(p) and not is_deleting(p) for p in pods)
        if healthy < replicas_of(deployment) - 1:
            self._break(f"an eviction left {healthy} of {replicas_of(deployment)} pods, one may be missing")

    # Regular checks.

    def check(self) -> None:
        pods = list(self.objects.cached_list(POD, PLAY))
        sets = list(self.objects.cached_list(REPLICA_SET, PLAY))
        for deployment in self.objects.cached_list(DEPLOYMENT, PLAY):
            self._check_deployment(deployment, sets, pods)
        self._orphans = {uid_of(rs) for rs in sets if controller_of(rs) is None}
        for replica_set in sets:
            self._check_size(replica_set, pods)
        for job in self.objects.cached_list(JOB, PLAY):
            self._check_job(job, pods)

    def _check_deployment(self, deployment: Object, sets: list[Object], pods: list[Object]) -> None:
        name, wanted = name_of(deployment), replicas_of(deployment)
        mine = [rs for rs in sets if (controller_of(rs) or {}).get("uid") == uid_of(deployment)]
        total = sum(map(replicas_of, mine))
        ceiling = self._ceilings.setdefault(uid_of(deployment), Ceiling())
        adopted = total if not ceiling.seen or any(uid_of(rs) in self._orphans for rs in mine) else 0
        most = ceiling.allow(self.monotonic(), max(wanted + max_surge(deployment), adopted))
        if total > most and not is_deleting(deployment):  # a Deployment that waits for its pods' deletion is not scaled
            self._break(f"deployment {name} asks for {total} pods, {most} are allowed")
        uids = {uid_of(rs) for rs in mine}
        serving = sum(is_ready(p) and is_active(p) and (controller_of(p) or {}).get("uid") in uids for p in pods)
        evicted = sum(at_s > self.monotonic() - CALM_S for at_s in self._evictions)
        least = wanted - max_unavailable(deployment) - evicted
        if name in self._complete and serving < least:
            self._break(f"deployment {name} has {serving} pods that serve, it needs {least}")
        if serving >= wanted and self.monotonic() - self._disturbed_s.get(name, 0) > CALM_S:
            self._complete.add(name)

    def _check_size(self, replica_set: Object, pods: list[Object]) -> None:
        mine = sum(is_active(p) and (controller_of(p) or {}).get("uid") == uid_of(replica_set) for p in pods)
        ceiling = self._ceilings.setdefault(uid_of(replica_set), Ceiling())
        most = ceiling.allow(self.monotonic(), max(replicas_of(replica_set), 0 if ceiling.seen else mine))
        disturbed = self.monotonic() - self._disturbed_s.get(labels_of(replica_set).get("app", ""), 0) < MEMORY_S
        if mine > most and not disturbed:
            self._break(f"replica set {name_of(replica_set)} has {mine} pods, {most} are allowed")

    def _check_job(self, job: Object, pods: list[Object]) -> None:
        uid, status = uid_of(job), job.get("status") or {}
        succeeded, failed = self._succeeded.setdefault(uid, set()), self._failed.setdefault(uid, set())
        for pod in pods:
            if (controller_of(pod) or {}).get("uid") == uid:
                if phase(pod) == "Succeeded":
                    succeeded.add(uid_of(pod))
                elif phase(pod) == "Failed" or is_deleting(pod):
                    failed.add(uid_of(pod))
        if status.get("succeeded", 0) > len(succeeded):
            self._break(f"job counts {status['succeeded']} successes, {len(succeeded)} pods have succeeded")
        if status.get("failed", 0) > len(failed):
            self._break(f"job counts {status['failed']} failures, {len(failed)} pods have failed")
        if condition_is(job, "Complete") and status.get("succeeded", 0) < self._completions[uid]:
            self._break(f"job is complete with {status.get('succeeded', 0)} of {self._completions[uid]} successes")

"""Watches for signs of trouble, so that a healthy cluster is seldom scanned, and for failures that a scan can miss."""

from typing import NamedTuple

from kajitori.api.kinds import batch, core
from kajitori.api.meta import Object, annotations_of, condition_is, status_of, uid_of
from kajitori.api.objects.pods import is_ready, is_terminal
from kajitori.client.cache import Cache
from kajitori.client.interface import WatchEventType
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message

INCIDENT_FROM_S, INCIDENT_UNTIL_S = 120.0, 300.0
"""The age at which an incident is listed. Before that, a scan may find it too, and a finding says more."""
_INCIDENTS_MAX = 500
"""Further ones are left to the scan."""


class Incident(NamedTuple):
    """A failure whose object may be gone before the next scan."""

    obj: Object
    cause: str
    time_s: float


class Signs:
    def __init__(self, cache: Cache, clock: Clock) -> None:
        self._clock = clock
        self._has_news = False
        self._waiting: set[str] = set()
        self._stuck: set[str] = set()
        self._incidents: dict[str, Incident] = {}
        self._pods = cache.informer(core.POD)
        self._pods.subscribe(self._on_pod)
        cache.informer(core.NODE).subscribe(self._on_node)
        cache.informer(batch.JOB).subscribe(self._on_job)
        cache.informer(core.EVENT, field_selector="type=Warning").subscribe(self._on_warning)

    @property
    def has_stuck_pods(self) -> bool:
        return bool(self._stuck)

    def take_news(self) -> bool:
        """Whether something has happened since the last call. A pod counts if it is not ready at two calls in a row."""
        waiting = {uid_of(each) for each in self._pods.list() if not (is_ready(each) or is_terminal(each))}
        stuck = waiting & self._waiting
        has_news = self._has_news or bool(self._incidents) or stuck != self._stuck
        self._has_news, self._waiting, self._stuck = False, waiting, stuck
        return has_news

    def list_incidents(self) -> list[Incident]:
        """Each is listed at least once, however late the next scan is."""
        now_s = self._clock.monotonic()
        found = [each for each in self._incidents.values() if now_s - each.time_s >= INCIDENT_FROM_S]
        self._incidents = {uid: each for uid, each in self._incidents.items() if now_s - each.time_s < INCIDENT_UNTIL_S}
        return found

    def _on_warning(self, change: WatchEventType, event: Object, _old: Object | None) -> None:
        """A probe also fails in a healthy rollout."""
        self._has_news |= change is WatchEventType.ADDED and event.get("reason") != "Unhealthy"

    def _on_node(self, _change: WatchEventType, node: Object, old: Object | None) -> None:
        """A machine publishes its problems as annotations."""
        self._has_news |= old is None or _summarize_node(node) != _summarize_node(old)

    def _on_job(self, _change: WatchEventType, job: Object, old: Object | None) -> None:
        if old and condition_is(job, "Failed") and not condition_is(old, "Failed"):
            self._add_incident(job, Message(t"the Job {job['metadata']['name']} has failed"))

    def _on_pod(self, _change: WatchEventType, pod: Object, old: Object | None) -> None:
        for container, _ in _list_oom_kills(pod) - _list_oom_kills(old or pod):
            self._add_incident(pod, Message(t"container {container} ran out of memory"))

    def _add_incident(self, obj: Object, cause: str) -> None:
        if len(self._incidents) < _INCIDENTS_MAX:
            self._incidents.setdefault(uid_of(obj), Incident(obj, cause, self._clock.monotonic()))


def _summarize_node(node: Object) -> object:
    return annotations_of(node), {each["type"]: each["status"] for each in status_of(node).get("conditions") or ()}


def _list_oom_kills(pod: Object) -> set[tuple[str, str]]:
    """The names of the containers, each with the time of the kill."""
    status = status_of(pod)
    return {
        (container["name"], ended.get("finishedAt") or "")
        for container in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
        for state in ("state", "lastState")
        if (ended := (container.get(state) or {}).get("terminated")) and ended.get("reason") == "OOMKilled"
    }

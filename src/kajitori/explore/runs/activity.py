"""Decides when a cluster and its operator are idle, and lists the objects that are compared then."""

import math
from collections.abc import Callable

from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import EVENT
from kajitori.api.meta import Object, controller_kind_of, labels_of
from kajitori.api.well_known import LABEL_ENDPOINTS_MANAGED_BY
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.store.documents import ROOT, prefix_of
from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage

POLL_S = 0.05
SETTLE_S = 0.2
"""The time in which the built-in controllers react to a write."""
PERIODIC_KEYS = (prefix_of(EVENT), prefix_of(LEASE))
_SKIPPED_KINDS = frozenset(("Event", "Lease", "IPAddress", "ControllerRevision"))
IGNORED = tuple(
    IgnoreRule(f"{kind}:{field}")
    for kind, fields in {
        "*": ("metadata.annotations*deployment.kubernetes.io/*",),
        "DaemonSet": ("metadata.annotations*template.generation*",),
        "Node": ("status.images",),
        "PersistentVolume": ("spec.nodeAffinity", "metadata.annotations*local-path-node*"),
        "PersistentVolumeClaim": ("metadata.annotations*selected-node*",),
        "Pod": ("spec.nodeName", "status.*IP*", "status.*containerID", "metadata.labels.pod-template-generation"),
        "Service": ("spec.*odePort", "spec.clusterIP*"),
    }.items()
    for field in fields
)
"""Values that the cluster allocates or counts, which depend on the order of events."""


class Activity:
    """The time since an object last changed, or the operator made a request that was new for its process. An operator
    that polls is therefore idle, and one that is still starting is not.

    Time passes more slowly here while this process is overloaded, because an operator that waits for it is not idle.
    """

    def __init__(self, clock: Clock) -> None:
        self.is_starting = True
        """Whether the operator has yet to read an object."""
        self.is_behind = False
        """Whether a fault holds back events or a response from the operator."""
        self._clock = clock
        self.now_s = 0.0
        self._last_s = 0.0

    def touch(self) -> None:
        self._last_s = self.now_s

    async def count_time(self) -> None:
        while True:
            due_s = self._clock.monotonic() + POLL_S
            await self._clock.sleep(POLL_S)
            is_late = self._clock.monotonic() - due_s > POLL_S
            self.now_s += POLL_S / 10 if is_late else POLL_S

    def is_quiet(self, duration_s: float) -> bool:
        return not self.is_starting and self.now_s - self._last_s >= duration_s

    async def sleep(self, duration_s: float) -> None:
        await self.wait_until(lambda: False, duration_s)

    async def wait_until(self, condition: Callable[[], bool], within_s: float) -> bool:
        """Returns whether the condition was met in time."""
        deadline_s = self.now_s + within_s
        while not condition():
            if self.now_s >= deadline_s:
                return False
            await self._clock.sleep(POLL_S)
        return True

    async def follow(self, storage: Storage) -> None:
        async for event in storage.watch(ROOT, await storage.revision()):
            if not event.key.startswith(PERIODIC_KEYS):
                self.touch()

    async def wait_until_idle(
        self,
        idle_s: float,
        within_s: float = math.inf,
        is_done: Callable[[], bool] = lambda: True,
        patience_s: float = math.inf,
    ) -> bool:
        """Wait until nothing has happened for `idle_s` and `is_done`. Returns False after `within_s`, or when nothing
        has happened for `patience_s`."""
        deadline_s = self.now_s + within_s
        checked_s = None
        while self.now_s < deadline_s:
            if self.is_quiet(idle_s) and not self.is_behind and checked_s != self._last_s:
                checked_s = self._last_s
                if is_done():
                    return True
            if self.is_quiet(patience_s) and not self.is_behind:
                return False
            await self._clock.sleep(POLL_S)
        return False


def list_objects(server: ApiServer) -> list[Object]:
    kinds = dict.fromkeys(each.stored_as or each for each in server.registry if "watch" in each.verbs)
    listed = (obj for kind in kinds if kind.kind not in _SKIPPED_KINDS for obj in server.objects.cached_list(kind))
    return [obj for obj in listed if not _is_derived(obj)]


def _is_derived(obj: Object) -> bool:
    """Whether the object only has the addresses of a Service's pods, or the history of a Deployment."""
    match obj["kind"], controller_kind_of(obj):
        case "ReplicaSet", "Deployment":
            return not obj["spec"].get("replicas")
        case "EndpointSlice", "Service":
            return True
    return LABEL_ENDPOINTS_MANAGED_BY in labels_of(obj)

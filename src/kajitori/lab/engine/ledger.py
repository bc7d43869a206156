"""Records what happens to each pod of a run."""

import math
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.meta import Object, annotations_of, name_of, namespace_of
from kajitori.kit.clock import Clock
from kajitori.lab.demand import TRACE_NAME, Request, request_of, run_time_s, tenant_of
from kajitori.lab.plugins.gpu_share import Devices
from kajitori.scheduler.model.spec_view import needs_of

PENDING, RUNNING, SUCCEEDED, FAILED = "pending", "running", "succeeded", "failed"
DROPPED, PREEMPTED, EVICTED, DELETED = "dropped", "preempted", "evicted", "deleted"


@dataclass(slots=True)
class Record:
    """Times are seconds since the start of the run; NaN for what has not happened."""

    namespace: str
    name: str
    tenant: str
    priority: int
    request: Request
    is_placed: bool
    """Whether the pod came with its node, so that no policy placed it."""
    submitted_s: float
    trace_name: str = ""
    scheduled_s: float = math.nan
    ended_s: float = math.nan
    node: str = ""
    devices: Devices = ()
    outcome: str = PENDING


class Ledger:
    """Pods are known by their UID until they end. `on_end` is called with the record of a pod that has ended."""

    def __init__(self, clock: Clock, start_s: float) -> None:
        self._clock, self._start_s = clock, start_s
        self.records: list[Record] = []
        self.open: dict[str, Record] = {}
        self.on_end: Callable[[Record], None] = lambda _: None
        self.changed_s = 0.0
        self.busy_until_s = 0.0
        """The latest time at which a pod that has started is due to finish."""

    def _now_s(self) -> float:
        self.changed_s = self._clock.now() - self._start_s
        return self.changed_s

    def submitted(self, uid: str, pod: Object) -> None:
        spec = pod["spec"]
        self.open[uid] = record = Record(
            namespace_of(pod),
            name_of(pod),
            tenant_of(pod),
            spec.get("priority") or 0,
            request_of(needs_of(pod).requests),
            bool(spec.get("nodeName")),
            self._now_s(),
            annotations_of(pod).get(TRACE_NAME, ""),
        )
        self.records.append(record)

    def bound(self, uid: str, pod: Object, node: str, devices: Devices) -> float:
        """Returns the pod's run time."""
        record, runs_s = self.open[uid], run_time_s(pod)
        record.scheduled_s, record.node, record.devices, record.outcome = self._now_s(), node, devices, RUNNING
        if runs_s < math.inf:
            self.busy_until_s = max(self.busy_until_s, record.scheduled_s + runs_s)
        return runs_s

    def ended(self, uid: str, outcome: str) -> None:
        """Only the first end of a pod counts."""
        if record := self.open.pop(uid, None):
            record.ended_s, record.outcome = self._now_s(), outcome
            self.on_end(record)

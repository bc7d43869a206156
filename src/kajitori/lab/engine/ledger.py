"""Records what happens to each pod, job and node of a run."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from kajitori.api.meta import Object, annotations_of, name_of, namespace_of
from kajitori.kit.clock import Clock
from kajitori.lab.demand import TRACE_NAME, Request, request_of, run_time_s, tenant_of
from kajitori.lab.inputs.arrivals import on_tick
from kajitori.lab.jobs import Job, Size, WorkModel
from kajitori.lab.plugins.gpu_share import Devices
from kajitori.scheduler.model.node_table import NodeTable
from kajitori.scheduler.model.spec_view import needs_of
from kajitori.sim.groups import NodeShape

PENDING, RUNNING, SUCCEEDED, FAILED = "pending", "running", "succeeded", "failed"
DROPPED, PREEMPTED, EVICTED, DELETED = "dropped", "preempted", "evicted", "deleted"
INTERRUPTED = (PREEMPTED, EVICTED)


@dataclass(slots=True, eq=False)
class JobRecord:
    job: Job
    first_pods: int
    """The number of its pods at its arrival, for which its run time is stated."""
    open: dict[str, Record] = field(default_factory=dict)
    """Its pods that have not ended, by UID."""
    submitted: int = 0
    running: int = 0
    succeeded: int = 0
    """The numbers of its pods that were submitted, that run, and that have finished their work."""
    first_started_s: float = math.nan
    ended_s: float = math.nan
    failure: str = ""
    """The latest end of a pod other than success."""
    is_interrupted: bool = False
    """Whether the current or latest run has lost a pod."""
    has_advanced: bool = False
    """Whether the latest run has saved any work."""

    @property
    def outcome(self) -> str:
        if self.open:
            return RUNNING if self.running else PENDING
        return SUCCEEDED if self.succeeded == self.job.pods else self.failure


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
    owner: JobRecord
    pod: Object | None
    """Its document, until it gets a node."""
    trace_name: str = ""
    scheduled_s: float = math.nan
    ended_s: float = math.nan
    node: str = ""
    devices: Devices = ()
    outcome: str = PENDING
    last_rejection: str = ""


@dataclass(slots=True)
class NodeRecord:
    shape: NodeShape
    added_s: float = 0.0
    removed_s: float = math.inf


class Ledger:
    """Pods are known by their UID until they end. `on_end` is called with the record of a pod that has ended.

    Without a `model`, an interrupted pod loses its work, and the other pods of its gang continue.
    """

    def __init__(self, clock: Clock, start_s: float, nodes: Sequence[NodeShape], model: WorkModel | None) -> None:
        self.now_s: Callable[[], float] = lambda: clock.now() - start_s
        self.model = model
        self.records: list[Record] = []
        self.jobs: list[JobRecord] = []
        self.nodes = {shape.name: NodeRecord(shape) for shape in nodes}
        self.open: dict[str, Record] = {}
        self.expected: dict[tuple[str, str], JobRecord] = {}
        """The jobs of pods that are being created, by namespace and name. Any other pod is a job of its own."""
        self.on_end: Callable[[Record], None] = lambda _: None
        self.on_start: Callable[[str, Object, str], None] = lambda _uid, _pod, _node: None
        self.on_leave: Callable[[str], None] = lambda _uid: None
        """Called when a pod has got its node, and when one has ended."""
        self.pending = 0
        self.changed_s = 0.0
        self.busy_until_s = 0.0
        """The latest time at which a pod that has started is due to finish."""
        self.awaited_s = 0.0
        """The latest time at which a timer may help a pending pod."""
        self.has_endless_timers = False

    def await_until(self, time_s: float) -> None:
        self.awaited_s = max(self.awaited_s, time_s)

    def new_job(self, pod: Object, name: str, pods: int, columns: Mapping[str, str | float]) -> JobRecord:
        """Add a job that arrives now, and return its record. `pod` is one of its pods."""
        number = len(self.jobs) + 1
        trace_name = annotations_of(pod).get(TRACE_NAME, "")
        runs_s = run_time_s(pod)
        estimate_s = _time_s(columns, "estimate", runs_s)
        deadline_s = _time_s(columns, "deadline", math.inf)
        times_s = (self.now_s(), runs_s, estimate_s, deadline_s)
        job = Job(self.now_s, number, namespace_of(pod), name, trace_name, tenant_of(pod), pods, *times_s, columns)
        owner = JobRecord(job, pods)
        self.jobs.append(owner)
        return owner

    def submitted(self, uid: str, pod: Object, request: Request | None = None) -> None:
        """Record a new pending pod, in the job that expects it or else in a job of its own."""
        spec, namespace, name = pod["spec"], namespace_of(pod), name_of(pod)
        owner = self.expected.pop((namespace, name), None) or self.new_job(pod, name, 1, {})
        job = owner.job
        request = request or request_of(needs_of(pod).requests)
        job.priority = spec.get("priority") or 0
        if owner.submitted < job.pods:  # a restarted pod does not make its job larger
            job.size = job.size.plus(Size(request.cpu_milli, request.memory_bytes, request.gpu_milli))
        self.changed_s = now_s = self.now_s()
        is_placed = bool(spec.get("nodeName"))
        record = Record(
            namespace, name, job.tenant, job.priority, request, is_placed, now_s, owner, pod, job.trace_name
        )
        self.open[uid] = owner.open[uid] = record
        self.records.append(record)
        owner.submitted += 1
        self.pending += 1

    def rejected(self, uid: str, message: str) -> None:
        if record := self.open.get(uid):
            record.last_rejection = message

    def bound(self, uid: str, pod: Object, node: str, devices: Devices, table: NodeTable) -> float:
        """Record a pod's start, and return its run time. The table must have all pods of its gang on their nodes."""
        record = self.open[uid]
        owner, job = record.owner, record.owner.job
        runs_s = run_time_s(pod)
        self.changed_s = now_s = self.now_s()
        record.scheduled_s = now_s
        record.node = node
        record.devices = devices
        record.outcome = RUNNING
        record.pod = None
        if not owner.running:
            self._start(owner, table)
        owner.running += 1
        self.pending -= 1
        self.on_start(uid, pod, node)
        if runs_s < math.inf:
            if job.speed != 1:
                work_s = runs_s - job.pause_s  # the pause after a restart is the same at any speed
                runs_s = on_tick(job.pause_s + work_s / job.speed)
            self.busy_until_s = max(self.busy_until_s, now_s + runs_s)
        return runs_s

    def _start(self, owner: JobRecord, table: NodeTable) -> None:
        """Begin a run of the job when its first pod starts, and set its nodes and its speed."""
        job = owner.job
        job.nodes = tuple([record.node or table.node_of_pod(uid) for uid, record in owner.open.items()])
        job.started_s = self.changed_s
        owner.is_interrupted = False
        if math.isnan(owner.first_started_s):
            owner.first_started_s = job.started_s
        speed = 1.0
        if self.model and self.model.speed is not None:
            rows = map(table.row, job.nodes)
            node_labels = [{} if row is None else table.labels[row] for row in rows]
            speed = self.model.speed(job, node_labels)
        resize_factor = job.pods / owner.first_pods
        job.speed = speed * resize_factor

    def ended(self, uid: str, outcome: str) -> None:
        """Record the end of a pod. Only its first end counts."""
        if not (record := self.open.pop(uid, None)):
            return
        owner = record.owner
        has_run = record.outcome == RUNNING
        self.changed_s = owner.ended_s = record.ended_s = self.now_s()
        record.outcome = outcome
        del owner.open[uid]
        if outcome == SUCCEEDED:
            owner.succeeded += 1
        else:
            owner.failure = outcome
        if has_run:
            self._stop(record)
        else:
            self.pending -= 1
        self.on_leave(uid)
        self.on_end(record)

    def _stop(self, record: Record) -> None:
        """Count the end of a running pod. The last one ends its job's run, whose work is then saved or lost."""
        owner, job, model = record.owner, record.owner.job, self.model
        can_lose_work = job.run_time_s < math.inf
        owner.running -= 1
        if record.outcome in INTERRUPTED:
            owner.is_interrupted = True
            if can_lose_work and not model:  # only this pod's share of the job is lost
                job.lost_s += (record.ended_s - record.scheduled_s) / job.pods
        if owner.running:
            return
        held_s = record.ended_s - job.started_s
        if can_lose_work and model:
            saved_s = model.saved_s(job.done_s) if owner.is_interrupted else job.run_time_s
            useful_s = on_tick((saved_s - job.saved_s) / job.speed)
            job.lost_s += max(0.0, held_s - useful_s)
            owner.has_advanced = saved_s > job.saved_s
            job.saved_s = saved_s
        job.held_s += held_s
        job.stopped_s = record.ended_s
        job.nodes = ()


def _time_s(columns: Mapping[str, str | float], name: str, default: float) -> float:
    """The seconds in a column of the job's row; the default if the cell has no number."""
    given = columns.get(name)
    return float(given) if isinstance(given, float | int) and not math.isnan(given) else default

"""The interface of queue policies, and the jobs and the cluster as they see them."""

import math
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from operator import attrgetter, itemgetter, ne
from typing import Any, ClassVar, Protocol

from kajitori.api.objects.gpus import GPU_MILLI
from kajitori.lab.jobs import NOTHING, Job, Size
from kajitori.lab.queues.amounts import Placed, allocatable_of
from kajitori.lab.queues.capacity import Shape, Shapes
from kajitori.lab.queues.placing import DELAYS, Placer, Reservation
from kajitori.lab.queues.waiting import JOB, RANK, SHAPE, Waiting
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.placements import Attempt

FULL = "the nodes had too little free capacity for the job"
RESIZED_PODS_MAX = 10_000


class QueuePolicy:
    """The base of policies that decide when jobs start. A new instance is made for each run."""

    name: ClassVar[str] = ""
    """The policy's name in the results."""

    def rank(self, job: Job) -> Any:
        """The order of the waiting jobs, smallest first. Called when a job begins to wait, and by `run_in_order`."""
        return job.number

    def schedule(self, queue: Queue) -> None:
        """Start and preempt jobs. Called once per instant at which jobs arrived or ended, nodes changed, or a timer
        fired."""
        raise NotImplementedError("define the method schedule(self, queue)")


class Engine(Protocol):
    """Carries out the queue's decisions, and reports to its `admit` and `forget`."""

    def now_s(self) -> float: ...

    def bind(self, attempts: Sequence[Attempt]) -> None: ...

    def preempt(self, job: Job) -> None: ...

    def change_pod_count(self, job: Job, pods: list[PodView], count: int) -> list[PodView]:
        """Delete or add pending pods. Returns those that the job then has."""

    def wake_at(self, time_s: float, job: Job | None) -> None: ...


class Queue:
    """The waiting and running jobs, on which a `QueuePolicy` acts. Every action takes effect at once. A job that would
    not fit even on empty nodes is hidden until nodes change."""

    def __init__(self, policy: QueuePolicy, engine: Engine, core: SchedulingCore, profile: Profile) -> None:
        self._policy, self._engine = policy, engine
        self._shapes = Shapes(core.cluster, profile.filters)
        self._placer = Placer(core, profile)
        self._waiting = Waiting()
        self._pods: dict[Job, list[PodView]] = {}
        """The pods of the jobs that do not run."""
        self._hidden: dict[Shape, dict[Job, None]] = {}
        self._running: dict[Job, Placed] = {}
        self._full: set[Shape] = set()
        """The shapes that have not fitted since capacity was last freed."""
        self._used: dict[str, Size] = {}
        self._shares: dict[str, float] = {}
        self.rejections: dict[Job, str] = {}
        """Why each waiting job did not start when it was last tried."""
        self.cluster = core.cluster
        self.capacity = self.free = NOTHING
        self.nodes_changed()

    @property
    def now_s(self) -> float:
        """The seconds since the start of the run."""
        return self._engine.now_s()

    @property
    def waiting(self) -> list[Job]:
        """The waiting jobs. A new list, in the order of the ranks."""
        return [entry[JOB] for entry in self._waiting.ordered]

    @property
    def running(self) -> list[Job]:
        """The running jobs. A new list, in the order of the starts."""
        return list(self._running)

    @property
    def first(self) -> Job | None:
        """The waiting job with the smallest rank, or None."""
        return self._waiting.ordered[0][JOB] if self._waiting.ordered else None

    def first_of_tenants(self) -> list[Job]:
        """The first waiting job of each tenant, in the order of the ranks."""
        return self._waiting.first_of_tenants()

    def candidates(self) -> Iterator[Job]:
        """The waiting jobs in their order, without those that are known not to fit when their turn comes."""
        for entry in self._waiting.admitted(self._may_fit, self.free.cpu_milli):
            yield entry[JOB]

    def used(self, tenant: str) -> Size:
        """The requests of a tenant's running jobs."""
        return self._used.get(tenant, NOTHING)

    def share(self, tenant: str) -> float:
        """The largest share of the cluster's CPU, memory or GPUs that the tenant's jobs hold."""
        if (share := self._shares.get(tenant)) is None:
            pairs = zip(self.used(tenant), self.capacity, strict=True)
            share = self._shares[tenant] = max(used / max(total, 1) for used, total in pairs)
        return share

    def start(self, job: Job, *, preempting: Iterable[Job] = (), beside: Reservation | None = None) -> bool:
        """Start a waiting job if all its pods get a node, and return whether they did.

        If that makes it fit, as few as necessary of the running jobs in `preempting` are preempted, earlier ones first.
        With `beside`, the job starts only if it does not delay that reservation.
        """
        if (entry := self._waiting.entries.get(job)) is None:
            raise ValueError(f"start() got {job!r}, which is not waiting: pass a job of queue.waiting")
        shape = entry[SHAPE]
        if beside and preempting:
            raise ValueError("start() got both preempting and beside: preempt first, and then make the reservation")
        if beside and beside.made_s != self.now_s:
            raise ValueError("start() got a reservation of an earlier instant: call reserve() in each schedule()")
        # A job that ends before the reserved time cannot delay the reservation.
        kept = beside if beside and job.expected_end_s > beside.time_s else None
        if kept and not kept.spare.covers(job.size):
            self.rejections[job] = DELAYS
            return False
        attempts = self._place(job, shape, kept)
        victims: list[Job] = []
        if not attempts and preempting:
            attempts, victims = self._place_instead(job, shape, list(dict.fromkeys(preempting)))
        if not attempts:
            return False
        if kept:
            kept.spare = kept.spare.minus(job.size)
        self.forget(job)
        for victim in victims:
            self._engine.preempt(victim)
        self._engine.bind(attempts)
        self.adopt(job, [(attempt.pod, attempt.node) for attempt in attempts])
        return True

    def preempt(self, job: Job) -> None:
        """Stop a running job. It waits again, unless its entry forbids restarts."""
        self._require_running(job)
        self._engine.preempt(job)

    def resize(self, job: Job, pods: int) -> None:
        """Change the number of a waiting job's pods. Its work stays the same, and its speed follows that number."""
        if job not in self._waiting.entries:
            raise ValueError(f"resize() got {job!r}, which is not waiting: preempt a running job first")
        if not 1 <= pods <= RESIZED_PODS_MAX or pods % 1:
            raise ValueError(f"resize() got {pods!r} pods: pass a whole number from 1 to {RESIZED_PODS_MAX:,}")
        if pods == job.pods:
            return
        present = self._pods[job]
        if any(pod.requests != present[0].requests for pod in present):
            raise ValueError(f"resize() got {job!r}, whose pods differ in their requests: make it with `gang`")
        self.forget(job)
        self.admit(job, self._engine.change_pod_count(job, present, int(pods)))

    def reserve(self, job: Job) -> Reservation:
        """When a waiting job fits if the running ones end as expected. It is valid during this call of `schedule`."""
        if (entry := self._waiting.entries.get(job)) is None:
            raise ValueError(f"reserve() got {job!r}, which is not waiting: pass a job of queue.waiting")
        capacity = self._shapes.capacity(entry[SHAPE])
        free = self.free
        time_s = self.now_s
        ends = [(other.expected_end_s, other) for other in self._running]
        # Let the running jobs end in turn until the job fits. All that end at the same time free their capacity.
        for end_s, other in sorted(ends, key=itemgetter(0)):
            if end_s > time_s and free.covers(job.size) and capacity.fits():
                break
            time_s = max(time_s, end_s)
            free = free.plus(other.size)
            capacity.change(self._running[other], 1)
        return Reservation(time_s, free.minus(job.size), capacity, self.now_s)

    def run_in_order(self) -> list[Job]:
        """Run the jobs with the smallest ranks that fit together, and preempt others for them. Returns those started.

        Running jobs are ranked again, and go first among equals. A job that does not fit blocks no other.
        """
        started = []
        while (job := self.first) and self.start(job):
            started.append(job)
        started += self._start_by_preempting()
        started += [job for job in self.candidates() if self.start(job)]
        # A job may have been preempted after its start, and even have started again.
        return [job for job in dict.fromkeys(started) if job in self._running]

    def wake_at(self, time_s: float, *, while_running: Job | None = None) -> None:
        """Have `schedule` called at that time; with `while_running`, only if that job has not stopped since."""
        if not math.isfinite(time_s):
            raise ValueError(f"wake_at() got {time_s!r}: pass a time in seconds")
        if while_running:
            self._require_running(while_running)
        self._engine.wake_at(time_s, while_running)

    def _start_by_preempting(self) -> list[Job]:
        """Start waiting jobs in place of running ones with larger ranks. Returns those started."""
        started = []
        fragmented: set[Shape] = set()  # the shapes that fit by the totals, but not on the nodes
        ranked: list[tuple[Any, Job]] = []
        must_select = True
        while must_select and self._waiting.ordered:
            ranked = ranked or self._threatened()
            if not ranked:
                break
            must_select = False
            for job, shape, victims in self._selection(ranked, fragmented):
                still_running = [victim for victim in victims if victim in self._running]
                if not self.start(job, preempting=still_running):
                    # The rest of the selection assumed this start, so select again without the shape.
                    fragmented.add(shape)
                    must_select = True
                    break
                started.append(job)
                ranked = []  # other jobs run now, so another selection must rank them again
        return started

    def _threatened(self) -> list[tuple[Any, Job]]:
        """The running jobs that may have to yield, in the order of their ranks.

        If the running jobs fit together, those before the first waiting one all stay.
        """
        first_rank = self._waiting.ordered[0][RANK]
        all_fit = min(self.free) >= 0
        ranked = [(rank, job) for job in self._running if (rank := self._rank(job)) > first_rank or not all_fit]
        return sorted(ranked, key=itemgetter(0))

    def _selection(
        self, ranked: list[tuple[Any, Job]], fragmented: set[Shape]
    ) -> Iterator[tuple[Job, Shape, list[Job]]]:
        """The waiting jobs that should run if only totals counted, each with the running jobs that it may preempt.

        The running jobs in `ranked` give their capacity back. It is then handed out by rank, to them and waiting jobs.
        """
        left = reduce(Size.plus, [each.size for _, each in ranked], self.free)
        passed = 0  # the number of running jobs that have had their turn
        displaced: set[Job] = set()  # those of them for which too little was left
        chosen: list[tuple[Job, Shape, int]] = []

        def serve_running(up_to_rank: Any) -> None:
            nonlocal left, passed
            while passed < len(ranked) and ranked[passed][0] <= up_to_rank:
                _, running = ranked[passed]
                passed += 1
                if left.covers(running.size):
                    left = left.minus(running.size)
                else:
                    displaced.add(running)

        def may_run(shape: Shape) -> bool:
            return left.covers(shape.size) and shape not in fragmented

        for rank, _, job, shape, _ in self._waiting.admitted(may_run, left.cpu_milli):
            serve_running(rank)
            if not left.covers(job.size):
                continue
            if chosen or self._fits_without(shape, [each for _, each in ranked[passed:]]):
                left = left.minus(job.size)
                chosen.append((job, shape, passed))
            else:  # its start would fail, and the selection would begin again
                fragmented.add(shape)
                self.rejections[job] = FULL
        if chosen:
            last_rank, _ = ranked[-1]
            serve_running(last_rank)
        for job, shape, running_ahead in chosen:
            # Displaced jobs are preempted first, and otherwise those with the largest rank.
            victims = [each for _, each in reversed(ranked[running_ahead:])]
            victims.sort(key=displaced.__contains__, reverse=True)
            yield job, shape, victims

    def _place(self, job: Job, shape: Shape, kept: Reservation | None) -> list[Attempt]:
        """The assumed pods of the job. If it does not fit, the list is empty and the reason is in `rejections`."""
        # For one pod, the filters are faster than the arithmetic. A gang must not be placed in part and taken back.
        is_likely = self._may_fit(shape) if job.pods == 1 else self._fits(shape)
        if not is_likely:
            self.rejections[job] = FULL
            return []
        attempts = self._placer.place(self._pods[job], kept.capacity if kept else None)
        if not attempts:
            self.rejections[job] = self._placer.rejection() if self._fits(shape) else FULL
        return attempts

    def _place_instead(self, job: Job, shape: Shape, others: Sequence[Job]) -> tuple[list[Attempt], list[Job]]:
        """The assumed pods of the job, and its victims, which are off their nodes; nothing if it does not fit."""
        victims = self._victims_by_sums(job, shape, others)
        if not victims:
            return [], []
        for victim in victims:
            self._placer.lift(self._running[victim])
        attempts = self._placer.place(self._pods[job])
        # Where the filters need more than sums, further jobs are taken away until they accept.
        for other in others:
            if attempts:
                break
            if other not in victims:
                self._placer.lift(self._require_running(other))
                victims.append(other)
                attempts = self._placer.place(self._pods[job])
        if not attempts:
            for victim in victims:
                self._placer.restore(self._running[victim])
            return [], []
        return attempts, victims

    def _victims_by_sums(self, job: Job, shape: Shape, others: Sequence[Job]) -> list[Job]:
        """Those of `others` that must leave for the job's requests to fit; empty if even all are not enough."""
        capacity = self._shapes.capacity(shape)
        free = self.free
        victims = []
        for other in others:
            capacity.change(self._require_running(other), 1)
            free = free.plus(other.size)
            victims.append(other)
            if free.covers(job.size) and capacity.fits():
                break
        else:
            return []
        # The last victim made the job fit. Each earlier one may stay if the job still fits beside it.
        for other in reversed(victims[:-1]):
            if free.minus(other.size).covers(job.size):
                capacity.change(self._running[other], -1)
                if capacity.fits():
                    free = free.minus(other.size)
                    victims.remove(other)
                else:
                    capacity.change(self._running[other], 1)
        return victims

    def _require_running(self, job: Job) -> Placed:
        """The pods and nodes of a running job. Raises ValueError for any other job."""
        if job not in self._running:
            raise ValueError(f"{job!r} is not running: pass a job of queue.running")
        return self._running[job]

    def _may_fit(self, shape: Shape) -> bool:
        """Whether the cluster's totals suffice, and the shape is not already known not to fit."""
        return self.free.covers(shape.size) and shape not in self._full

    def _fits(self, shape: Shape) -> bool:
        """Whether the shape's requests fit on the nodes now. A failure is remembered until capacity is freed."""
        if not self._may_fit(shape):
            return False
        if not (fits := self._shapes.fits(shape)):
            self._full.add(shape)
        return fits

    def _fits_without(self, shape: Shape, others: Sequence[Job]) -> bool:
        return self._shapes.fits(shape, [self._running[each] for each in others]) if others else self._fits(shape)

    def _rank(self, job: Job) -> Any:
        """The policy's rank for the job. Raises TypeError for one that cannot be sorted, such as None or NaN."""
        rank = self._policy.rank(job)
        is_sortable = rank is not None and rank <= rank  # false for NaN
        if is_sortable and not job.nodes and type(rank) is tuple:
            # A tuple hides a NaN, so each item is compared with itself. Running jobs are ranked too often for that.
            is_sortable = not any(map(ne, rank, rank, strict=False))
        if not is_sortable:
            raise TypeError(f"rank() returned {rank!r}: return a number, or a tuple of numbers")
        return rank

    def _add_usage(self, job: Job, size: Size) -> None:
        self.free = self.free.minus(size)
        self._used[job.tenant] = self.used(job.tenant).plus(size)
        self._shares.pop(job.tenant, None)

    # The engine calls the following methods; policies do not.

    def admit(self, job: Job, pods: list[PodView]) -> None:
        """Add a job that has arrived.

        :meta private:
        """
        if len(pods) > 1:
            pods.sort(key=attrgetter("requests_key"), reverse=True)
        shape = self._shapes.of(pods)
        self._pods[job] = pods
        if obstacle := self._shapes.obstacle(shape):
            self._hidden.setdefault(shape, {})[job] = None
            self.rejections[job] = obstacle
        else:
            self._waiting.add(job, shape, self._rank(job))

    def adopt(self, job: Job, placed: Placed) -> None:
        """Count a job that has its nodes.

        :meta private:
        """
        self._running[job] = placed
        self._add_usage(job, job.size)

    def forget(self, job: Job) -> None:
        """The job no longer waits or runs.

        :meta private:
        """
        if self._running.pop(job, None):
            self._add_usage(job, NOTHING.minus(job.size))
        elif pods := self._pods.pop(job, None):
            self.rejections.pop(job, None)
            if job not in self._waiting.entries:
                del self._hidden[self._shapes.of(pods)][job]
            self._waiting.discard(job)

    def capacity_freed(self) -> None:
        """Forget which jobs did not fit.

        :meta private:
        """
        self._full.clear()

    def nodes_changed(self) -> None:
        """Count the capacity again.

        :meta private:
        """
        used = self.capacity.minus(self.free)
        totals = [int(allocatable_of(self.cluster.nodes, each).sum()) for each in ("cpu", "memory", GPU_MILLI)]
        self.capacity = Size(*totals)
        self.free = self.capacity.minus(used)
        self._shares.clear()
        self._full.clear()
        # Hidden jobs that could run now, and waiting jobs that no longer can, change sides by being admitted again.
        changed = [job for shape, jobs in self._hidden.items() if not self._shapes.obstacle(shape) for job in jobs]
        for shape, entries in self._waiting.by_shape.of.items():
            if self._shapes.obstacle(shape):
                changed += [entry[JOB] for entry in entries]
        for job in sorted(changed, key=attrgetter("number")):
            pods = self._pods[job]
            self.forget(job)
            self.admit(job, pods)

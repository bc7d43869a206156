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
from kajitori.lab.queues.waiting import Waiting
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

    def schedule(self, queue: "Queue") -> None:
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
        self._shapes, self._placer = Shapes(core.cluster, profile.filters), Placer(core, profile)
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
        return [entry[2] for entry in self._waiting.ordered]

    @property
    def running(self) -> list[Job]:
        """The running jobs. A new list, in the order of the starts."""
        return list(self._running)

    @property
    def first(self) -> Job | None:
        """The waiting job with the smallest rank, or None."""
        return self._waiting.ordered[0][2] if self._waiting.ordered else None

    def first_of_tenants(self) -> list[Job]:
        """The first waiting job of each tenant, in the order of the ranks."""
        return self._waiting.first_of_tenants()

    def candidates(self) -> Iterator[Job]:
        """The waiting jobs in their order, without those that are known not to fit when their turn comes."""
        for entry in self._waiting.admitted(self._may_fit, self.free.cpu_milli):
            yield entry[2]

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
        shape = entry[3]
        if beside and preempting:
            raise ValueError("start() got both preempting and beside: preempt first, and then make the reservation")
        if beside and beside.made_s != self.now_s:
            raise ValueError("start() got a reservation of an earlier instant: call reserve() in each schedule()")
        kept = beside if beside and job.expected_end_s > beside.time_s else None
        if kept and not kept.spare.covers(job.size):
            self.rejections[job] = DELAYS
            return False
        # For one pod, the filters are faster than the arithmetic. A gang must not be placed in part and taken back.
        is_likely = self._may_fit(shape) if job.pods == 1 else self._fits(shape)
        attempts = self._placer.place(self._pods[job], kept.capacity if kept else None) if is_likely else []
        if not attempts:
            self.rejections[job] = self._placer.rejection() if is_likely and self._fits(shape) else FULL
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
        self._placed(job)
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
        capacity, free, time_s = self._shapes.capacity(entry[3]), self.free, self.now_s
        for end_s, other in sorted([(each.expected_end_s, each) for each in self._running], key=itemgetter(0)):
            if end_s > time_s and free.covers(job.size) and capacity.fits():
                break
            time_s, free = max(time_s, end_s), free.plus(other.size)
            capacity.change(self._running[other], 1)
        return Reservation(time_s, free.minus(job.size), capacity, self.now_s)

    def run_in_order(self) -> list[Job]:
        """Run the jobs with the smallest ranks that fit together, and preempt others for them. Returns those started.

        Running jobs are ranked again, and go first among equals. A job that does not fit blocks no other.
        """
        started = []
        while (job := self.first) and self.start(job):
            started.append(job)
        fragmented: set[Shape] = set()
        ranked: list[tuple[Any, Job]] = []
        while self._waiting.ordered and (ranked := ranked or self._threatened()):
            for job, shape, victims in self._selection(ranked, fragmented):
                if not self.start(job, preempting=[each for each in victims if each in self._running]):
                    fragmented.add(shape)
                    break
                started.append(job)
                ranked = []
            else:
                break
        started += [job for job in self.candidates() if self.start(job)]
        return [job for job in dict.fromkeys(started) if job in self._running]

    def wake_at(self, time_s: float, *, while_running: Job | None = None) -> None:
        """Have `schedule` called at that time; with `while_running`, only if that job has not stopped since."""
        if not math.isfinite(time_s):
            raise ValueError(f"wake_at() got {time_s!r}: pass a time in seconds")
        if while_running:
            self._placed(while_running)
        self._engine.wake_at(time_s, while_running)

    def _threatened(self) -> list[tuple[Any, Job]]:
        """The running jobs that may have to yield, in the order of their ranks.

        If the running jobs fit together, those before the first waiting one all stay.
        """
        first, all_fit = self._waiting.ordered[0][0], min(self.free) >= 0
        ranked = [(rank, job) for job in self._running if (rank := self._rank(job)) > first or not all_fit]
        return sorted(ranked, key=itemgetter(0))

    def _selection(
        self, ranked: list[tuple[Any, Job]], fragmented: set[Shape]
    ) -> Iterator[tuple[Job, Shape, list[Job]]]:
        """The waiting jobs that should run if only totals counted, each with the running jobs that it may preempt."""
        left, passed, displaced = reduce(Size.plus, [each.size for _, each in ranked], self.free), 0, set()
        chosen: list[tuple[Job, Shape, int]] = []

        def pass_running(until: Any) -> None:
            nonlocal left, passed
            while passed < len(ranked) and ranked[passed][0] <= until:
                running = ranked[passed][1]
                passed += 1
                if left.covers(running.size):
                    left = left.minus(running.size)
                else:
                    displaced.add(running)

        def may_run(shape: Shape) -> bool:
            return left.covers(shape.size) and shape not in fragmented

        for rank, _, job, shape, _ in self._waiting.admitted(may_run, left.cpu_milli):
            pass_running(rank)
            if not left.covers(job.size):
                continue
            if chosen or self._fits_without(shape, [each for _, each in ranked[passed:]]):
                left = left.minus(job.size)
                chosen.append((job, shape, passed))
            else:  # its start would fail, and the selection would begin again
                fragmented.add(shape)
                self.rejections[job] = FULL
        if chosen:
            pass_running(ranked[-1][0])
        for job, shape, behind in chosen:
            yield (
                job,
                shape,
                sorted([each for _, each in reversed(ranked[behind:])], key=displaced.__contains__, reverse=True),
            )

    def _place_instead(self, job: Job, shape: Shape, others: Sequence[Job]) -> tuple[list[Attempt], list[Job]]:
        """The assumed pods of the job, and its victims, which are off their nodes; nothing if it does not fit."""
        capacity, free, victims = self._shapes.capacity(shape), self.free, []
        for other in others:
            capacity.change(self._placed(other), 1)
            free = free.plus(other.size)
            victims.append(other)
            if free.covers(job.size) and capacity.fits():
                break
        else:
            return [], []
        for other in victims[-2::-1]:
            if free.minus(other.size).covers(job.size):
                capacity.change(self._running[other], -1)
                if capacity.fits():
                    free = free.minus(other.size)
                    victims.remove(other)
                else:
                    capacity.change(self._running[other], 1)
        # Where the filters need more than sums, further jobs are taken away until they accept.
        further = iter([other for other in others if other not in victims])
        for other in victims:
            self._placer.lift(self._running[other])
        while not (attempts := self._placer.place(self._pods[job])) and (following := next(further, None)):
            self._placer.lift(self._placed(following))
            victims.append(following)
        if not attempts:
            for other in victims:
                self._placer.restore(self._running[other])
            return [], []
        return attempts, victims

    def _placed(self, job: Job) -> Placed:
        if job not in self._running:
            raise ValueError(f"{job!r} is not running: pass a job of queue.running")
        return self._running[job]

    def _may_fit(self, shape: Shape) -> bool:
        return self.free.covers(shape.size) and shape not in self._full

    def _fits(self, shape: Shape) -> bool:
        if not self._may_fit(shape):
            return False
        if not (fits := self._shapes.fits(shape)):
            self._full.add(shape)
        return fits

    def _fits_without(self, shape: Shape, others: Sequence[Job]) -> bool:
        return self._shapes.fits(shape, [self._running[each] for each in others]) if others else self._fits(shape)

    def _rank(self, job: Job) -> Any:
        rank = self._policy.rank(job)
        # A tuple takes a NaN for equal to itself. Looking into those of running jobs too would take too long.
        if rank is None or not rank <= rank or (not job.nodes and type(rank) is tuple and any(map(ne, rank, rank))):
            raise TypeError(f"rank() returned {rank!r}: return a number, or a tuple of numbers")
        return rank

    def _count(self, job: Job, size: Size) -> None:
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
        self._pods[job], shape = pods, self._shapes.of(pods)
        if obstacle := self._shapes.obstacle(shape):
            self._hidden.setdefault(shape, {})[job], self.rejections[job] = None, obstacle
        else:
            self._waiting.add(job, shape, self._rank(job))

    def adopt(self, job: Job, placed: Placed) -> None:
        """Count a job that has its nodes.

        :meta private:
        """
        self._running[job] = placed
        self._count(job, job.size)

    def forget(self, job: Job) -> None:
        """The job no longer waits or runs.

        :meta private:
        """
        if self._running.pop(job, None):
            self._count(job, NOTHING.minus(job.size))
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
        nodes, used = self.cluster.nodes, self.capacity.minus(self.free)
        self.capacity = Size(*(int(allocatable_of(nodes, each).sum()) for each in ("cpu", "memory", GPU_MILLI)))
        self.free = self.capacity.minus(used)
        self._shares.clear()
        self._full.clear()
        changed = [job for shape, jobs in self._hidden.items() if not self._shapes.obstacle(shape) for job in jobs]
        for shape, entries in self._waiting.by_shape.of.items():
            changed += [entry[2] for entry in entries] if self._shapes.obstacle(shape) else []
        for job in sorted(changed, key=attrgetter("number")):
            pods = self._pods[job]
            self.forget(job)
            self.admit(job, pods)

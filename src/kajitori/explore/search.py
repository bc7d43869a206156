"""The search: two runs without faults, then one run per fault point, and further runs to confirm a problem."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace

from kajitori.api.meta import Object, uid_of
from kajitori.explore.report import Report
from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.keys import IgnoreRule, Key
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import DEFAULT_FAULTS, FaultPoint, FaultType
from kajitori.explore.verdict.problems import Problem
from kajitori.explore.verdict.results import Result, Verdict, has_loss, judge_point

BASELINES_MAX = 12
"""The runs without faults in one search. After that, a point is confirmed by its repetition alone."""
REPETITIONS_MAX = 2
"""A point is repeated a second time only if the first repetition does not reach it."""
CONFIRMATIONS = 3
"""A problem that has persisted at this many points is believed at further ones."""
_FIXED_PORT = (
    "The operator's port was in use, so runs took turns. For parallel runs, pass it $KAJITORI_HEALTH_PORT, "
    "$KAJITORI_METRICS_PORT and $KAJITORI_WEBHOOK_PORT."
)


class CannotExplore(Exception):
    """The runs without faults give nothing to compare with."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchOptions:
    faults: Sequence[FaultType] | None = None
    """None for the default."""
    ignore: Sequence[IgnoreRule] = ()
    only: FaultPoint | None = None
    jobs: int = 1
    max_runs: int = 500


class Search:
    """`run` runs the test once in a new cluster, with a fault or without. `progress` is called after each point."""

    _baseline: Baseline
    """It exists once the first two runs are recorded."""

    def __init__(
        self,
        run: Callable[[FaultPoint | None], Awaitable[Outcome]],
        options: SearchOptions,
        progress: Callable[[Report], None] = lambda _: None,
    ) -> None:
        self._run = run
        self._options = options
        self._progress = progress
        self._slots = asyncio.Semaphore(options.jobs)
        self._is_serial = False
        self._serial_turn = asyncio.Lock()
        self._baselines_started = 2
        self._confirmations = Counter[Problem]()
        self._suspects: dict[FaultPoint, list[Outcome]] = {}
        """The runs of the points with problems, which a later run without faults may yet explain."""
        self.report = Report()
        """The results so far."""

    async def explore(self) -> Report:
        """Raises CannotExplore. After a cancellation, `report` has the results so far."""
        await self._record_baseline()
        planned = self._plan_points()
        remaining = iter(planned)
        try:
            async with asyncio.TaskGroup() as tasks:
                for _ in range(self._options.jobs):
                    tasks.create_task(self._try_points(remaining))
        finally:
            self._conclude(planned)
        return self.report

    def is_expected(self, objects: Sequence[Object], deleted_child: Key | None = None) -> bool:
        """Whether a run with a fault has recovered."""
        return not self._baseline.compare([objects], deleted_child)

    async def _record_baseline(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            started = [tasks.create_task(self._run_in_slot(None)) for _ in range(2)]
        runs = [task.result() for task in started]
        for run in runs:
            details = "\n".join(filter(None, (run.undecided, *run.usage.describe_denied(), run.output)))
            if failure := run.describe_failure():
                raise CannotExplore(f"without any fault, {failure}\n{details}".rstrip())
            if not run.writes:
                raise CannotExplore(f"the operator changed nothing: does it use KUBECONFIG?\n{details}".rstrip())
        self._baseline = Baseline(runs, self._options.ignore)

    def _plan_points(self) -> list[FaultPoint]:
        options = self._options
        report = self.report
        if options.only is not None:
            points = [options.only]
        else:
            faults = options.faults or DEFAULT_FAULTS
            possible = self._baseline.list_points()
            points = [point for point in possible if point.fault in faults]
            report.faults_without_points = [fault for fault in faults if all(fault != each.fault for each in points)]
            if options.faults is None:
                report.other_points = Counter(point.fault for point in possible if point.fault not in faults)
        planned = points[: options.max_runs]
        report.total = len(points)
        report.planned = len(planned)
        return planned

    async def _try_points(self, points: Iterator[FaultPoint]) -> None:
        for point in points:
            self.report.results.append(await self._try_point(point))
            self._progress(self.report)

    async def _try_point(self, point: FaultPoint) -> Result:
        runs = [await self._run_in_slot(point)]
        result = judge_point(point, runs, self._baseline)
        if self._needs_confirmation(result):
            await self._extend_baseline()
            # The new run without faults may have had the same difference.
            result = judge_point(point, runs, self._baseline)
        if self._needs_confirmation(result):
            await self._repeat_point(point, runs)
            result = judge_point(point, runs, self._baseline)
        if result.problems:
            self._suspects[point] = [self._share_objects(run) for run in runs]
        if len(runs) > 1 and result.verdict in (Verdict.FAILED, Verdict.UNDECIDED):
            self._confirmations.update(set(result.problems))
        return result

    def _needs_confirmation(self, result: Result) -> bool:
        problems = result.problems
        if result.reached is None:
            return bool(problems)
        return not has_loss(problems) and any(self._confirmations[problem] < CONFIRMATIONS for problem in problems)

    async def _extend_baseline(self) -> None:
        if self._baselines_started < BASELINES_MAX:
            self._baselines_started += 1
            run = self._share_objects(await self._run_in_slot(None))
            self._baseline = Baseline([*self._baseline.runs, run], self._options.ignore)

    async def _repeat_point(self, point: FaultPoint, runs: list[Outcome]) -> None:
        for _ in range(REPETITIONS_MAX):
            runs.append(await self._run_in_slot(point))
            if sum(run.reached is not None for run in runs) > 1:
                return

    def _share_objects(self, run: Outcome) -> Outcome:
        """A run that is kept must not have its own copy of large CRDs."""
        known = {uid_of(obj): obj for objects in self._baseline.runs[0].states for obj in objects}
        states = [[known[uid_of(obj)] if known.get(uid_of(obj)) == obj else obj for obj in each] for each in run.states]
        return replace(run, states=states)

    def _conclude(self, planned: Sequence[FaultPoint]) -> None:
        """Judge the points with problems again, against all runs without faults."""
        report = self.report
        results = {result.point: result for result in report.results}
        for point, runs in self._suspects.items():
            results[point] = judge_point(point, runs, self._baseline)
        report.results = [results[point] for point in planned if point in results]
        report.hot_loops = self._baseline.list_hot_loops()
        report.notes.update(self._baseline.list_notes())

    async def _run_in_slot(self, point: FaultPoint | None) -> Outcome:
        outcome = await self._run_without_port_conflict(point)
        self.report.usage.add(outcome.usage)
        return outcome

    async def _run_without_port_conflict(self, point: FaultPoint | None) -> Outcome:
        """After a port conflict, that run is repeated, and each run takes all slots."""
        async with self._slots:
            if not self._is_serial:
                outcome = await self._run(point)
                if not outcome.has_port_conflict or self._options.jobs == 1:
                    return outcome
                self._is_serial = True
                self.report.notes.add(_FIXED_PORT)
        async with self._serial_turn, AsyncExitStack() as slots:
            for _ in range(self._options.jobs):
                await slots.enter_async_context(self._slots)
            return await self._run(point)

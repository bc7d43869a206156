"""The search: two runs without faults, then one run per fault point, and further runs to confirm a problem."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace

from kajitori.api.meta import uid_of
from kajitori.explore.report import Report
from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.checkpoints import Checkpoint
from kajitori.explore.verdict.expectations import EXAMPLES_MIN
from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.output import format_logs
from kajitori.explore.verdict.plans import Plan
from kajitori.explore.verdict.points import DEFAULT_FAULTS, FaultPoint, FaultType
from kajitori.explore.verdict.problems import Problem
from kajitori.explore.verdict.races import RUNS_PER_ORDER, compare_orders, describe_race
from kajitori.explore.verdict.results import (
    Result,
    Verdict,
    combine_results,
    confirm_across_points,
    confirm_named_point,
    has_loss,
    judge_point,
)
from kajitori.explore.verdict.sample import sample_points

BASELINES_MAX = 12
"""The complete runs without faults in one search. After that, a point is confirmed by its repetition alone."""
RACE_BASELINES_MAX = 30
"""The limit when a problem that comes and goes is about to fail the search. A race of one run in seven then escapes
all of them in one search of a hundred."""
REPETITIONS_MAX = 2
"""A point is repeated a second time only if the first repetition does not reach it."""
CONFIRMATIONS = 3
"""A problem that has persisted at this many points is believed at further ones."""
LINGER_FACTOR = 1.2
"""A run without faults lingers a little longer than needed, so that repetitions and similar points can share it."""
_IMPATIENT_TEST = (
    "The test failed when its writes waited at checkpoints, and passed without those waits. So it has fewer "
    "checkpoints, and its clean-up may hide a bug. Give its client a timeout of at least 10 s."
)
_FIXED_PORT = (
    "The operator's port was in use, so runs took turns. For parallel runs, pass it $KAJITORI_HEALTH_PORT, "
    "$KAJITORI_METRICS_PORT and $KAJITORI_WEBHOOK_PORT."
)


class CannotExplore(Exception):
    """The runs without faults give nothing to compare with. `logs` is the output of the run that shows it."""

    def __init__(self, message: str, logs: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.logs = logs or {}


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchOptions:
    faults: Sequence[FaultType] | None = None
    """None for the default."""
    ignore: Sequence[IgnoreRule] = ()
    only: FaultPoint | None = None
    tries: int = 1
    """How often the `only` point is tried."""
    jobs: int = 1
    max_runs: int = 500


class Search:
    """`run` runs the test once in a new cluster, as a plan says. `progress` is called after each point."""

    _baseline: Baseline
    """It exists once the first two runs are recorded."""

    def __init__(
        self,
        run: Callable[[Plan], Awaitable[Outcome]],
        options: SearchOptions,
        progress: Callable[[Report], None] = lambda _: None,
    ) -> None:
        self._run = run
        self._options = options
        self._progress = progress
        self._slots = asyncio.Semaphore(options.jobs)
        self._is_serial = False
        self._is_patient = True
        """See `Plan`. It is False if the test does not survive the waits of a run without faults."""
        self._serial_turn = asyncio.Lock()
        self._baselines_started = 2
        self._confirmations = Counter[Problem]()
        self._stopped_baselines: dict[Plan, asyncio.Event] = {}
        """The plans of the runs without faults that stop the test, and whether they are over."""
        self._suspects: dict[FaultPoint, list[list[Outcome]]] = {}
        """The runs of the points with problems, by stop. A later run without faults may yet explain them."""
        self._confirm = confirm_across_points if options.only is None else confirm_named_point
        self.report = Report(tries=options.tries)
        """The results so far."""

    async def explore(self) -> Report:
        """Raises CannotExplore. After a cancellation, `report` has the results so far."""
        await self._record_baseline()
        planned = self._plan_points()
        remaining = iter(planned * self._options.tries)
        try:
            async with asyncio.TaskGroup() as tasks:
                for _ in range(self._options.jobs):
                    tasks.create_task(self._try_points(remaining))
            await self._check_shared_problems()
            await self._check_races()
        finally:
            self._conclude(planned)
        return self.report

    async def _record_baseline(self) -> None:
        runs = await self._run_twice()
        if any(run.may_be_spoiled for run in runs):
            self._is_patient = False
            self.report.notes.add(_IMPATIENT_TEST)
            runs = await self._run_twice()
        for run in runs:
            details = "\n".join(filter(None, (run.undecided, *run.usage.describe_denied(), format_logs(run.logs))))
            if failure := run.describe_failure():
                raise CannotExplore(f"without any fault, {failure}\n{details}".rstrip(), run.logs)
            if not run.writes:
                message = f"the operator changed nothing: does it use KUBECONFIG?\n{details}"
                raise CannotExplore(message.rstrip(), run.logs)
        self._baseline = Baseline(runs, self._options.ignore)

    async def _run_twice(self) -> list[Outcome]:
        async with asyncio.TaskGroup() as tasks:
            started = [tasks.create_task(self._run_in_slot(Plan(is_patient=self._is_patient))) for _ in range(2)]
        return [task.result() for task in started]

    def _plan_points(self) -> list[FaultPoint]:
        options = self._options
        report = self.report
        if options.only is not None:
            report.faults = [options.only.fault]
            points = {options.only: 0}
        else:
            report.faults = options.faults or DEFAULT_FAULTS
            possible = self._baseline.list_points()
            points = {point: phase for point, phase in possible.items() if point.fault in report.faults}
            if options.faults is None:
                report.other_points = Counter(point.fault for point in possible if point not in points)
        planned = sample_points(points, options.max_runs)
        report.points = Counter(point.fault for point in points)
        report.planned = len(planned)
        return planned

    async def _try_points(self, points: Iterator[FaultPoint]) -> None:
        for point in points:
            result = await self._try_point(point)
            results = self.report.results
            if self._options.only is not None and results:
                result = combine_results([results.pop(), result])
            results.append(result)
            self.report.finished_tries += 1
            self._progress(self.report)
            if self._options.only is not None and any(each.fails_search for each in self._judge_again()):
                return

    async def _try_point(self, point: FaultPoint) -> Result:
        runs_by_stop = []
        results = []
        for stop in self._baseline.list_stops(point):
            runs, result = await self._try_plan(Plan(point, stop=stop, is_patient=self._is_patient))
            runs_by_stop.append(runs)
            results.append(result)
            if result.fails_search:
                break
        result = combine_results(results)
        if result.problems:
            self._suspects.setdefault(point, []).extend(list(map(self._share_objects, runs)) for runs in runs_by_stop)
        return result

    async def _try_plan(self, plan: Plan, *, is_first: bool = True) -> tuple[list[Outcome], Result]:
        point = plan.point
        assert point is not None
        runs = [await self._run_with_fault(plan)]
        result = judge_point(point, runs, self._baseline)
        if result.problems and await self._linger_where_it_differs(runs[0]):
            result = judge_point(point, runs, self._baseline)
        if self._needs_confirmation(result):
            await self._extend_baseline()
            # The new run without faults may have had the same difference.
            result = judge_point(point, runs, self._baseline)
        if runs[0].is_cut_short and not result.problems and is_first:
            # The runs without faults now explain the difference, but the later checkpoints are still to be compared.
            return await self._try_plan(plan, is_first=False)
        if runs[0].may_be_spoiled and not result.problems and plan.is_patient:
            # The operator was only late, and the test did not survive the wait. Its remainder is still to be checked.
            return await self._try_plan(replace(plan, is_patient=False, has_seen_recovery=True), is_first=False)
        if self._needs_confirmation(result):
            await self._repeat_plan(plan, runs)
            result = judge_point(point, runs, self._baseline)
        if len(runs) > 1 and result.fails_search:
            self._confirmations.update(set(result.problems))
        return runs, result

    async def _run_with_fault(self, plan: Plan) -> Outcome:
        """After OUTAGE, runs without faults have to delete the same parent at the same position."""
        baseline = self._baseline
        self.report.fault_runs += 1
        run = await self._run_in_slot(replace(plan, baseline=baseline))
        last = run.last
        if last.before_parent is None or baseline.can_compare(last):
            return run
        stop = baseline.positions.locate_steps(last.steps[:-1], last.namespace)
        if stop is None:
            return run
        await self._add_stopped_runs(Plan(stop=stop, deletion=baseline.positions.mask(last.steps[-1].write)))
        if self._baseline.expectations.compare(last):
            # The run did not know what to wait for, and may have ended too early.
            return await self._run_in_slot(replace(plan, baseline=self._baseline))
        return run

    async def _linger_where_it_differs(self, run: Outcome) -> bool:
        """A run that has waited at a checkpoint may be ahead of the runs without faults, which went on at once.
        Returns whether one of those has now stayed there until it had lasted as long."""
        differing = self._baseline.compare(run).differing
        if differing is None and run.is_stopped:
            differing = run.last
        if differing is None or differing.next_write is None:
            return False
        stop = self._baseline.positions.locate(differing)
        elapsed_s = differing.elapsed_s
        shared = (plan for plan in self._stopped_baselines if plan.stop == stop and plan.lingers_until_s >= elapsed_s)
        await self._add_stopped_runs(next(shared, Plan(stop=stop, lingers_until_s=LINGER_FACTOR * elapsed_s)))
        return True

    async def _add_stopped_runs(self, plan: Plan) -> None:
        """Points that need the same runs share them."""
        if plan in self._stopped_baselines:
            await self._stopped_baselines[plan].wait()
            return
        self._stopped_baselines[plan] = asyncio.Event()
        async with asyncio.TaskGroup() as tasks:
            for _ in range(1 if plan.lingers_until_s else EXAMPLES_MIN):
                tasks.create_task(self._add_baseline_run(plan))
        self._stopped_baselines[plan].set()

    def _needs_confirmation(self, result: Result) -> bool:
        problems = result.problems
        if result.reached is None:
            return bool(problems)
        return not has_loss(problems) and any(self._confirmations[problem] < CONFIRMATIONS for problem in problems)

    async def _extend_baseline(self, limit: int = BASELINES_MAX) -> None:
        if self._baselines_started < limit:
            self._baselines_started += 1
            await self._add_baseline_run(Plan())

    async def _add_baseline_run(self, plan: Plan) -> None:
        plan = replace(plan, baseline=self._baseline, is_patient=self._is_patient)
        run = self._share_objects(await self._run_in_slot(plan))
        self._baseline = Baseline([*self._baseline.runs, run], self._options.ignore)

    async def _repeat_plan(self, plan: Plan, runs: list[Outcome]) -> None:
        for _ in range(REPETITIONS_MAX):
            runs.append(await self._run_with_fault(plan))
            if sum(run.reached is not None for run in runs) > 1:
                return

    async def _check_shared_problems(self) -> None:
        """Before problems that did not repeat fail the search, further runs without faults may show them."""
        while self._baselines_started < RACE_BASELINES_MAX:
            results = self._judge_again()
            if self._confirm(results, self._baseline) == results:
                return
            async with asyncio.TaskGroup() as tasks:
                for _ in range(self._options.jobs):
                    tasks.create_task(self._extend_baseline(RACE_BASELINES_MAX))

    async def _check_races(self) -> None:
        """A race of the runs without faults may be all that has let a DELAY point pass."""
        if not self._baseline.list_final_races():
            return
        passed = (result for result in self._judge_again() if result.verdict is Verdict.PASSED)
        remaining = (result for result in passed if result.point.fault is FaultType.DELAY)
        async with asyncio.TaskGroup() as tasks:
            for _ in range(self._options.jobs):
                tasks.create_task(self._try_both_orders(remaining))

    async def _try_both_orders(self, results: Iterator[Result]) -> None:
        for passed in results:
            result = await self._find_race(passed)
            self._suspects.pop(result.point, None)
            self.report.results = [*(each for each in self.report.results if each.point != result.point), result]
            self._progress(self.report)

    async def _find_race(self, passed: Result) -> Result:
        delay = Plan(passed.point, is_patient=self._is_patient)
        lag = replace(delay, point=replace(passed.point, fault=FaultType.LAG))
        delayed: list[Outcome] = []
        lagging: list[Outcome] = []
        for _ in range(RUNS_PER_ORDER):
            delayed.append(await self._run_with_fault(delay))
            result = judge_point(passed.point, delayed[-1:], self._baseline)
            if has_loss(result.problems):
                return result
            lagging.append(await self._run_with_fault(lag))
            if not (problems := compare_orders(delayed, lagging, self._baseline)):
                return passed
        return describe_race(passed, delayed[0], problems)

    def _share_objects(self, run: Outcome) -> Outcome:
        """A run that is kept must not have its own copy of large CRDs."""
        known = {uid_of(obj): obj for obj in self._baseline.runs[0].last.objects}

        def share(checkpoint: Checkpoint) -> Checkpoint:
            objects = [known[uid_of(obj)] if known.get(uid_of(obj)) == obj else obj for obj in checkpoint.objects]
            return replace(checkpoint, objects=objects)

        return replace(run, checkpoints=list(map(share, run.checkpoints)))

    def _judge_again(self) -> list[Result]:
        """The results, of which those with problems are judged against all runs without faults."""
        results = {result.point: result for result in self.report.results}
        for point, runs_by_stop in self._suspects.items():
            results[point] = combine_results([judge_point(point, runs, self._baseline) for runs in runs_by_stop])
        return list(results.values())

    def _conclude(self, planned: Sequence[FaultPoint]) -> None:
        report = self.report
        judged = self._judge_again()
        if self._baselines_started >= RACE_BASELINES_MAX:
            judged = self._confirm(judged, self._baseline)
        results = {result.point: result for result in judged}
        report.results = [results[point] for point in planned if point in results]
        report.hot_loops = self._baseline.list_hot_loops()
        report.notes.update(self._baseline.list_notes())

    async def _run_in_slot(self, plan: Plan) -> Outcome:
        outcome = await self._run_without_port_conflict(plan)
        self.report.usage.add(outcome.usage)
        return outcome

    async def _run_without_port_conflict(self, plan: Plan) -> Outcome:
        """After a port conflict, that run is repeated, and each run takes all slots."""
        async with self._slots:
            if not self._is_serial:
                outcome = await self._run(plan)
                if not outcome.has_port_conflict or self._options.jobs == 1:
                    return outcome
                self._is_serial = True
                self.report.notes.add(_FIXED_PORT)
        async with self._serial_turn, AsyncExitStack() as slots:
            for _ in range(self._options.jobs):
                await slots.enter_async_context(self._slots)
            return await self._run(plan)

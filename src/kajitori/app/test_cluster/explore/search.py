"""The search: two runs without faults, then one run per fault point."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

from kajitori.api.meta import Object
from kajitori.app.test_cluster.explore.points import FaultPoint, FaultType, Write, list_points
from kajitori.app.test_cluster.explore.states import ExpectedState, IgnoreRule


class CannotExplore(Exception):
    """The runs without faults give nothing to compare with."""


@dataclass(slots=True)
class Outcome:
    """The result of one run."""

    states: list[list[Object]] = field(default_factory=list)
    """The objects at each checkpoint, of which the end of the test is the last."""
    writes: list[Write] = field(default_factory=list)
    steps: list[Write] = field(default_factory=list)
    """The test's own writes that the operator could miss."""
    reached: Write | None = None
    failure: str = ""
    """Why the test failed."""
    output: str = ""


@dataclass(frozen=True, slots=True)
class Result:
    point: FaultPoint
    reached: Write | None
    problems: list[str]
    output: str


@dataclass(slots=True)
class Report:
    total: int
    """The number of fault points, including those beyond the limit."""
    planned: int
    results: list[Result] = field(default_factory=list)

    @property
    def failed(self) -> list[Result]:
        return [result for result in self.results if result.problems]

    @property
    def unreached(self) -> list[Result]:
        return [result for result in self.results if not result.problems and result.reached is None]


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchOptions:
    faults: Sequence[FaultType] = tuple(FaultType)
    ignore: Sequence[IgnoreRule] = ()
    only: FaultPoint | None = None
    jobs: int = 1
    max_runs: int = 500


class Search:
    """`run` runs the test once in a new cluster, with a fault or without. `progress` is called after each run."""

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
        self._expected: list[ExpectedState] = []

    async def explore(self) -> Report:
        """Raises CannotExplore."""
        points = await self._record()
        planned = points[: self._options.max_runs]
        report = Report(len(points), len(planned))
        async with asyncio.TaskGroup() as tasks:
            for point in planned:
                tasks.create_task(self._try_point(point, report))
        report.results.sort(key=lambda result: planned.index(result.point))
        return report

    def compare(self, states: Sequence[Sequence[Object]]) -> list[str]:
        """The differences from the runs without faults, at the first checkpoint that has any."""
        differences = (expected.compare(objects) for expected, objects in zip(self._expected, states, strict=False))
        return next(filter(None, differences), [])

    async def _record(self) -> list[FaultPoint]:
        async with asyncio.TaskGroup() as tasks:
            runs = [tasks.create_task(self._run_in_slot(None)) for _ in range(2)]
        first, second = (run.result() for run in runs)
        for outcome in (first, second):
            if outcome.failure:
                raise CannotExplore(f"without any fault, {outcome.failure}\n{outcome.output}".rstrip())
            if not outcome.writes:
                raise CannotExplore(f"the operator changed nothing: does it use KUBECONFIG?\n{outcome.output}".rstrip())
        options = self._options
        self._expected = [
            ExpectedState(*pair, options.ignore) for pair in zip(first.states, second.states, strict=True)
        ]
        if options.only is not None:
            return [options.only]
        points = list_points((first.writes, second.writes), (FaultType.KILL, FaultType.REJECT, FaultType.LOSE))
        points += list_points((first.steps, second.steps), (FaultType.MISS,))
        return [point for point in points if point.fault in options.faults]

    async def _run_in_slot(self, point: FaultPoint | None) -> Outcome:
        async with self._slots:
            return await self._run(point)

    async def _try_point(self, point: FaultPoint, report: Report) -> None:
        outcome = await self._run_in_slot(point)
        problems = [outcome.failure] if outcome.failure else []
        problems += self.compare(outcome.states)
        report.results.append(Result(point, outcome.reached, problems, outcome.output if problems else ""))
        self._progress(report)

"""The runs without faults: which fault points they give, and how another run differs from them."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import dropwhile

from kajitori.api.meta import Object, is_deleting
from kajitori.explore.verdict.keys import OWNERS, VERSION, IgnoreRule, Key, is_ignored
from kajitori.explore.verdict.loops import Loop, Pace
from kajitori.explore.verdict.losses import KeptObjects
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultPoint, FaultType, Write, list_points, list_read_points
from kajitori.explore.verdict.problems import Problem, Symptom
from kajitori.explore.verdict.states import ExpectedState

_NORMAL_EXITS = "the operator keeps exiting with code 0"
_OVERTAKEN = (
    "Even without faults, the operator was still busy when the test changed an object again, so `miss` may find "
    "nothing. Try a less busy machine, or a shorter --idle."
)


class Baseline:
    """`runs` begins with two that have passed. Each further one can only show that more varies by chance."""

    def __init__(self, runs: Sequence[Outcome], ignore: Sequence[IgnoreRule] = ()) -> None:
        self.runs = runs
        self.failed_runs = [run for run in runs if run.describe_failure()]
        self._passed = [run for run in runs if not run.describe_failure()]
        if not any(run.has_overtaken for run in runs[:2]):
            # A run in which the operator missed a state had a fault after all, and would excuse its effects.
            self._passed = [run for run in self._passed if not run.has_overtaken]
        self._ignore = ignore
        checkpoints = zip(*(run.states for run in self._passed), strict=True)
        self._expected = [ExpectedState(examples, ignore) for examples in checkpoints]
        self._kept = KeptObjects([run.lifetimes for run in self._passed], ignore)
        self._loops = [loop for run in self._passed for loop in run.loops]

    def list_points(self) -> list[FaultPoint]:
        """Those of all kinds of fault."""
        return [point for point in self._list_all_points() if not self._is_repetition(point)]

    def _list_all_points(self) -> list[FaultPoint]:
        writes = [run.writes for run in self._passed]
        points = list_points(writes, (FaultType.KILL, FaultType.REJECT, FaultType.LOSE))
        points += list_points([run.steps for run in self._passed], (FaultType.MISS,))
        points += list_read_points(writes, [run.possible for run in self._passed])
        return points + list_points([run.children for run in self._passed], (FaultType.DRIFT,))

    def _is_repetition(self, point: FaultPoint) -> bool:
        """A loop would give as many points as the run has time for."""
        if point.number == 1 or point.fault in (FaultType.MISS, FaultType.DRIFT):
            return False
        paces = {loop.pace for loop in self._find_loops(point.write)}
        if not paces:
            return False
        if Pace.HOT in paces:
            return True
        # A heartbeat may be the same kind of write as the steps of the operator's work.
        return point.number > max(self._count_during_work(point.write, run) for run in self._passed)

    def _find_loops(self, write: Write) -> list[Loop]:
        return [loop for loop in self._loops if loop.has_effect and loop.write in (write, write.with_any_name())]

    def _count_during_work(self, write: Write, run: Outcome) -> int:
        """How often the write occurs until the last one that is in no loop, and once more."""
        during_work = dropwhile(self._find_loops, reversed(run.writes))
        return 1 + sum(write in (each, each.with_any_name()) for each in during_work)

    def list_problems(self, run: Outcome) -> list[Problem]:
        problems = [Problem(Symptom.FAILURE, run.failure)] if run.failure else []
        if run.crash_loop:
            problems.append(Problem(Symptom.EXITS, run.crash_loop))
        if run.exits_normally and not any(each.exits_normally for each in self._passed):
            problems.append(Problem(Symptom.EXITS, _NORMAL_EXITS))
        problems += self._kept.list_losses(run.lifetimes, run.deleted_child)
        problems += dict.fromkeys(loop.as_problem() for loop in run.loops if self._is_new(loop))
        return problems + self.compare(run.states, run.deleted_child)

    def compare(self, states: Sequence[Sequence[Object]], deleted_child: Key | None = None) -> list[Problem]:
        """The differences at the first checkpoint that has any."""
        if deleted_child is not None:
            return self._check_repair(deleted_child, states[-1])
        differences = (expected.compare(objects) for expected, objects in zip(self._expected, states, strict=False))
        return next(filter(None, differences), [])

    def _check_repair(self, child: Key, objects: Sequence[Object]) -> list[Problem]:
        """Only the child is compared: a correct operator may count the repair, or generate a new password."""
        if is_ignored(self._ignore, child, OWNERS):
            return []
        remaining = [obj for obj in objects if not is_deleting(obj)]
        key = self._expected[-1].find_shortage(child, remaining)
        if key is None:
            return []
        return [Problem(Symptom.UNREPAIRED, f"not recreated: {key}", key, OWNERS)]

    def _is_new(self, loop: Loop) -> bool:
        if loop.pace is Pace.PERIODIC or is_ignored(self._ignore, loop.key, VERSION):
            return False
        usual_paces = {each.pace for each in self._loops if each.action == loop.action}
        if loop.pace is Pace.HOT:
            # A resync has turned into a hot loop.
            return not usual_paces & {Pace.HOT, Pace.ENDLESS}
        return not usual_paces

    def list_hot_loops(self) -> list[Problem]:
        """Those that at least two runs have. They need no fault."""
        runs_by_action = Counter(
            action for run in self._passed for action in {loop.action for loop in run.loops if loop.pace is Pace.HOT}
        )
        confirmed = [loop for loop in self._list_unignored_loops(Pace.HOT) if runs_by_action[loop.action] > 1]
        return list(dict.fromkeys(loop.as_problem() for loop in confirmed))

    def _list_unignored_loops(self, *paces: Pace) -> list[Loop]:
        return [loop for loop in self._loops if loop.pace in paces and not is_ignored(self._ignore, loop.key, VERSION)]

    def list_notes(self) -> Iterator[str]:
        """What limits the comparison."""
        reported = self.list_hot_loops()
        for loop in self._list_unignored_loops(Pace.HOT, Pace.ENDLESS):
            if loop.as_problem() not in reported:
                yield f"Even without faults, {loop.as_problem()}."
        for write in dict.fromkeys(point.write for point in self._list_all_points() if self._is_repetition(point)):
            if all(loop.pace is not Pace.HOT for loop in self._find_loops(write)):  # a hot loop has been named
                yield f"The operator keeps repeating `{write}`, so its later repetitions are no fault points."
        if any(run.exits_normally for run in self._passed):
            yield f"Even without faults, {_NORMAL_EXITS}."
        if any(run.has_overtaken for run in self._passed):
            yield _OVERTAKEN
        if self.failed_runs:
            share = f"{len(self.failed_runs)} of {len(self.runs)}"
            yield f"In {share} runs without faults, {self.failed_runs[0].describe_failure()}."
        for key, paths in self._list_late_variations().items():
            fields = f" ({', '.join(paths[:3])}{', ...' if paths[3:] else ''})" if paths else ""
            yield f"A difference in {key}{fields} comes and goes even without faults, so it fails no point."

    def _list_late_variations(self) -> dict[Key, list[str]]:
        """The fields, by object, in which only the first two runs agree."""
        later = self._passed[2:]
        if not later:
            return {}
        initial = Baseline(self._passed[:2], self._ignore)
        variations: dict[Key, list[str]] = {}
        for problem in dict.fromkeys(problem for run in later for problem in initial.compare(run.states)):
            if problem.key is not None:
                variations.setdefault(problem.key, []).extend(filter(None, [problem.path]))
        return variations

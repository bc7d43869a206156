"""What the runs without faults have at each checkpoint, and how another run's checkpoint differs. Pure."""

from collections.abc import Sequence

from kajitori.api.meta import Object, is_deleting
from kajitori.explore.verdict.checkpoints import Checkpoint, Position, Positions
from kajitori.explore.verdict.keys import OWNERS, IgnoreRule, Key, is_ignored
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.problems import Problem, Symptom
from kajitori.explore.verdict.states import ExpectedState

EXAMPLES_MIN = 2
"""One run cannot show which values are random."""


class Expectations:
    def __init__(self, runs: Sequence[Outcome], positions: Positions, ignore: Sequence[IgnoreRule]) -> None:
        self._positions = positions
        self._ignore = ignore
        self._examples: dict[Position, list[tuple[Outcome, list[Checkpoint]]]] = {}
        for run in runs:
            for position, checkpoints in positions.index(run.checkpoints).items():
                self._examples.setdefault(position, []).append((run, checkpoints))
        self._states: dict[Position, list[ExpectedState]] = {}
        """They are built when they are first needed."""

    def knows(self, position: Position | None) -> bool:
        return position is not None and len(self._examples.get(position, ())) >= EXAMPLES_MIN

    def list_examples(self, position: Position | None) -> list[tuple[Outcome, Checkpoint]]:
        examples = self._examples.get(position, ()) if position is not None else ()
        return [(run, checkpoint) for run, checkpoints in examples for checkpoint in checkpoints]

    def compare(self, checkpoint: Checkpoint, secrets: Sequence[Object] = ()) -> list[Problem]:
        """The differences from the most similar state at this position. Empty if no state is known there."""
        position = self._positions.locate(checkpoint)
        if position is None or not self.knows(position):
            return []
        objects = self._positions.select_objects(checkpoint)
        compared = [(state, state.compare(objects, secrets)) for state in self._list_states(position)]
        expected, problems = min(compared, key=lambda pair: len(pair[1]))
        if checkpoint.deleted_child is not None:
            return self._check_repair(expected, checkpoint.deleted_child, objects)
        if checkpoint.before_parent is not None and problems:
            before = self._positions.select_objects(checkpoint, checkpoint.before_parent)
            return _select_leftovers(problems, expected.compare(before))
        return problems

    def list_absences(self, only: Position | None = None) -> list[tuple[Key, str]]:
        """See `ExpectedState.list_absences`. They are those of all positions, or of `only`."""
        positions = filter(self.knows, self._examples if only is None else [only])
        states = (state for position in positions for state in self._list_states(position))
        return [absence for state in states for absence in state.list_absences()]

    def _list_states(self, position: Position) -> list[ExpectedState]:
        if position not in self._states:
            self._states[position] = self._build_states(position)
        return self._states[position]

    def _build_states(self, position: Position) -> list[ExpectedState]:
        """One for each checkpoint of the first run, together with the checkpoints of other runs that resemble it."""
        first, *others = (
            [self._positions.select_objects(each) for each in checkpoints]
            for _, checkpoints in self._examples[position]
        )
        later = [objects for run in others for objects in run]
        if len(first) == 1:
            return [ExpectedState([*first, *later], self._ignore)]
        groups = [[objects] for objects in first]
        for objects in later:
            min(groups, key=lambda group: self._measure_distance(group[0], objects)).append(objects)
        for group in groups:
            if len(group) < EXAMPLES_MIN:
                group.append(min(later, key=lambda objects: self._measure_distance(group[0], objects)))
        return [ExpectedState(group, self._ignore) for group in groups]

    def _measure_distance(self, one: Sequence[Object], other: Sequence[Object]) -> int:
        return ExpectedState([one, other], self._ignore).count_variations()

    def _check_repair(self, expected: ExpectedState, child: Key, objects: Sequence[Object]) -> list[Problem]:
        """Only the child is compared: a correct operator may count the repair, or generate a new password."""
        if is_ignored(self._ignore, child, OWNERS):
            return []
        key = expected.find_shortage(child, [obj for obj in objects if not is_deleting(obj)])
        if key is None:
            return []
        return [Problem(Symptom.UNREPAIRED, f"not recreated: {key}", key, OWNERS)]


def _select_leftovers(problems: Sequence[Problem], lasting: Sequence[Problem]) -> list[Problem]:
    """The problems that count after OUTAGE. `lasting` has the effects that outlive the parent even without a fault.

    The operator was interrupted, and need not finish its work for a parent that is gone. But it must remove the objects
    that it otherwise removes, and undo the changes that it otherwise undoes.
    """
    new_objects = {problem.key for problem in lasting if problem.symptom is Symptom.COUNT}

    def is_left_over(problem: Problem) -> bool:
        if problem.symptom is Symptom.CHANGE:
            return problem.key not in new_objects and problem not in lasting
        return problem.is_surplus

    return list(filter(is_left_over, problems))

"""Finds objects that the operator created in excess while its cache lagged, and then deleted again.

No checkpoint shows them. But an operator that counts its children in a cache creates more of them for as long as the
cache lags, and they use up quota and nodes meanwhile. Fixed names prevent that, and so do the expectations of the
ReplicaSet controller. Neither helps against a restart or a lost response, so only LAG is judged in this way.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import accumulate

from kajitori.explore.verdict.keys import GENERATED_NAME, IgnoreRule, Key, RandomNames, is_ignored
from kajitori.explore.verdict.losses import Lifetime
from kajitori.explore.verdict.points import ANY_NAME
from kajitori.explore.verdict.problems import Problem, Symptom


class CreatedObjects:
    """The objects with random names that the operator created in the runs without faults."""

    def __init__(self, runs: Sequence[Sequence[Lifetime]], ignore: Sequence[IgnoreRule] = ()) -> None:
        self._names = RandomNames([[each.key for each in run] for run in runs])
        self._ignore = ignore
        self._runs = [self._group(run) for run in runs]

    def list_surplus(self, lifetimes: Sequence[Lifetime], lag: range) -> list[Problem]:
        """`lag` has the revisions that were written while a watch was held."""
        problems = (self._find_surplus(key, group, lag) for key, group in self._group(lifetimes).items())
        return list(filter(None, problems))

    def _find_surplus(self, key: Key, group: Sequence[Lifetime], lag: range) -> Problem | None:
        last = max((each.created for each in group if each.created.revision in lag), default=None)
        if last is None or not any(each.is_direct for each in group):
            return None
        # Later objects may be the work of a timer, or of a step of the test that asks for more.
        created = [each for each in group if each.created <= last]
        usual = [[each for each in run.get(key, []) if each.created.step <= last.step] for run in self._runs]
        if len(created) <= max(map(len, usual)):
            # The fault has at most delayed a deletion.
            return None
        peak = _count_peak(created)
        usual_peak = max(map(_count_peak, usual))
        if not 0 < usual_peak < peak:
            return None
        text = f"surplus: {key} ({peak} at once, instead of at most {usual_peak})"
        return Problem(Symptom.SURPLUS, text, key, GENERATED_NAME)

    def _group(self, lifetimes: Iterable[Lifetime]) -> dict[Key, list[Lifetime]]:
        groups = defaultdict(list)
        for lifetime in lifetimes:
            key = self._names.mask(lifetime.key)
            is_accepted = is_ignored(self._ignore, lifetime.key, GENERATED_NAME)
            if lifetime.is_from_operator and key.name == ANY_NAME and not is_accepted:
                groups[key].append(lifetime)
        return groups


def _count_peak(group: Sequence[Lifetime]) -> int:
    """The most objects that existed at the same time."""
    changes = [(each.created, 1) for each in group] + [(each.deleted, -1) for each in group if each.deleted]
    return max(accumulate(change for _, change in sorted(changes)), default=0)

"""Finds objects that a run deleted, although the runs without faults kept them.

The final objects do not show such a loss: an empty volume of the same name looks like the one that had the data.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from kajitori.explore.verdict.keys import IDENTITY, IgnoreRule, Key, RandomNames, is_ignored
from kajitori.explore.verdict.points import Write
from kajitori.explore.verdict.problems import Problem, Symptom

DISPOSABLE_KINDS = frozenset(
    ("Pod", "Job", "ReplicaSet", "ControllerRevision", "EndpointSlice", "Endpoints", "IPAddress")
)
"""Replacing these is how an operator restarts or retries something. They have no data, and no allocated address that
clients keep. An IPAddress only follows its Service."""


@dataclass(frozen=True, slots=True, order=True)
class Moment:
    step: int
    """The number of writes that the test has made. Unlike a time, it can be compared between runs."""
    revision: int


@dataclass(frozen=True, slots=True)
class Lifetime:
    """One object, from its creation until it is marked for deletion. A successor of the same name has its own."""

    key: Key
    created: Moment
    deleted: Moment | None = None
    write: Write | None = None
    """The operator's write that deleted the object, or else its last write before that, if possible to this object."""
    is_direct: bool = False
    """Whether `write` is the deletion itself."""
    controller_kind: str | None = None
    """That at its creation. A later one does not count: a StatefulSet hands a claim to its pod to have it deleted."""
    is_from_operator: bool = False
    """Whether the operator created the object."""

    @property
    def is_disposable(self) -> bool:
        """An object that was created for a pod or a Job is meant to go with it."""
        return self.key.kind in DISPOSABLE_KINDS or self.controller_kind in DISPOSABLE_KINDS


def cut_lifetimes(lifetimes: Iterable[Lifetime], revision: int) -> list[Lifetime]:
    """The lifetimes as they were known at a revision."""
    begun = (each for each in lifetimes if each.created.revision <= revision)
    return [
        replace(each, deleted=None) if each.deleted and each.deleted.revision > revision else each for each in begun
    ]


class KeptObjects:
    """The lifetimes of the runs without faults."""

    def __init__(self, runs: Sequence[Sequence[Lifetime]], ignore: Sequence[IgnoreRule] = ()) -> None:
        self._names = RandomNames([[each.key for each in run] for run in runs])
        self._ignore = ignore
        self._runs = [self._group(run) for run in runs]

    def list_losses(self, lifetimes: Sequence[Lifetime], deleted_child: Key | None = None) -> list[Problem]:
        """`deleted_child` is the object that the fault itself deleted."""
        lost = [each for key, group in self._group(lifetimes).items() for each in self._find_lost(key, group)]
        followers: tuple[Key, ...] = ()
        if deleted_child is not None or any(each.is_direct for each in lost):
            # The garbage collector's deletions only follow from the first one.
            followers = tuple(self._names.mask(each.key) for each in lost if not each.is_direct and not deleted_child)
            lost = [each for each in lost if each.is_direct]
        problems = (_describe(self._names.mask(each.key), each, followers) for each in lost)
        return list(dict.fromkeys(problems))

    def _group(self, lifetimes: Iterable[Lifetime]) -> dict[Key, list[Lifetime]]:
        groups = defaultdict(list)
        for lifetime in lifetimes:
            if not lifetime.is_disposable and not is_ignored(self._ignore, lifetime.key, IDENTITY):
                groups[self._names.mask(lifetime.key)].append(lifetime)
        return groups

    def _find_lost(self, key: Key, group: Sequence[Lifetime]) -> list[Lifetime]:
        usual = [run.get(key, []) for run in self._runs]
        if _count_deletions(group) <= max(map(_count_deletions, usual)):
            # The fault has at most delayed a deletion that the test asked for.
            return []
        needed = self._list_needed(group, usual)
        usual_needed = max((self._list_needed(run, usual) for run in usual), key=len)
        if len(needed) <= len(usual_needed):
            # The other deletions removed surplus objects, such as a duplicate.
            return []
        # The operator also replaces the object without faults, for example to change an immutable field.
        for replaced in usual_needed:
            same_step = (each for each in needed if _step_of_deletion(each) == _step_of_deletion(replaced))
            needed.remove(next(same_step, needed[0]))
        return needed

    def _list_needed(self, group: Sequence[Lifetime], usual: Sequence[Sequence[Lifetime]]) -> list[Lifetime]:
        """The objects whose deletion left fewer than each run without faults has after that step of the test."""
        needed = []
        for lifetime in group:
            if lifetime.deleted is not None:
                next_step = Moment(lifetime.deleted.step + 1, 0)
                if _count_alive(group, lifetime.deleted) < min(_count_alive(run, next_step) for run in usual):
                    needed.append(lifetime)
        return needed


def _count_deletions(group: Iterable[Lifetime]) -> int:
    return sum(each.deleted is not None for each in group)


def _count_alive(group: Iterable[Lifetime], at: Moment) -> int:
    return sum(each.created <= at and (each.deleted is None or at < each.deleted) for each in group)


def _step_of_deletion(lifetime: Lifetime) -> int | None:
    return lifetime.deleted.step if lifetime.deleted else None


def _describe(key: Key, lost: Lifetime, followers: tuple[Key, ...]) -> Problem:
    text = f"lost: {key} was deleted"
    if lost.write is not None:
        text += f" {'by' if lost.is_direct else 'after'} the operator's `{lost.write}`"
    return Problem(Symptom.LOSS, f"{text}; the runs without faults kept it", key, IDENTITY, followers)

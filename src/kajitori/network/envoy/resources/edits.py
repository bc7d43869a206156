"""The differences between two versions of a long list, by the identity of its elements.

Equal stretches are skipped without a step of Python code for each element.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import compress, count, islice
from operator import is_not

_EDITS_MAX = 16
_WINDOW = 64
"""How far the end of an edit is searched for. After a longer edit, or too many, the rest counts as one."""


def edits(before: Sequence[object], after: Sequence[object]) -> Iterator[tuple[slice, slice]]:
    """Slices of `before`, each with the slice of `after` that replaces it, in order. An element may be in both."""
    old = new = 0
    for _ in range(_EDITS_MAX):
        same = _same(islice(before, old, None), islice(after, new, None), min(len(before) - old, len(after) - new))
        old, new = old + same, new + same
        places = {id(each): place for place, each in enumerate(before[old : old + _WINDOW], old)}
        end = next((place for place, each in enumerate(after[new : new + _WINDOW], new) if id(each) in places), None)
        if end is None:
            break
        yield slice(old, places[id(after[end])]), slice(new, end)
        old, new = places[id(after[end])], end
    same = _same(reversed(before), reversed(after), min(len(before) - old, len(after) - new))
    yield slice(old, len(before) - same), slice(new, len(after) - same)


def differing[T](before: Sequence[T], after: Sequence[T]) -> tuple[dict[int, T], dict[int, T]]:
    """The elements of each list that are in an edit, by their identity."""
    found = list(edits(before, after))
    olds = {id(each): each for old, _ in found for each in before[old]}
    return olds, {id(each): each for _, new in found for each in after[new]}


def _same(one: Iterable[object], other: Iterable[object], length_max: int) -> int:
    return next(compress(count(), map(is_not, islice(one, length_max), other, strict=False)), length_max)

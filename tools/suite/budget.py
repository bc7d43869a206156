"""Chooses the test modules and checks that run within the gate's budget."""

import random
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Candidate:
    """A test module, a test or a check."""

    name: str
    seconds: float
    own_files: tuple[str, ...] = ()
    """Its source, and the page that it follows."""
    subjects: tuple[str, ...] = ()
    """The beginnings of the other paths whose changes it is likely to notice."""


def choose(
    candidates: Sequence[Candidate], changed: Sequence[str], commit_number: int, budget_s: float
) -> dict[Candidate, str]:
    """The candidates that fit, each with the reason for it.

    Changed ones come first, then those whose subjects have changed, and then the others in a seeded order. One
    place is reserved for the rotation, so as many consecutive commits as there are candidates reach all, whatever
    they change.
    """
    others = sorted(candidates, key=lambda each: each.name)
    in_turn = others[commit_number % len(others)]
    random.Random(commit_number).shuffle(others)
    relevance = _measure_relevance(candidates, changed)
    by_relevance = sorted(relevance, key=lambda each: (-relevance[each] / max(each.seconds, 1.0), each.name))
    queue = [
        (in_turn, "its turn"),
        *((each, "it has changed") for each in others if not set(each.own_files).isdisjoint(changed)),
        *((each, "its subject has changed") for each in by_relevance),
        *((each, "time is left") for each in others),
    ]
    chosen: dict[Candidate, str] = {}
    left_s = budget_s
    for candidate, reason in queue:
        if candidate not in chosen and (candidate.seconds <= left_s or candidate == in_turn):
            chosen[candidate] = reason
            left_s -= candidate.seconds
    return chosen


def _measure_relevance(candidates: Sequence[Candidate], changed: Sequence[str]) -> dict[Candidate, float]:
    """Each changed file has one point, which the candidates that have it as a subject share."""
    points: dict[Candidate, float] = defaultdict(float)
    for file in changed:
        noticing = [each for each in candidates if file.startswith(each.subjects)]
        for candidate in noticing:
            points[candidate] += 1 / len(noticing)
    return points

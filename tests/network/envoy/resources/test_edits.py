"""The differences between two lists."""

import random

from kajitori.network.envoy.resources.edits import differing, edits


def test_the_edits_turn_one_list_into_the_other():
    rng, things = random.Random(0), [object() for _ in range(400)]
    for _ in range(300):
        before = rng.choices(things, k=rng.choice([0, 3, 300]))
        after = before.copy()
        for _ in range(rng.choice([0, 1, 2, 40])):
            start = rng.randint(0, len(after))
            after[start : start + rng.choice([0, 1, 100])] = rng.choices(things, k=rng.choice([0, 1, 100]))
        for old, new in reversed(list(edits(before, after))):
            before[old] = after[new]
        assert before == after


def test_unchanged_elements_between_two_edits_are_omitted():
    before, new = [object() for _ in range(1000)], object()
    olds, news = differing(before, [*before[:10], new, *before[10:900], *before[902:]])
    assert (list(olds.values()), list(news.values())) == (before[900:902], [new])

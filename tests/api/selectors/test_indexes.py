"""The indexes find what a comparison of everything finds, compare little, and keep nothing that was removed."""

import random

import pytest

from kajitori.api.selectors import EVERYTHING, NOTHING, LabelSelector, from_label_set, parse_label_selector
from kajitori.api.selectors.indexes import LabelIndex, SelectorIndex

TERMS = ("a=1", "a=2", "b=1", "b=", "c=b", "a in (1,2)", "b in (1,c)", "a!=1", "b notin (1)", "c", "!a")
VALUES = ("", "1", "2", "b", "c")


def draw_selector(rng):
    return rng.choice(
        [EVERYTHING, NOTHING, *[parse_label_selector(",".join(rng.sample(TERMS, n))) for n in (1, 1, 2, 3)]]
    )


def draw_labels(rng):
    return {key: rng.choice(VALUES) for key in rng.sample("abc", rng.randrange(4))}


@pytest.mark.parametrize("seed", range(5))
def test_selectors_are_found_after_any_changes(seed):
    rng, index, plain = random.Random(seed), SelectorIndex(), {}
    for _ in range(500):
        key, namespace, labels = rng.randrange(12), rng.choice("xy"), draw_labels(rng)
        if rng.random() < 0.2:
            index.drop(key)
            plain.pop(key, None)
        else:
            plain[key] = rng.choice("xy"), draw_selector(rng)
            index.put(key, *plain[key])
        wanted = [key for key, (place, selector) in plain.items() if place == namespace and selector.matches(labels)]
        assert sorted(index.selecting(namespace, labels)) == sorted(wanted)
    for key in plain:
        index.drop(key)
    assert not (index._selectors or index._label_keys or index._places._keys)


@pytest.mark.parametrize("seed", range(5))
def test_objects_are_found_after_any_changes(seed):
    rng, index, plain = random.Random(seed), LabelIndex(), {}
    for _ in range(500):
        key = rng.choice("xy"), rng.choice("pqrstu")
        plain[key] = draw_labels(rng)
        index.put(*key, plain[key])
        selector = draw_selector(rng)
        if (found := index.candidates("x", selector)) is not None:
            wanted = [name for (place, name), labels in plain.items() if place == "x" and selector.matches(labels)]
            assert sorted(name for name in found if selector.matches(plain["x", name])) == sorted(wanted)
    for key in plain:
        index.put(*key, {})
    assert not (index._labels or index._places._keys)


def test_a_label_that_all_share_does_not_make_them_candidates(monkeypatch):
    labels = [{"instance": "shop", "name": f"app-{number}"} for number in range(100)]
    objects, selectors, compared = LabelIndex(), SelectorIndex(), []
    for number, each in enumerate(labels):
        objects.put("x", f"pod-{number}", each)
        selectors.put(number, "x", from_label_set(each))
    monkeypatch.setattr(LabelSelector, "matches", lambda selector, _: compared.append(selector) or True)
    assert objects.candidates("x", from_label_set(labels[7])) == ["pod-7"]
    assert selectors.selecting("x", labels[7]) == [7]
    assert len(compared) == 1

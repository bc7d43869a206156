"""The indexes between pods and budgets: the same pairs as a comparison of all with all."""

import random

from kajitori.api.meta import key_of, labels_of
from kajitori.api.selectors.indexes import SelectorIndex
from kajitori.client.object_store import ObjectStore
from kajitori.controllers.label_matches import selected_pods, selector_of


def test_the_pairs_are_those_of_a_full_comparison():
    rng, budgets, pods = random.Random(1), ObjectStore(), ObjectStore()
    index, pairs = SelectorIndex(), 0

    def labels():
        return {key: rng.choice(("x", "", "None")) for key in rng.sample("abc", rng.randrange(4))}

    def expression():
        operator = rng.choice(("In", "In", "NotIn", "Exists", "DoesNotExist"))
        values = rng.sample(("x", "", "None"), rng.randint(1, 3)) if operator.endswith("In") else []
        return {"key": rng.choice("abc"), "operator": operator, "values": values}

    for _ in range(500):
        metadata = {"name": str(rng.randrange(20)), "namespace": rng.choice("mn")}
        selector = {"matchLabels": labels(), "matchExpressions": [expression() for _ in range(rng.randrange(3))]}
        budget = {"metadata": metadata, "spec": {"selector": selector} if rng.random() < 0.9 else {}}
        pod, namespace = {"metadata": metadata | {"labels": labels()}}, metadata["namespace"]
        budgets.put(key_of(budget), budget)
        index.put(key_of(budget), namespace, selector_of(budget))
        pods.put(key_of(pod), pod)
        selected = [each for each in pods.list(namespace) if selector_of(budget).matches(labels_of(each))]
        assert sorted(map(key_of, selected_pods(pods, namespace, selector_of(budget)))) == sorted(map(key_of, selected))
        covering = [each for each in budgets.list(namespace) if selector_of(each).matches(labels_of(pod))]
        assert sorted(index.selecting(namespace, labels_of(pod))) == sorted(map(key_of, covering))
        pairs += len(covering)
    assert pairs > 500

"""The indexes between pods and budgets: the same pairs as a comparison of all with all, for less work."""

import random
from unittest import mock

import pytest

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.meta import key_of, labels_of
from kajitori.client.object_store import ObjectStore
from kajitori.controllers.label_matches import LabelMatches, selector_of
from kajitori.testing.simulated import simulated_cluster


def test_the_pairs_are_those_of_a_full_comparison():
    rng, budgets, pods = random.Random(1), ObjectStore(), ObjectStore()
    matches, pairs = LabelMatches(budgets, pods), 0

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
        pods.put(key_of(pod), pod)
        selected = [each for each in pods.list(namespace) if selector_of(budget).matches(labels_of(each))]
        assert sorted(map(key_of, matches.pods(namespace, selector_of(budget)))) == sorted(map(key_of, selected))
        covering = [each for each in budgets.list(namespace) if selector_of(each).matches(labels_of(pod))]
        assert sorted(map(key_of, matches.selecting(pod))) == sorted(map(key_of, covering))
        pairs += len(covering)
    assert pairs > 500


async def comparisons(count):
    """Those of the disruption controller, for as many Deployments with a budget each. All share one label."""
    async with simulated_cluster() as cluster:
        with (
            mock.patch("kajitori.controllers.label_matches.labels_of", wraps=labels_of) as of_pods,
            mock.patch("kajitori.controllers.label_matches.selector_of", wraps=selector_of) as of_budgets,
        ):
            for number in range(count):
                labels, metadata = {"a": "shop", "b": f"part-{number}"}, {"name": f"part-{number}"}
                template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
                shared = {"selector": {"matchLabels": labels}}
                for kind, spec in (
                    (POD_DISRUPTION_BUDGET, {"maxUnavailable": 1}),
                    (DEPLOYMENT, {"template": template}),
                ):
                    await cluster.client.create(kind, {"metadata": metadata, "spec": shared | spec}, "default")
                await cluster.advance()
            await cluster.advance(5)
        budgets = (await cluster.client.list(POD_DISRUPTION_BUDGET)).items
        assert [each["status"]["disruptionsAllowed"] for each in budgets] == [1] * count
        return of_pods.call_count + of_budgets.call_count


@pytest.mark.anyio
async def test_the_work_grows_with_the_number_of_budgets_and_not_with_its_square():
    assert 0 < await comparisons(30) <= 3.3 * await comparisons(10)

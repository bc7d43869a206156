"""Pods' requests, and the scores that nodes get for them."""

import statistics

import numpy as np
import pytest

from kajitori.scheduler.decide import Profile
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.plugins.resources import BalancedAllocation, ResourcesFit, _deviation
from kajitori.scheduler.plugins.strategies import Strategy


def _score(placer, plugin, document, *names):
    scores = plugin.score(PodView(document), placer.cluster, placer.nodes.alive)
    return [int(scores[placer.nodes.row(name)]) for name in names]


def test_balance_score_is_the_pods_improvement(placer, pod):
    for name in "ab":
        placer.node(name, cpu="4", memory="8Gi")
    placer.run(pod(cpu="3", memory="4Gi"), "a")
    placer.run(pod(memory="6Gi"), "b")
    asking = pod(cpu="250m", memory="2Gi")
    assert _score(placer, BalancedAllocation(), asking, "a", "b") == [79, 70]
    assert placer.decide(asking).node == "b"


def test_the_balance_of_more_than_two_resources(placer, pod):
    placer.nodes.put_node(
        {
            "metadata": {"name": "a"},
            "spec": {},
            "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "ephemeral-storage": "10Gi", "pods": "9"}},
        }
    )
    plugin = BalancedAllocation((("cpu", 1), ("memory", 1), ("ephemeral-storage", 1), ("example.com/gpu", 1)))
    # The shares 0.5, 0 and 0 have a standard deviation of 0.2357.
    assert _score(placer, plugin, pod(cpu="2"), "a") == [50 + (50 + 76 - 100) // 2]


@pytest.mark.parametrize(
    ("strategy", "expected"),
    [
        (Strategy(), 50),
        (Strategy("MostAllocated"), 50),
        (Strategy("LeastAllocated", (("cpu", 3), ("memory", 1))), (75 * 0 + 3 * 25 + 75) // 4),
        (Strategy("MostAllocated", (("cpu", 3), ("memory", 1))), (3 * 75 + 25) // 4),
        (Strategy("MostAllocated", (("cpu", 1), ("example.com/gpu", 5))), 75),
        (Strategy("RequestedToCapacityRatio", shape=((0, 0), (100, 100))), 50),
        (Strategy("RequestedToCapacityRatio", (("cpu", 1),), ((0, 100), (50, 20), (100, 0))), 10),
        (Strategy("RequestedToCapacityRatio", (("cpu", 1),), ((80, 30), (90, 0))), 30),
    ],
)
def test_strategies(placer, pod, strategy, expected):
    """With the pod, 3 CPU of 4 and 2Gi of 8Gi are in use."""
    placer.node("a", cpu="4", memory="8Gi")
    placer.run(pod(cpu="2", memory="1Gi"), "a")
    assert _score(placer, ResourcesFit(strategy), pod(cpu="1", memory="1Gi"), "a") == [expected]


def test_usage_counts_for_extended_resources(placer, pod):
    room = {"cpu": "4", "memory": "8Gi", "pods": "9", "example.com/gpu": "4"}
    placer.nodes.put_node({"metadata": {"name": "a"}, "spec": {}, "status": {"allocatable": room}})
    asking = pod()
    asking["spec"]["containers"][0]["resources"] = {"requests": {"example.com/gpu": "1"}}
    plugin = ResourcesFit(Strategy("MostAllocated", (("example.com/gpu", 1),)))
    for there in (1, 2, 3):
        assert _score(placer, plugin, asking, "a") == [25 * there]
        placer.run({**asking, "metadata": {**asking["metadata"], "uid": f"gpu-{there}"}}, "a")


def test_profiles_with_different_arguments_do_not_share_results(placer, pod):
    for name in "ab":
        placer.node(name)
    placer.run(pod(cpu="2"), "a")
    packing = Profile().without("NodeResourcesFit", "NodeResourcesBalancedAllocation")
    packing = packing.with_plugins(ResourcesFit(Strategy("MostAllocated")))
    for _ in range(2):
        assert placer.decide(pod(cpu="1")).node == "b"
        placer.profile, packing = packing, placer.profile
        assert placer.decide(pod(cpu="1")).node == "a"
        placer.profile, packing = packing, placer.profile


def test_ignored_resources_are_not_checked(placer, pod):
    placer.node("a")
    asking = pod()
    asking["spec"]["containers"][0]["resources"] = {"requests": {"example.com/gpu": "1", "other.org/x": "1"}}
    everything = np.flatnonzero(
        ResourcesFit(ignored=frozenset({"example.com", "other.org/x"})).filter(PodView(asking), placer.cluster)
    )
    assert everything.tolist() == [placer.nodes.row("a")]
    one = ResourcesFit(ignored=frozenset({"example.com"}))
    assert not one.filter(PodView(asking), placer.cluster).any()


def _resized(document, wanted, actual, **status):
    document["spec"]["containers"][0]["resources"] = {"requests": {"cpu": wanted}}
    found = {"name": "c", "resources": {"requests": {"cpu": actual}}, "allocatedResources": {"cpu": actual}}
    return {**document, "status": {"containerStatuses": [found], **status}}


@pytest.mark.parametrize(
    ("wanted", "actual", "reason", "counted"),
    [("1", "3", "", 3000), ("3", "1", "", 3000), ("3", "1", "Deferred", 3000), ("3", "1", "Infeasible", 1000)],
)
def test_resizing_pod_counts_its_larger_size(pod, wanted, actual, reason, counted):
    conditions = [{"type": "PodResizePending", "status": "True", "reason": reason}] if reason else []
    assert PodView(_resized(pod(), wanted, actual, conditions=conditions)).requests["cpu"] == counted


def test_the_resources_of_a_whole_pod_count_on_its_node_but_not_when_it_is_scored(pod):
    view = PodView(pod(resources={"requests": {"cpu": "2", "memory": "1Gi"}}))
    assert view.requests["cpu"] == 2000
    assert view.scored_requests["cpu"] == 2000
    assert view.scored_ask == {"cpu": 100, "memory": 200 << 20}


@pytest.mark.parametrize(("used", "expected"), [(0, 10), (20, 10), (30, 30), (40, 50), (60, 70), (80, 90), (100, 90)])
def test_a_shape_is_linear_between_its_points_and_flat_outside(used, expected):
    strategy = Strategy("RequestedToCapacityRatio", (("cpu", 1),), ((20, 10), (40, 50), (80, 90)))
    assert strategy.score([np.array([used])], [np.array([100])]).tolist() == [expected]


def test_a_resource_with_the_score_zero_does_not_count_for_the_ratio():
    strategy = Strategy("RequestedToCapacityRatio", (("cpu", 1), ("memory", 3)), ((0, 0), (100, 100)))
    assert strategy.score([np.array([50]), np.array([0])], [np.array([100])] * 2).tolist() == [50]


def test_each_nodes_deviation_is_over_the_resources_that_it_has():
    shares = np.array([[0.1, 0.2, 0.4], [0.5, 0.8, 0.9], [0.9, 0.3, 0.9]])
    counted = np.array([[True, True, True], [True, True, False], [True, False, False]])
    assert _deviation(shares, counted).tolist() == pytest.approx(
        [statistics.pstdev(each) for each in ([0.1, 0.5, 0.9], [0.2, 0.8], [0.4])]
    )

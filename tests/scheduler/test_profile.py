"""A plugin in ten lines, and profiles made from existing plugins."""

import numpy as np
import pytest

from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import Change, Filter, Score


class OnlyGreen(Filter):
    name = "OnlyGreen"
    refusal = "node(s) weren't green"

    def filter(self, pod, cluster):
        nodes = cluster.nodes
        return nodes.label_column("colour") == nodes.value_id("colour", "green")


class LastInTheAlphabet(Score):
    name = "LastInTheAlphabet"
    weight = 1000

    def score(self, pod, cluster, feasible):
        return np.array([float(ord(name[0]) - ord("a")) if name else 0.0 for name in cluster.nodes.names])


def test_custom_filter_plugin(world, pod):
    world.profile = Profile().with_plugins(OnlyGreen())
    world.node("a", labels={"colour": "red"})
    rejection = world.decide(pod())
    assert rejection.message == "0/1 nodes are available: 1 node(s) weren't green."
    assert rejection.wakes_on == Change.ANY
    world.node("b", labels={"colour": "green"})
    assert world.decide(pod()).node == "b"


def test_custom_score_plugin(world, pod):
    world.profile = Profile().with_plugins(LastInTheAlphabet())
    for name in ("a", "z", "m"):
        world.node(name, cpu="4" if name == "z" else "64")
    assert world.decide(pod(cpu="1")).node == "z"


class Boastful(Score):
    name = "Boastful"

    def score(self, pod, cluster, feasible):
        return np.where(feasible, 101.0, -5.0)


def test_a_score_beyond_the_range_is_rejected(world, pod):
    world.profile = Profile().with_plugins(Boastful())
    world.node("a")
    world.node("b")
    words = r'plugin "Boastful" returns an invalid score 101, it should in the range of \[0, 100\] after normalizing'
    with pytest.raises(ValueError, match=words):
        world.decide(pod())


def test_disabled_plugin_has_no_effect(world, pod):
    world.node("a", unschedulable=True)
    assert not world.decide(pod()).node
    world.profile = world.profile.without("NodeUnschedulable")
    assert world.decide(pod()).node == "a"


def test_weights_decide_between_preferences(world, pod):
    world.node("roomy", cpu="64")
    world.node("near", cpu="2", labels={"near": "yes"})
    preferred = [{"weight": 1, "preference": {"matchExpressions": [{"key": "near", "operator": "Exists"}]}}]
    asking = pod(cpu="1", affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}})
    assert world.decide(asking).node == "near"
    world.profile = world.profile.with_weights(NodeAffinity=0)
    assert world.decide(asking).node == "roomy"


def test_an_unknown_plugin_is_named(world):
    with pytest.raises(ValueError, match=r"no such scheduler plugin: Nope; available plugins: .*NodeResourcesFit"):
        Profile().without("Nope")

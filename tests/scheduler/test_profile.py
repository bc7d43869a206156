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


def test_custom_filter_plugin(placer, pod):
    placer.profile = Profile().with_plugins(OnlyGreen())
    placer.node("a", labels={"colour": "red"})
    rejection = placer.decide(pod())
    assert rejection.message == "0/1 nodes are available: 1 node(s) weren't green."
    assert rejection.wakes_on == Change.ANY
    placer.node("b", labels={"colour": "green"})
    assert placer.decide(pod()).node == "b"


def test_custom_score_plugin(placer, pod):
    placer.profile = Profile().with_plugins(LastInTheAlphabet())
    for name in ("a", "z", "m"):
        placer.node(name, cpu="4" if name == "z" else "64")
    assert placer.decide(pod(cpu="1")).node == "z"


class Boastful(Score):
    name = "Boastful"

    def score(self, pod, cluster, feasible):
        return np.where(feasible, 101.0, -5.0)


def test_a_score_beyond_the_range_is_rejected(placer, pod):
    placer.profile = Profile().with_plugins(Boastful())
    placer.node("a")
    placer.node("b")
    words = r'plugin "Boastful" returns an invalid score 101, it should in the range of \[0, 100\] after normalizing'
    with pytest.raises(ValueError, match=words):
        placer.decide(pod())


def test_disabled_plugin_has_no_effect(placer, pod):
    placer.node("a", unschedulable=True)
    assert not placer.decide(pod()).node
    placer.profile = placer.profile.without("NodeUnschedulable")
    assert placer.decide(pod()).node == "a"


def test_weights_decide_between_preferences(placer, pod):
    placer.node("roomy", cpu="64")
    placer.node("near", cpu="2", labels={"near": "yes"})
    preferred = [{"weight": 1, "preference": {"matchExpressions": [{"key": "near", "operator": "Exists"}]}}]
    asking = pod(cpu="1", affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}})
    assert placer.decide(asking).node == "near"
    placer.profile = placer.profile.with_weights(NodeAffinity=0)
    assert placer.decide(asking).node == "roomy"


def test_an_unknown_plugin_is_named(placer):
    with pytest.raises(ValueError, match=r"no such scheduler plugin: Nope; available plugins: .*NodeResourcesFit"):
        Profile().without("Nope")
